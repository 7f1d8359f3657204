package config

import (
	"archive/zip"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/stray"
)

// Size limits of an imported archive, in bytes. They are checked against the ZIP directory, so an
// oversized archive is rejected before any extraction.
const (
	maxDirectory = 48 << 20 // enough for half a million configs
	maxUnpacked  = 8 << 30  // all entries together
	maxMetadata  = 128 << 20

	archiveRoom = 256 << 20 // memory budget shared by all open archives
)

// Source is an uploaded archive file.
type Source interface {
	io.ReaderAt
	Size() int64
}

// An ArchiveError is returned for an archive that cannot be imported.
type ArchiveError struct{ Reason string }

// Error returns the reason.
func (e *ArchiveError) Error() string { return e.Reason }

func refused(format string, args ...any) error { return &ArchiveError{fmt.Sprintf(format, args...)} }

// archive is an open ZIP file of configs. Its directory and metadata are in memory, and config
// content is extracted on demand.
type archive struct {
	members      []member
	unrecognized []string // entries that are not configs
	letters      int64    // per config
	limit        int64    // per config
	close        func()   // releases the archive's memory reservation
	filter       stray.Filter
	export       bool // the archive is a server export, so even names of stray files are configs
}

// archivedConfig is a config in an archive.
type member struct {
	group, dataID string
	file          *zip.File
	about         *metaItem
}

func (m *member) key(tenant string) Key { return Key{Tenant: tenant, Group: m.group, DataID: m.dataID} }

// configType returns the type from the metadata, or else the type implied by the file extension.
func (m *member) typ() string {
	if m.about.Type != nil && !blank(*m.about.Type) {
		return *m.about.Type
	}
	return typeOf(m.dataID)
}

// toPublish returns the request that publishes the config. Fields missing from the archive retain
// their values in an existing config.
func (m *member) publish(k Key, content string, by Author) *Publish {
	p := &Publish{
		Key: k, Content: content, EncryptedKey: deref(m.about.Key), NewType: m.typ(), By: by,
		AppName: m.about.AppName, Desc: m.about.Desc, Tags: m.about.Tags, Use: m.about.Use, Effect: m.about.Effect, Schema: m.about.Schema,
	}
	if m.about.Type != nil {
		p.Type = &p.NewType
	}
	return p
}

// openArchive opens file and parses its metadata. It first waits for room in the memory budget that
// all open archives share.
func (s *Service) openArchive(ctx context.Context, file Source) (*archive, error) {
	directory := &metered{ReaderAt: file, left: maxDirectory}
	z, err := zip.NewReader(directory, file.Size())
	switch {
	case directory.left < 0:
		return nil, refused("the archive's file index is larger than %d MB; split the archive and import each part", maxDirectory>>20)
	case err != nil && !errors.Is(err, zip.ErrInsecurePath): // entry names are never used as file paths
		return nil, errors.Join(ErrNoConfigs, err)
	}
	directory.left = math.MaxInt64
	a := &archive{letters: s.o.MaxContent, limit: 4 * s.o.MaxContent}
	share, err := a.bounded(z.File)
	if err != nil {
		return nil, err
	}
	share = min(share, archiveRoom)
	if err := s.archives.Acquire(ctx, share); err != nil {
		return nil, service.Wrap(service.Unavailable, err, "the server is busy reading other archives; try again later")
	}
	a.close = func() { s.archives.Release(share) }
	if err := a.read(entriesOf(z.File)); err != nil {
		a.close()
		return nil, err
	}
	return a, nil
}

// limitedReaderAt fails once the total number of bytes requested exceeds a limit.
type metered struct {
	io.ReaderAt

	left int64
}

var errMetered = errors.New("read limit exceeded")

// ReadAt implements io.ReaderAt.
func (m *metered) ReadAt(p []byte, at int64) (int, error) {
	if m.left -= int64(len(p)); m.left < 0 {
		return 0, errMetered
	}
	return m.ReaderAt.ReadAt(p, at)
}

// zipEntry is a file in an archive, with its normalized name.
type packed struct {
	name string
	file *zip.File
}

// read parses the archive's metadata and sorts the entries into configs and unrecognized files.
func (a *archive) read(entries []packed) (err error) {
	var items []member
	var meta, metaName string
	if entries, err = a.readIgnoreFile(entries); err != nil {
		return err
	}
	for _, e := range entries {
		if metaName == "" && (e.name == metaV1 || e.name == metaV2) {
			if meta, err = readEntry(e.file, maxMetadata); err != nil {
				return err
			}
			metaName = e.name
			continue
		}
		group, id, ok := strings.Cut(e.name, "/")
		group, id = unspelled(group), unspelled(id)
		if !ok || CheckKey(Key{Group: group, DataID: id}) != nil {
			if !stray.System(e.name) {
				a.unrecognized = append(a.unrecognized, strings.ToValidUTF8(e.name, "?"))
			}
			continue
		}
		items = append(items, member{group: group, dataID: id, file: e.file})
	}
	if metaName == metaV2 {
		err = a.describedV2(items, meta)
	} else {
		err = a.describedV1(items, meta)
	}
	if err == nil && len(a.members) == 0 {
		err = ErrNoConfigs
	}
	return err
}

// checkLimits rejects an archive whose directory declares sizes above the limits. Otherwise it
// estimates the memory needed to read the archive. The declared sizes can be trusted, because no
// entry is read beyond its declared size.
func (a *archive) bounded(files []*zip.File) (share int64, err error) {
	const described = 1 << 10 // bytes of memory per entry, including its metadata
	total, largest, meta := uint64(0), uint64(0), uint64(0)
	ignores := slices.ContainsFunc(files, func(f *zip.File) bool { return strings.HasSuffix(f.Name, stray.IgnoreFile) })
	for _, f := range files {
		size := f.UncompressedSize64
		switch base := path.Base(strings.ReplaceAll(f.Name, `\`, "/")); {
		case base == metaV1, base == metaV2:
			meta = max(meta, size)
		case size > uint64(a.limit) && (ignores || isStray(base)): //nolint:gosec // the limit is positive
			largest = uint64(a.limit) //nolint:gosec // the entry is either skipped or rejected on extraction
		case size > uint64(a.limit): //nolint:gosec // the limit is positive
			return 0, refused("%s is %d bytes, but a config file is limited to %d bytes; reduce its size or raise the maxContent setting", shortName(f.Name), size, a.limit)
		default:
			largest = max(largest, size)
		}
		if total += size; total > maxUnpacked {
			return 0, refused("the archive is larger than %d GB when extracted; split the archive and import each part", maxUnpacked>>30)
		}
	}
	if meta > maxMetadata {
		return 0, refused("the archive's metadata is %d bytes, which exceeds the limit of %d; split the archive and import each part", meta, maxMetadata)
	}
	return int64(len(files))*described + int64(3*largest+2*meta), nil
}

// shortName sanitizes and truncates an entry name for an error message.
func shortName(name string) string {
	const most = 300
	name = strings.ToValidUTF8(name, "?")
	if len(name) > most {
		name = strings.ToValidUTF8(name[:most], "") + "…"
	}
	return name
}

// normalizeEntries returns the files of an archive with normalized names. It drops directories and
// __MACOSX, and strips any folders that enclose all files.
func entriesOf(files []*zip.File) []packed {
	out := make([]packed, 0, len(files))
	for _, f := range files {
		name := strings.ReplaceAll(f.Name, `\`, "/") // PowerShell and .NET write backslashes
		for strings.HasPrefix(name, "./") {
			name = name[2:]
		}
		if name = strings.TrimLeft(name, "/"); name != "" && !strings.HasSuffix(name, "/") && !strings.HasPrefix(name, "__MACOSX/") {
			out = append(out, packed{name, f})
		}
	}
	for top := topOf(out); top != ""; top = topOf(out) {
		for i := range out {
			out[i].name = strings.TrimPrefix(out[i].name, top)
		}
	}
	return out
}

// enclosingFolder returns the folder that wraps the whole archive, or "". A single group folder
// does not count: it directly contains configs and no metadata.
func topOf(entries []packed) string {
	top, deep, shallow, meta := "", false, false, false
	for _, e := range entries {
		first, rest, ok := strings.Cut(e.name, "/")
		switch {
		case !ok && stray.System(e.name):
			continue
		case !ok, top != "" && top != first:
			return ""
		case strings.Contains(rest, "/"):
			deep = true
		case rest == metaV1, rest == metaV2, rest == stray.IgnoreFile:
			meta = true
		case !isStray(rest):
			shallow = true
		}
		top = first
	}
	if !deep || shallow && !meta {
		return ""
	}
	return top + "/"
}

// escapeEntryName returns a group or data ID as it appears in an archive. It escapes "." and "..",
// which would extract to another directory. No valid name contains "%", so the result is
// unambiguous.
func spelled(name string) string {
	if name == "." || name == ".." {
		return strings.ReplaceAll(name, ".", "%2E")
	}
	return name
}

// unescapeEntryName is the inverse of escapeEntryName.
func unspelled(spelled string) string {
	if spelled == "%2E" || spelled == "%2E%2E" {
		return strings.ReplaceAll(spelled, "%2E", ".")
	}
	return spelled
}

// readContent extracts the content of a config.
func (a *archive) text(m *member) (string, error) { return readEntry(m.file, a.limit) }

// forEachConfig extracts the configs one at a time and passes them to fn. Blank configs, which no
// client could read, are removed from the archive's list and reported as unrecognized.
func (a *archive) each(ctx context.Context, fn func(m *member, content string) error) error {
	some := a.members[:0]
	for _, m := range a.members {
		content, err := a.text(&m)
		if err == nil && blank(content) {
			a.unrecognized = append(a.unrecognized, m.group+"/"+m.dataID+": empty")
			continue
		}
		if n := int64(len(content)); err == nil && n > a.letters && int64(length(content)) > a.letters {
			err = refused("%s exceeds the config size limit of %d characters; reduce its size or raise the maxContent setting", shortName(m.file.Name), a.letters)
		}
		if err = firstOf(err, ctx.Err()); err == nil {
			err = fn(&m, content)
		}
		if err != nil {
			return err
		}
		some = append(some, m)
	}
	if a.members = some; len(some) == 0 {
		return ErrNoConfigs
	}
	return nil
}

// readEntry extracts an entry as text. It fails if the entry exceeds limit bytes.
func readEntry(f *zip.File, limit int64) (string, error) {
	r, err := f.Open()
	if err != nil {
		return "", refused("failed to extract %s: %v", shortName(f.Name), err)
	}
	b, err := io.ReadAll(io.LimitReader(r, limit+1))
	err = errors.Join(err, r.Close())
	switch {
	case int64(len(b)) > limit:
		return "", refused("%s exceeds the limit of %d bytes", shortName(f.Name), limit)
	case err != nil:
		return "", refused("failed to extract %s: %v", shortName(f.Name), err)
	}
	s, err := textOf(b)
	if err != nil {
		return "", refused("%s %v", shortName(f.Name), err)
	}
	return s, nil
}
