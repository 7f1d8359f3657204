package raftlog

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// A snapshot has this format:
//
//	"PHSN" [version:1] [length:4][header, JSON]
//	for each Applier, by kind: [kind:1] chunks of [length:4][bytes], ended by [0:4]
//	[0:1]
//
// The Raft library's snapshot store adds a checksum.
const (
	snapshotMagic   = "PHSN"
	snapshotVersion = 1
	maxHeaderBytes  = 64 << 10
	maxChunkBytes   = 1 << 20
)

var errMalformedSnapshot = errors.New("malformed Raft snapshot")

// snapshotHeader holds each Applier's applied index. At startup, it shows whether the state on disk
// is older than the snapshot.
type snapshotHeader struct {
	Applied map[Kind]uint64 `json:"applied"`
}

// section is one Applier's part of a snapshot.
type section struct {
	kind Kind
	r    io.ReadCloser
}

// snapshot is a point-in-time copy of all Appliers, which Raft persists while it applies further
// commands.
type snapshot struct {
	header   snapshotHeader
	sections []section
}

var _ raft.FSMSnapshot = (*snapshot)(nil)

// Persist implements raft.FSMSnapshot. It also releases the snapshot, because raft.RecoverCluster
// does not, and an open section keeps a copy of the database on disk.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	defer s.Release()
	w := bufio.NewWriterSize(sink, maxChunkBytes)
	err := s.write(w)
	if err == nil {
		err = w.Flush()
	}
	if err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot. It may be called more than once.
func (s *snapshot) Release() {
	for _, x := range s.sections {
		_ = x.r.Close()
	}
	s.sections = nil
}

func (s *snapshot) write(w io.Writer) error {
	h, err := json.Marshal(s.header)
	if err != nil {
		return err
	}
	b := append([]byte(snapshotMagic), snapshotVersion)
	b = binary.BigEndian.AppendUint32(b, uint32(len(h))) //nolint:gosec // a header is a few hundred bytes at most
	if _, err := w.Write(append(b, h...)); err != nil {
		return err
	}
	for _, x := range s.sections {
		if err := writeSection(w, x); err != nil {
			return fmt.Errorf("failed to write snapshot section %d: %w", x.kind, err)
		}
	}
	_, err = w.Write([]byte{0})
	return err
}

func writeSection(w io.Writer, x section) error {
	if _, err := w.Write([]byte{byte(x.kind)}); err != nil {
		return err
	}
	buf := bytes.NewBuffer(make([]byte, 0, 4+maxChunkBytes+bytes.MinRead))
	for {
		buf.Reset()
		buf.Write(make([]byte, 4))
		// Unlike io.ReadFull, ReadFrom distinguishes the end of the data from a source that fails
		// with io.ErrUnexpectedEOF.
		n, err := buf.ReadFrom(io.LimitReader(x.r, maxChunkBytes))
		if err != nil {
			return err
		}
		binary.BigEndian.PutUint32(buf.Bytes(), uint32(n)) //nolint:gosec // at most maxChunkBytes
		if _, err := w.Write(buf.Bytes()); err != nil || n == 0 {
			return err // An empty chunk ends the section.
		}
	}
}

// readHeader validates a snapshot's magic and version, and decodes its header.
func readHeader(r io.Reader) (h snapshotHeader, err error) {
	var b [len(snapshotMagic) + 1 + 4]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return h, err
	}
	if string(b[:len(snapshotMagic)]) != snapshotMagic {
		return h, errMalformedSnapshot
	}
	if v := b[len(snapshotMagic)]; v != snapshotVersion {
		return h, fmt.Errorf("%w: unknown version %d", errMalformedSnapshot, v)
	}
	size := binary.BigEndian.Uint32(b[len(snapshotMagic)+1:])
	if size > maxHeaderBytes {
		return h, errMalformedSnapshot
	}
	j := make([]byte, size)
	if _, err := io.ReadFull(r, j); err != nil {
		return h, err
	}
	return h, json.Unmarshal(j, &h)
}

// readSections calls fn for each section in order, and discards any data that fn leaves unread.
func readSections(r io.Reader, fn func(Kind, io.Reader) error) error {
	for {
		var k [1]byte
		if _, err := io.ReadFull(r, k[:]); err != nil {
			return noEOF(err)
		}
		if k[0] == 0 {
			return nil
		}
		c := &sectionReader{r: r}
		if err := fn(Kind(k[0]), c); err != nil {
			return err
		}
		if _, err := io.Copy(io.Discard, c); err != nil {
			return err
		}
	}
}

// sectionReader reads the chunks of one section as a stream.
type sectionReader struct {
	r         io.Reader
	remaining uint32
	done      bool
}

// Read implements io.Reader.
func (r *sectionReader) Read(b []byte) (int, error) {
	for r.remaining == 0 {
		if r.done {
			return 0, io.EOF
		}
		var h [4]byte
		if _, err := io.ReadFull(r.r, h[:]); err != nil {
			return 0, noEOF(err)
		}
		r.remaining = binary.BigEndian.Uint32(h[:])
		r.done = r.remaining == 0
		if r.remaining > maxChunkBytes {
			return 0, errMalformedSnapshot
		}
	}
	if uint32(min(len(b), maxChunkBytes)) > r.remaining {
		b = b[:r.remaining]
	}
	n, err := r.r.Read(b)
	r.remaining -= uint32(n) //nolint:gosec // n is at most r.remaining
	if n > 0 {
		err = nil
	}
	return n, noEOF(err)
}

// noEOF converts io.EOF to io.ErrUnexpectedEOF, because a complete snapshot ends with a marker.
func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
