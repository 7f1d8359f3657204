// Package backup creates, stores and opens backups of all durable data. Backups are kept in a
// directory or an S3-compatible bucket, and are created on demand or on a schedule.
package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/base/store"
)

// Timeout is how long a client waits for the response to a backup request. The server does not
// limit the total time: a backup fails when the database, the store or the downloading client stops
// making progress.
const Timeout = time.Hour

// maxManualBackups limits the number of manual backups, which retention never deletes.
const maxManualBackups = 100

// Options configures a Service.
type Options struct {
	Embedded, Rows *store.Store // the embedded and the config database; identical unless the latter is external
	Keys           *seal.Keyring
	Store          Store
	Temp           string       // scratch directory, emptied at startup
	Peers          *peers.Nodes // nil on a standalone server

	Interval  time.Duration // 0 disables scheduled backups
	Keep      int           // number of intervals whose scheduled backups are retained
	Schedules func() bool   // reports whether this node currently runs the schedule

	Identity func(context.Context) (persistence.Identity, error) // identifies the databases; may be nil

	Node, Version string
	Log           *slog.Logger
}

// Service manages the backups of one node.
type Service struct {
	o         Options
	queries   directoryQueries    // set only if directory reports true
	writeLock *semaphore.Weighted // serializes backups, because each needs temporary disk space

	cacheLock  *semaphore.Weighted // guards the following fields
	cached     *Archive            // the most recently read backup, still unpacked; may be nil
	cachedFile File
	lastUsed   time.Time

	unverified atomic.Pointer[upload] // the last scheduled backup, if reading it back failed
	claim      atomic.Pointer[claim]  // nil unless this node is running the schedule in its directory

	mu       sync.Mutex // guards the following field
	schedule Schedule
}

// New returns a Service. It does not access the store. It registers peer RPC handlers, so call it
// before the node starts serving.
func New(o Options) *Service {
	s := &Service{o: o, writeLock: semaphore.NewWeighted(1), cacheLock: semaphore.NewWeighted(1)}
	s.handlePeers()
	return s
}

// exposeError wraps err so that its message reaches the caller, an administrator who needs the
// cause to fix it. It returns nil and service errors unchanged.
func exposeError(summary string, err error) error {
	if _, ok := errors.AsType[*service.Error](err); ok || err == nil {
		return err
	}
	return service.Errorf(service.Unavailable, "%s: %v", summary, err).Keyed("backup")
}

// writeBackup writes a new backup to w and returns its creation time. The backup contains every database
// write acknowledged before that time.
func (s *Service) writeBackup(ctx context.Context, w io.Writer) (time.Time, error) {
	if err := s.writeLock.Acquire(ctx, 1); err != nil {
		return time.Time{}, err
	}
	defer s.writeLock.Release(1)
	now := time.Now().UTC().Truncate(time.Millisecond)
	if err := s.o.Embedded.Current(ctx); err != nil {
		return now, err
	}
	dir, err := os.MkdirTemp(s.o.Temp, "backup-")
	if err != nil {
		return now, err
	}
	path := filepath.Join(dir, imageFile)
	if err = persistence.WriteImage(ctx, path, s.o.Embedded.DB, s.o.Rows.DB); err == nil {
		err = writeArchive(ctx, w, path, Manifest{Format: formatVersion, Created: now, Version: s.o.Version, Node: s.o.Node})
	}
	return now, errors.Join(err, os.RemoveAll(dir))
}

// Download writes the named backup to w. If name is empty, it writes a new backup without storing
// it.
func (s *Service) Download(ctx context.Context, w io.Writer, name string) (err error) {
	if name == "" {
		_, err = s.writeBackup(ctx, w)
	} else {
		_, err = download(ctx, w, s.o.Store, name)
	}
	return exposeError("backup failed", err)
}

// Create stores a manual backup, which is retained until it is explicitly deleted.
func (s *Service) Create(ctx context.Context) (File, error) {
	all, err := s.List(ctx)
	if err != nil {
		return File{}, err
	}
	if len(slices.DeleteFunc(all, func(f File) bool { return f.Scheduled })) >= maxManualBackups {
		return File{}, service.Errorf(service.TooLarge, "the limit of %d manual backups has been reached; delete a manual backup first", maxManualBackups).Keyed("backup").
			Because("too_many_backups", "limit", maxManualBackups)
	}
	f, err := s.create(ctx, manualLayout, "")
	return f, exposeError("backup failed", err)
}

// create writes a backup, stores it under a name built from layout and tag, and verifies the
// upload. If this interval already has an unverified scheduled backup, a scheduled call only
// retries its verification.
func (s *Service) create(ctx context.Context, layout, tag string) (f File, _ error) {
	if u := s.unverifiedUpload(); u != nil && layout == scheduledLayout {
		return u.File, s.verifyUpload(ctx, *u)
	}
	temp, err := os.CreateTemp(s.o.Temp, "backup-")
	if err != nil {
		return f, err
	}
	defer removeTemp(temp)
	h := sha256.New()
	if f.Created, err = s.writeBackup(ctx, io.MultiWriter(temp, h)); err != nil {
		return f, err
	}
	if f.Size, err = temp.Seek(0, io.SeekCurrent); err != nil {
		return f, err
	}
	f.Name, f.Scheduled = withTag(f.Created.Format(layout), tag), layout == scheduledLayout
	if err := s.o.Store.Put(ctx, f.Name, io.NewSectionReader(temp, 0, f.Size), h.Sum(nil)); err != nil {
		return f, err
	}
	return f, s.verifyUpload(ctx, upload{f, hex.EncodeToString(h.Sum(nil))})
}

// List returns the backups in this node's store, newest first.
func (s *Service) List(ctx context.Context) ([]File, error) {
	files, err := s.o.Store.List(ctx)
	all := []File{}
	for _, f := range files {
		name, _ := splitTag(f.Name)
		for _, layout := range []string{manualLayout, scheduledLayout} {
			if t, err := time.Parse(layout, name); err == nil { // unlike the modification time, the name survives copying
				f.Created, f.Scheduled = t, layout == scheduledLayout
			}
		}
		if u := s.unverifiedUpload(); u != nil && u.Name == f.Name {
			f.Scheduled = false // an unverified backup must not displace a verified one
		}
		if checkName(f.Name) == nil {
			all = append(all, f)
		}
	}
	slices.SortStableFunc(all, func(a, b File) int { return b.Created.Compare(a.Created) })
	return all, exposeError("failed to list backups", err)
}

func (s *Service) find(ctx context.Context, name string) (File, error) {
	if err := checkName(name); err != nil {
		return File{}, err
	}
	all, err := s.List(ctx)
	if i := slices.IndexFunc(all, func(f File) bool { return f.Name == name }); i >= 0 {
		return all[i], nil
	}
	return File{}, cmp.Or(err, notFoundError(s.o.Store, name))
}

// Delete removes a backup.
func (s *Service) Delete(ctx context.Context, name string) error {
	if _, err := s.find(ctx, name); err != nil {
		return err
	}
	return exposeError("failed to delete the backup", s.o.Store.Delete(ctx, name))
}

// Verify downloads a backup again and checks that this server could restore it.
func (s *Service) Verify(ctx context.Context, name string) (m Manifest, err error) {
	err = s.withArchive(ctx, name, true, func(a *Archive) error {
		m = a.Manifest
		return a.CheckKeys(ctx)
	})
	return m, err
}

// CheckKeys returns an error unless all configs in the backup can be decrypted.
func (a *Archive) CheckKeys(ctx context.Context) error {
	n, err := a.Image.Unreadable(ctx)
	if n > 0 {
		return service.Errorf(service.BadParam, "cannot decrypt %d of the backup's entries; add the missing encryption key to pharos.config.encryption.old-keys", n).
			Because("encryption_key_missing")
	}
	return err
}

// Read calls fn with the database of a backup, which is valid only during the call. The backup
// stays unpacked for a while, because users browse it with several requests.
func (s *Service) Read(ctx context.Context, name string, fn func(*persistence.DB) error) error {
	return s.withArchive(ctx, name, false, func(a *Archive) error { return fn(a.Image.DB) })
}

// withArchive calls fn with an unpacked backup, while holding cacheLock. It reuses the cached
// archive if that is the same file and refetch is false.
func (s *Service) withArchive(ctx context.Context, name string, refetch bool, fn func(*Archive) error) error {
	f, err := s.find(ctx, name)
	if err != nil {
		return err
	}
	if err := s.cacheLock.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.cacheLock.Release(1)
	if refetch || s.cached == nil || s.cachedFile != f {
		s.removeUnpacked()
		if s.cached, err = Fetch(ctx, s.o.Store, name, s.o.Temp, s.o.Keys); err != nil {
			return exposeError("failed to read the backup", err)
		}
	}
	s.cachedFile, s.lastUsed = f, time.Now()
	return fn(s.cached)
}

func (s *Service) removeUnpacked() {
	if s.cached != nil {
		closeQuietly(s.cached)
		s.cached = nil
	}
}

func (s *Service) removeUnpackedIfIdle(idle time.Duration) {
	if s.cacheLock.TryAcquire(1) {
		defer s.cacheLock.Release(1)
		if time.Since(s.lastUsed) >= idle {
			s.removeUnpacked()
		}
	}
}

// Close removes the unpacked backup, if any. It must be called after the last request.
func (s *Service) Close() error {
	s.removeUnpackedIfIdle(0)
	return nil
}
