package pagesum

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"os"
)

// The layout of a write-ahead log; see https://sqlite.org/fileformat2.html#walformat.
const (
	walSuffix       = "-wal"
	walHeaderSize   = 32
	frameHeaderSize = 24
	frameSize       = frameHeaderSize + pageSize
)

// wal describes the commits that SQLite would recover from a write-ahead log. SQLite silently
// ignores everything after the first invalid frame.
type wal struct {
	position

	frames    sums             // the checksum of each frame's page
	pages     map[int64]uint32 // the checksum of the newest copy of each page, by page index
	pageCount int64            // the size of the database after the last commit
}

// chain is SQLite's cumulative checksum.
type chain struct {
	order  binary.ByteOrder
	s1, s2 uint32
}

func (c *chain) add(b []byte) {
	for ; len(b) >= 8; b = b[8:] {
		c.s1 += c.order.Uint32(b) + c.s2
		c.s2 += c.order.Uint32(b[4:]) + c.s1
	}
}

func (c *chain) equals(stored []byte) bool {
	return binary.BigEndian.Uint64(stored) == uint64(c.s1)<<32|uint64(c.s2)
}

func readWAL(path string) (w wal, _ error) {
	f, err := os.Open(path) //nolint:gosec // the path is derived from the database's
	if err != nil {
		return w, ignoreAbsent(err)
	}
	defer func() { _ = f.Close() }()
	if err = w.read(bufio.NewReaderSize(f, chunkPages*pageSize)); errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = nil
	}
	w.frames = w.frames[:w.end/frameSize] // drop the frames after the last commit
	return w, err
}

// read reads frames until the first invalid one, or until r fails. The file has this format:
//
//	header: [magic:4][version:4][page size:4][checkpoint:4][salt:8][checksum:8]
//	frame:  [page number:4][database size if a commit:4][salt:8][checksum:8][page]
func (w *wal) read(r io.Reader) error {
	b := make([]byte, frameSize)
	if _, err := io.ReadFull(r, b[:walHeaderSize]); err != nil {
		return err
	}
	c := chain{order: binary.LittleEndian}
	if b[3]&1 != 0 { // the lowest bit of the magic number selects the byte order of the checksums
		c.order = binary.BigEndian
	}
	c.add(b[:24])
	if !c.equals(b[24:]) {
		return nil
	}
	w.salt = binary.BigEndian.Uint64(b[16:])
	w.pages = map[int64]uint32{}
	for uncommitted := map[int64]uint32{}; ; {
		if _, err := io.ReadFull(r, b); err != nil {
			return err
		}
		c.add(b[:8])
		c.add(b[frameHeaderSize:])
		index := int64(binary.BigEndian.Uint32(b)) - 1 // page numbers start at 1
		sum := checksum(b[frameHeaderSize:])
		if index < 0 || frameSalt(b) != w.salt || !c.equals(b[16:]) {
			return nil
		}
		w.frames = append(w.frames, sum)
		uncommitted[index] = sum
		if count := committedPages(b); count > 0 {
			w.end = walHeaderSize + int64(len(w.frames))*frameSize
			w.pageCount = count
			maps.Copy(w.pages, uncommitted)
			clear(uncommitted)
		}
	}
}

func frameSalt(header []byte) uint64 { return binary.BigEndian.Uint64(header[8:]) }

// committedPages returns the size of the database if the frame ends a commit, and otherwise 0.
func committedPages(header []byte) int64 { return int64(binary.BigEndian.Uint32(header[4:])) }

// verify checks that the log has every commit that was synced. A log with another salt was about to
// be reset, so the database must already have all of its pages.
func (w *wal) verify(path string, want state) error {
	if want.synced.end > 0 && (w.salt != want.synced.salt || w.end < want.synced.end) {
		return Damaged(path, "committed writes are missing from it")
	}
	for index, sum := range w.pages {
		if w.salt != want.synced.salt && !want.pages.matches(index, sum) {
			return Damaged(path, "it belongs to another state of the database")
		}
	}
	return nil
}

// withoutReplaced clears the checksums of the pages that an interrupted checkpoint may have changed.
func (w *wal) withoutReplaced(pages sums) sums {
	for i := range pages {
		if _, replaced := w.pages[int64(i)]; replaced || (w.end > 0 && int64(i) >= w.pageCount) {
			pages[i] = 0
		}
	}
	return pages
}
