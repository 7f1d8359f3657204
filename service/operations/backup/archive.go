package backup

import (
	"archive/zip"
	"compress/flate"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/service"
)

// A backup is a zip file that contains a manifest and a database image. Every release must read all
// earlier formats. The image schema is versioned separately, so a schema migration does not change
// formatVersion.
const (
	formatVersion   = 1
	manifestFile    = "manifest.json"
	imageFile       = "pharos.db"
	maxManifestSize = 1 << 20
	maxImageSize    = 256 << 30
)

// Manifest is the metadata stored in a backup file.
type Manifest struct {
	Format  int              `json:"format"`
	Created time.Time        `json:"created"`
	Version string           `json:"version"` // Pharos version that wrote the backup
	Node    string           `json:"node"`
	SHA256  string           `json:"sha256"` // checksum of the image
	Rows    map[string]int64 `json:"rows"`   // row count per table
}

// String returns a human-readable summary.
func (m *Manifest) String() string {
	return fmt.Sprintf("%s; configs: %d, namespaces: %d, users: %d, persistent instances: %d", m.Created.Format(time.RFC3339),
		m.Rows["config_info"], m.Rows["tenant_info"]+1, m.Rows["users"], m.Rows["pharos_instance"])
}

// writeArchive validates the image at path, adds its row counts and checksum to m, and writes both
// to w as a zip file.
func writeArchive(ctx context.Context, w io.Writer, path string, m Manifest) error {
	image, err := persistence.OpenImage(path, nil) //nolint:contextcheck // opening an image cannot be canceled
	if err != nil {
		return err
	}
	m.Rows, err = image.Counts(ctx)
	if err = errors.Join(err, image.DB.Close()); err != nil {
		return err
	}
	f, err := os.Open(path) //nolint:gosec // a temporary file
	if err != nil {
		return err
	}
	defer closeQuietly(f)
	z := zip.NewWriter(w)
	z.RegisterCompressor(zip.Deflate, func(w io.Writer) (io.WriteCloser, error) { return flate.NewWriter(w, flate.BestSpeed) })
	if w, err = z.CreateHeader(&zip.FileHeader{Name: imageFile, Method: zip.Deflate, Modified: m.Created}); err != nil {
		return err
	}
	if m.SHA256, err = copyHashed(ctx, w, f); err != nil {
		return err
	}
	if w, err = z.CreateHeader(&zip.FileHeader{Name: manifestFile, Modified: m.Created}); err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(w).Encode(m), z.Close())
}

// copyHashed copies r to w and returns the hex SHA-256 of the data. It stops if ctx is canceled.
func copyHashed(ctx context.Context, w io.Writer, r io.Reader) (string, error) {
	h := sha256.New()
	for w = io.MultiWriter(w, h); ctx.Err() == nil; {
		if _, err := io.CopyN(w, r, 1<<20); errors.Is(err, io.EOF) {
			return hex.EncodeToString(h.Sum(nil)), nil
		} else if err != nil {
			return "", err
		}
	}
	return "", ctx.Err()
}

// closeQuietly closes c and ignores the error. It is for files that were only read or are being
// discarded.
func closeQuietly(c io.Closer) { _ = c.Close() }

// Archive is an unpacked and verified backup.
type Archive struct {
	Manifest Manifest
	Image    persistence.Image

	dir string
}

// Open unpacks a backup file into a new directory under temp, and verifies its checksum and
// structure.
func Open(ctx context.Context, file, temp string, keys *seal.Keyring) (_ *Archive, err error) {
	a := &Archive{}
	if a.dir, err = os.MkdirTemp(temp, "backup-"); err != nil {
		return nil, err
	}
	path := filepath.Join(a.dir, imageFile)
	if err = a.unpack(ctx, file, path); err == nil {
		a.Image, err = persistence.OpenImage(path, keys) //nolint:contextcheck // opening an image cannot be canceled
	}
	if err == nil {
		if err = a.Image.Rehash(ctx); err != nil {
			err = errors.Join(err, a.Image.DB.Close())
		}
	}
	if err != nil {
		return nil, errors.Join(service.Errorf(service.BadParam, "cannot open the backup: %v", err).Because("backup_unreadable", "cause", err), os.RemoveAll(a.dir))
	}
	return a, nil
}

func (a *Archive) unpack(ctx context.Context, file, path string) error {
	z, err := zip.OpenReader(file)
	if err != nil {
		return err
	}
	defer closeQuietly(z)
	if err := a.readManifest(z); err != nil {
		return fmt.Errorf("failed to read the manifest: %w", err)
	}
	if a.Manifest.Format != formatVersion {
		return fmt.Errorf("unsupported backup format %d (this version of Pharos supports up to format %d); use a newer version", a.Manifest.Format, formatVersion)
	}
	r, err := z.Open(imageFile)
	if err != nil {
		return err
	}
	defer closeQuietly(r)
	w, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) //nolint:gosec // a temporary file
	if err != nil {
		return err
	}
	sum, err := copyHashed(ctx, w, io.LimitReader(r, maxImageSize))
	if err == nil && sum != a.Manifest.SHA256 {
		err = errors.New("checksum mismatch; the backup is corrupted")
	}
	return errors.Join(err, w.Close())
}

func (a *Archive) readManifest(z *zip.ReadCloser) error {
	r, err := z.Open(manifestFile)
	if err != nil {
		return err
	}
	defer closeQuietly(r)
	b, err := io.ReadAll(io.LimitReader(r, maxManifestSize))
	if err != nil {
		return err
	}
	return json.Unmarshal(b, &a.Manifest)
}

// Fetch downloads a backup from a store, unpacks it into a new directory under temp, and verifies
// its checksum and structure.
func Fetch(ctx context.Context, store Store, name, temp string, keys *seal.Keyring) (*Archive, error) {
	f, err := os.CreateTemp(temp, "backup-")
	if err != nil {
		return nil, err
	}
	defer removeTemp(f)
	if _, err := download(ctx, f, store, name); err != nil {
		return nil, err
	}
	return Open(ctx, f.Name(), temp, keys)
}

// removeTemp closes and removes a temporary file.
func removeTemp(f *os.File) {
	closeQuietly(f)
	_ = os.Remove(f.Name())
}

// Close removes the unpacked files.
func (a *Archive) Close() error { return errors.Join(a.Image.DB.Close(), os.RemoveAll(a.dir)) }
