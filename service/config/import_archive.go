package config

import (
	"archive/zip"
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/klauspost/compress/flate"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config/stray"
)

// Size limits of an imported archive, in bytes. They are checked against the ZIP directory, so an
// oversized archive is rejected before any extraction.
const (
	maxDirectoryBytes = 48 << 20 // enough for half a million configs
	maxExtractedBytes = 8 << 30  // all entries together
	maxMetadataBytes  = 128 << 20

	archiveMemoryBudget = 256 << 20 // memory budget shared by all open archives
)

// Source is an uploaded archive file.
type Source interface {
	io.ReaderAt
	Size() int64
}

// archive is an open ZIP file of configs. Its directory and metadata are in memory, and config
// content is extracted on demand.
type archive struct {
	configs      []archivedConfig
	unrecognized []Entry // entries that are not configs
	maxChars     int64   // the size limit of one config, in characters
	maxBytes     int64   // the size limit of one config file, in bytes
	close        func()  // releases the archive's memory reservation
	filter       stray.Filter
	isExport     bool // the archive is a server export, so a file is a config even if its name looks like a stray file
}

// archivedConfig is a config in an archive.
type archivedConfig struct {
	group, dataID string
	file          *zip.File
	meta          *metaItem
}

func (c *archivedConfig) key(tenant string) Key {
	return Key{Tenant: tenant, Group: c.group, DataID: c.dataID}
}

// configType returns the type from the metadata, or else the type implied by the file extension.
func (c *archivedConfig) configType() string {
	if c.meta.Type != nil && !isBlank(*c.meta.Type) {
		return *c.meta.Type
	}
	return typeFromExtension(c.dataID)
}

// toPublish returns the request that publishes the config. Fields missing from the archive retain
// their values in an existing config.
func (c *archivedConfig) toPublish(k Key, content string, author Author) *Publish {
	p := &Publish{
		Key: k, Content: content, EncryptedKey: textutil.Deref(c.meta.Key), NewType: c.configType(), By: author,
		AppName: c.meta.AppName, Desc: c.meta.Desc, Tags: c.meta.Tags, Use: c.meta.Use, Effect: c.meta.Effect, Schema: c.meta.Schema,
	}
	if c.meta.Type != nil {
		p.Type = &p.NewType
	}
	return p
}

// openArchive opens file and parses its metadata. It first waits for room in the memory budget that
// all open archives share.
func (s *Service) openArchive(ctx context.Context, file Source) (*archive, error) {
	directory := &limitedReaderAt{ReaderAt: file, remaining: maxDirectoryBytes}
	z, err := zip.NewReader(directory, file.Size())
	switch {
	case directory.remaining < 0:
		return nil, archiveErrorf("too_large", "the archive's file index is larger than %d MB; split the archive and import each part", maxDirectoryBytes>>20)
	case err != nil && !errors.Is(err, zip.ErrInsecurePath): // entry names are never used as file paths
		return nil, archiveErrorf("not_zip", "the file is not a ZIP archive, or is truncated; repack other formats, such as tar.gz, as ZIP").wrapping(ErrNoConfigs)
	}
	directory.remaining = math.MaxInt64
	z.RegisterDecompressor(zip.Deflate, newInflater())
	a := &archive{maxChars: s.o.MaxContent, maxBytes: 4 * s.o.MaxContent}
	memory, err := a.checkLimits(z.File)
	if err != nil {
		return nil, err
	}
	memory = min(memory, archiveMemoryBudget)
	if err := s.archiveMemory.Acquire(ctx, memory); err != nil {
		return nil, service.Wrap(service.Unavailable, err, "the server is busy reading other archives; try again later")
	}
	a.close = func() { s.archiveMemory.Release(memory) }
	if err := a.read(normalizeEntries(z.File)); err != nil {
		a.close()
		return nil, err
	}
	return a, nil
}

// newInflater returns a decompressor that is faster than the standard one. It reuses its state, so only one
// entry may be open at a time.
func newInflater() zip.Decompressor {
	input := bufio.NewReader(nil)
	inflater := flate.NewReader(input)
	resetter, _ := inflater.(flate.Resetter) // NewReader guarantees this
	return func(r io.Reader) io.ReadCloser {
		input.Reset(r)
		_ = resetter.Reset(input, nil) // it returns no error
		return inflater
	}
}

// limitedReaderAt fails once the total number of bytes requested exceeds a limit.
type limitedReaderAt struct {
	io.ReaderAt

	remaining int64
}

var errReadLimit = errors.New("read limit exceeded")

// ReadAt implements io.ReaderAt.
func (r *limitedReaderAt) ReadAt(p []byte, at int64) (int, error) {
	r.remaining -= int64(len(p))
	if r.remaining < 0 {
		return 0, errReadLimit
	}
	return r.ReaderAt.ReadAt(p, at)
}

// zipEntry is a file in an archive, with its normalized name.
type zipEntry struct {
	name string
	file *zip.File
}

// read parses the archive's ignore file and metadata, and sorts the entries into configs and
// unrecognized files. It returns ErrNoConfigs if no entry is a config.
func (a *archive) read(entries []zipEntry) (err error) {
	var items []archivedConfig
	var meta, metaName string
	if entries, err = a.readIgnoreFile(entries); err != nil {
		return err
	}
	for _, e := range entries {
		if metaName == "" && (e.name == metadataFileV1 || e.name == metadataFileV2) {
			if meta, err = readEntry(e.file, maxMetadataBytes); err != nil {
				return err
			}
			metaName = e.name
			continue
		}
		if e.name == metaName {
			return duplicateFileError(e.name)
		}
		group, id, ok := strings.Cut(e.name, "/")
		group, id = unescapeEntryName(group), unescapeEntryName(id)
		if !ok || CheckKey(Key{Group: group, DataID: id}) != nil {
			if err := a.skipMisnamed(e.name); err != nil {
				return err
			}
			continue
		}
		items = append(items, archivedConfig{group: group, dataID: id, file: e.file})
	}
	if metaName == metadataFileV2 {
		err = a.applyMetadataV2(items, meta)
	} else {
		err = a.applyMetadataV1(items, meta)
	}
	return firstError(err, a.checkConfigs())
}

// skipMisnamed lists a file whose path is not a valid GROUP/NAME as unrecognized. It returns an error instead if the
// file is in the place of a config, and its name is not UTF-8.
func (a *archive) skipMisnamed(file string) error {
	if stray.System(file) {
		return nil
	}
	if _, reason := a.filter.Why(file); reason == "" && strings.Count(file, "/") == 1 && !utf8.ValidString(file) {
		return fileErrorf("name_encoding", file, "has a name that is not UTF-8; create the archive again with UTF-8 file names, such as with 7z a -mcu=on")
	}
	a.unrecognized = append(a.unrecognized, misnamedEntry(file))
	return nil
}

// checkConfigs returns an error if the archive has no configs, or has a config twice.
func (a *archive) checkConfigs() error {
	if len(a.configs) == 0 {
		return a.noConfigsError()
	}
	seen := make(map[Key]bool, len(a.configs))
	for _, m := range a.configs {
		if seen[m.key("")] {
			return duplicateFileError(m.group + "/" + m.dataID)
		}
		seen[m.key("")] = true
	}
	return nil
}

// checkLimits rejects an archive whose directory declares sizes above the limits. Otherwise it
// estimates the memory needed to read the archive. The declared sizes can be trusted, because no
// entry is read beyond its declared size.
func (a *archive) checkLimits(files []*zip.File) (memory int64, err error) {
	const entryOverhead = 1 << 10   // bytes of memory per entry, including its metadata
	var total, largest, meta uint64 // bytes in all entries, the largest config and the largest metadata file
	hasIgnoreFile := slices.ContainsFunc(files, func(f *zip.File) bool { return strings.HasSuffix(f.Name, stray.IgnoreFile) })
	for _, f := range files {
		size := f.UncompressedSize64
		switch base := path.Base(strings.ReplaceAll(f.Name, `\`, "/")); {
		case base == metadataFileV1, base == metadataFileV2:
			meta = max(meta, size)
		case size > uint64(a.maxBytes) && (hasIgnoreFile || isStray(base)): //nolint:gosec // the limit is positive
			largest = uint64(a.maxBytes) //nolint:gosec // the entry is either skipped or rejected on extraction
		case size > uint64(a.maxBytes): //nolint:gosec // the limit is positive
			return 0, fileErrorf("file_too_large", f.Name, "is %d bytes, but a config file is limited to %d bytes; reduce its size or raise the maxContent setting", size, a.maxBytes)
		default:
			largest = max(largest, size)
		}
		total += size
		if total > maxExtractedBytes {
			return 0, archiveErrorf("too_large", "the archive is larger than %d GB when extracted; split the archive and import each part", maxExtractedBytes>>30)
		}
	}
	if meta > maxMetadataBytes {
		return 0, archiveErrorf("too_large", "the archive's metadata is %d bytes, which exceeds the limit of %d; split the archive and import each part", meta, maxMetadataBytes)
	}
	return int64(len(files))*entryOverhead + int64(3*largest+2*meta), nil
}

// shortName sanitizes and truncates an entry name for an error message.
func shortName(name string) string {
	const maxLength = 300
	name = strings.ToValidUTF8(name, "?")
	if len(name) > maxLength {
		name = strings.ToValidUTF8(name[:maxLength], "") + "…"
	}
	return name
}

// normalizeEntries returns the files of an archive with normalized names. It drops directories and
// __MACOSX, and strips any folders that enclose all files.
func normalizeEntries(files []*zip.File) []zipEntry {
	out := make([]zipEntry, 0, len(files))
	for _, f := range files {
		name := strings.ReplaceAll(f.Name, `\`, "/") // PowerShell and .NET write backslashes
		for strings.HasPrefix(name, "./") {
			name = name[2:]
		}
		name = strings.TrimLeft(name, "/")
		if name != "" && !strings.HasSuffix(name, "/") && !strings.HasPrefix(name, "__MACOSX/") {
			out = append(out, zipEntry{name, f})
		}
	}
	for top := enclosingFolder(out); top != ""; top = enclosingFolder(out) {
		for i := range out {
			out[i].name = strings.TrimPrefix(out[i].name, top)
		}
	}
	return out
}

// enclosingFolder returns the folder that wraps the whole archive, or "". A single group folder
// does not count: it has no metadata, and directly contains at least half of the files.
func enclosingFolder(entries []zipEntry) string {
	var (
		top         string // the top-level folder that all entries so far share
		nested      int    // the files in folders under top
		direct      int    // the other files, except stray files, metadata and a README
		hasMetadata bool   // top directly contains a metadata file or an ignore file
	)
	for _, e := range entries {
		first, rest, ok := strings.Cut(e.name, "/")
		switch {
		case !ok && stray.System(e.name):
			continue
		case !ok, top != "" && top != first: // a file outside any folder, or a second top-level folder
			return ""
		case strings.Contains(rest, "/"):
			nested++
		case rest == metadataFileV1, rest == metadataFileV2, rest == stray.IgnoreFile:
			hasMetadata = true
		case !isStray(rest) && !strings.HasPrefix(strings.ToUpper(rest), "README"):
			direct++
		}
		top = first
	}
	if nested == 0 || (direct >= nested && !hasMetadata) {
		return ""
	}
	return top + "/"
}

// escapeEntryName returns a group or data ID as it appears in an archive. It escapes "." and "..",
// which would extract to another directory. No valid name contains "%", so the result is
// unambiguous.
func escapeEntryName(name string) string {
	if name == "." || name == ".." {
		return strings.ReplaceAll(name, ".", "%2E")
	}
	return name
}

// unescapeEntryName returns the group or data ID for a name in an archive. It decodes "%2E" and
// "%2E%2E" to "." and "..".
func unescapeEntryName(name string) string {
	if name == "%2E" || name == "%2E%2E" {
		return strings.ReplaceAll(name, "%2E", ".")
	}
	return name
}

// readContent extracts the content of a config.
func (a *archive) readContent(m *archivedConfig) (string, error) {
	return readEntry(m.file, a.maxBytes)
}

// forEachConfig extracts the configs one at a time and passes them to fn. Blank configs, which no
// client could read, are instead removed from the archive's list and reported as unrecognized. It
// returns ErrNoConfigs if all configs are blank.
func (a *archive) forEachConfig(ctx context.Context, fn func(m *archivedConfig, content string) error) error {
	nonEmpty := a.configs[:0]
	for _, m := range a.configs {
		content, err := a.readContent(&m)
		if err == nil && isBlank(content) {
			a.unrecognized = append(a.unrecognized, newEntry(m.group+"/"+m.dataID, SkipEmpty, "empty"))
			continue
		}
		if n := int64(len(content)); err == nil && n > a.maxChars && int64(textutil.UTF16Length(content)) > a.maxChars {
			err = fileErrorf("file_too_large", m.file.Name, "exceeds the config size limit of %d characters; reduce its size or raise the maxContent setting", a.maxChars)
		}
		if err = firstError(err, ctx.Err()); err == nil {
			err = fn(&m, content)
		}
		if err != nil {
			return err
		}
		nonEmpty = append(nonEmpty, m)
	}
	a.configs = nonEmpty
	if len(nonEmpty) == 0 {
		return a.noConfigsError()
	}
	return nil
}

func extractionError(f *zip.File, err error) error {
	return archiveErrorf("damaged", "failed to extract %s: %v", shortName(f.Name), err).with("name", shortName(f.Name))
}

// readEntry extracts an entry as text. It fails if the entry exceeds limit bytes.
func readEntry(f *zip.File, limit int64) (string, error) {
	r, err := f.Open()
	if err != nil {
		return "", extractionError(f, err)
	}
	const maxPreallocated = 1 << 20 // the declared size may be wrong
	buffer := bytes.NewBuffer(make([]byte, 0, min(f.UncompressedSize64, maxPreallocated)+bytes.MinRead))
	_, err = buffer.ReadFrom(io.LimitReader(r, limit+1))
	b, err := buffer.Bytes(), errors.Join(err, r.Close())
	switch {
	case int64(len(b)) > limit:
		return "", fileErrorf("file_too_large", f.Name, "exceeds the limit of %d bytes", limit)
	case err != nil:
		return "", extractionError(f, err)
	}
	s, err := decodeText(b)
	if err != nil {
		return "", fileErrorf("encoding", f.Name, "%v", err).with("detail", err)
	}
	return s, nil
}
