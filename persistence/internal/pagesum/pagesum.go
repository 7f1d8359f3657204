// Package pagesum detects damage to an SQLite database in WAL mode. It wraps SQLite's file access,
// and keeps a checksum of each page and the synced length of the write-ahead log in a second file.
//
// The database keeps its ordinary format. SQLite's own page checksums are not used, because VACUUM
// INTO writes an unreadable copy of such a file, and earlier releases make their backups that way.
//
// The checksum file has this format, in big-endian order:
//
//	[salt of the log:8][synced length of the log:8][CRC-32C of both:4]
//	for each page: [CRC-32C:4], or 0 if unknown
//
// No crash can look like damage. A page and its checksum differ only while the log has a newer copy
// of the page, because both are synced before the log is reset. The length is recorded after a sync
// of the log, and is durably cleared before a reset.
package pagesum

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"slices"
)

// Suffix is appended to the path of a database to name its checksum file.
const Suffix = ".check"

const (
	pageSize   = 4096 // SQLite's default; a database with other pages is not verified
	headerSize = 20
	sumSize    = 4
	chunkPages = 64 // pages per read
)

// ErrDamaged means that a file does not contain what was written to it.
var ErrDamaged = errors.New("is damaged")

// Damaged returns an error that wraps ErrDamaged and names the file.
func Damaged(file, format string, args ...any) error {
	return fmt.Errorf("%s %w: %s", file, ErrDamaged, fmt.Sprintf(format, args...))
}

func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// position is the end of a commit in the log. The salt changes whenever the log is reset.
type position struct {
	salt uint64
	end  int64
}

func (p position) encode() []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, headerSize), p.salt)
	b = binary.BigEndian.AppendUint64(b, uint64(p.end)) //nolint:gosec // never negative
	return binary.BigEndian.AppendUint32(b, checksum(b))
}

// sums holds checksums by page index. A missing or zero element matches any content.
type sums []uint32

func (s sums) matches(index int64, sum uint32) bool {
	return index >= int64(len(s)) || s[index] == 0 || s[index] == sum
}

func (s *sums) set(index int64, sum uint32) {
	if missing := index + 1 - int64(len(*s)); missing > 0 {
		*s = append(*s, make(sums, missing)...)
	}
	(*s)[index] = sum
}

func (s sums) appendTo(b []byte) []byte {
	for _, sum := range s {
		b = binary.BigEndian.AppendUint32(b, sum)
	}
	return b
}

// state is the content of a checksum file.
type state struct {
	synced position
	pages  sums
}

// readState reads a checksum file. found is false if it is missing or its header is invalid.
func readState(path string) (s state, found bool, _ error) {
	b, err := os.ReadFile(path) //nolint:gosec // the path is derived from the database's
	if err != nil || len(b) < headerSize {
		return s, false, ignoreAbsent(err)
	}
	p := position{binary.BigEndian.Uint64(b), int64(binary.BigEndian.Uint64(b[8:]))} //nolint:gosec // verified below
	if !slices.Equal(p.encode(), b[:headerSize]) {
		return s, false, nil
	}
	for s.synced, b = p, b[headerSize:]; len(b) >= sumSize; b = b[sumSize:] {
		s.pages = append(s.pages, binary.BigEndian.Uint32(b))
	}
	return s, true, nil
}

func ignoreAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Verify checks a database that is not open against its checksum file, if it has one. It changes no
// file.
func Verify(path string) error {
	_, _, _, err := inspect(path)
	return err
}

// inspect verifies a database that is not open, and returns its actual state. known is false if
// there was nothing to verify it against.
func inspect(path string) (actual state, log wal, known bool, err error) {
	want, known, err := readState(path + Suffix)
	if err != nil {
		return actual, log, false, err
	}
	if log, err = readWAL(path + walSuffix); err != nil {
		return actual, log, false, err
	}
	if actual.pages, err = sumFile(path); err != nil {
		return actual, log, false, err
	}
	if !known {
		actual.synced.salt = log.salt
		return actual, log, false, nil
	}
	actual.synced = want.synced
	if err := log.verify(path+walSuffix, want); err != nil {
		return actual, log, true, err
	}
	if _, err := os.Stat(path + "-journal"); err == nil { // SQLite will undo an interrupted switch to WAL mode
		return actual, log, true, nil
	}
	if len(actual.pages) == 0 && len(want.pages) > 0 { // SQLite would discard the log
		return actual, log, true, Damaged(path, "it is missing or empty")
	}
	return actual, log, true, compare(path, 0, log.withoutReplaced(want.pages), actual.pages)
}

// compare checks the checksums of the pages that start at the index first.
func compare(path string, first int64, want, actual sums) error {
	for i, sum := range want {
		switch number := first + int64(i) + 1; {
		case sum == 0:
		case i >= len(actual):
			return Damaged(path, "it ends before page %d", number)
		case sum != actual[i]:
			return Damaged(path, "page %d does not match its checksum", number)
		}
	}
	return nil
}

func sumFile(path string) (all sums, _ error) {
	f, err := os.Open(path) //nolint:gosec // the path comes from the settings
	if err != nil {
		return nil, ignoreAbsent(err)
	}
	defer func() { _ = f.Close() }()
	for buf := make([]byte, chunkPages*pageSize); ; {
		chunk, err := sumChunk(f, int64(len(all)), buf)
		all = append(all, chunk...)
		if err != nil || len(chunk) < chunkPages {
			return all, err
		}
	}
}

// sumChunk returns the checksums of the pages that fit in buf, starting at the index first.
func sumChunk(r io.ReaderAt, first int64, buf []byte) (out sums, _ error) {
	n, err := r.ReadAt(buf, first*pageSize)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	for page := range slices.Chunk(buf[:n-n%pageSize], pageSize) {
		out = append(out, checksum(page))
	}
	return out, nil
}
