// Package notes implements an append-only key-value file. It is for in-memory state that should
// survive a restart but does not justify a transaction for each change.
//
// The file starts with a magic string and a version, followed by frames. Each frame has a length, a
// checksum, a timestamp and a list of key-value records. The process may be killed at any time, so
// reading stops at the first incomplete frame. When much of the file is outdated, it is compacted
// into a new file that atomically replaces it.
package notes

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"iter"
	"os"
	"path/filepath"
	"time"

	"github.com/pharos-registry/pharos/persistence/atomicfile"
)

const (
	magic   = "pharos notes" // the first bytes of every file
	version = 1              // format version; follows the magic string

	frameHeaderBytes = 8         // frame header: length and checksum
	targetFrameBytes = 256 << 10 // a frame is flushed once it reaches this size
	maxFrameBytes    = 256 << 20 // larger frames are neither written nor read

	minCompactionBytes = 1 << 20 // a file is not compacted until it exceeds twice this size
)

// Errors for files that cannot be read or written.
var (
	// ErrForeign is returned for a file that this package did not write.
	ErrForeign = errors.New("unrecognized file format")
	// ErrVersion is returned for a file with an unsupported format version.
	ErrVersion = errors.New("the file was written by an incompatible Pharos version")

	errNotOpen  = errors.New("the file has not been created yet")
	errTooLarge = errors.New("value is too large to store")
)

// File writes a key-value file. It is not safe for concurrent use.
type File struct {
	path     string
	file     *os.File // nil if the file is not open for appending
	size     int64
	liveSize int64 // size without outdated records, as of the last Rewrite or Resume
}

// New returns a File for path. It does not touch an existing file until Rewrite or Resume is
// called.
func New(path string) *File { return &File{path: path} }

// Size returns the size of the file, in bytes.
func (f *File) Size() int64 { return f.size }

// Rewrite replaces the file's content with the given records. The old file remains until the new
// one is complete, and the iterator may call Append meanwhile, which writes to the old file.
func (f *File) Rewrite(records iter.Seq2[string, []byte]) error {
	tempPath := f.path + ".new"
	file, err := os.OpenFile(tempPath, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600) //nolint:gosec // the path comes from the settings
	if err != nil {
		return err
	}
	head := append([]byte(magic), version)
	var size int64
	if _, err = file.Write(head); err == nil {
		size, err = writeFrames(file, records)
	}
	// Windows cannot rename an open file.
	if err = errors.Join(err, file.Sync(), file.Close()); err == nil {
		err = f.Close()
	}
	if err == nil {
		err = os.Rename(tempPath, f.path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(tempPath))
	}
	if file, err = os.OpenFile(f.path, os.O_APPEND|os.O_WRONLY, 0); err != nil {
		return err
	}
	f.file, f.size = file, int64(len(head))+size
	f.liveSize = f.size
	_ = atomicfile.SyncDir(filepath.Dir(f.path))
	return nil
}

// Resume opens the file that r has read for appending after its last complete frame. This avoids a
// Rewrite at startup.
func (f *File) Resume(r *Reader) error {
	_ = os.Remove(f.path + ".new") // left by a process that was killed during Rewrite
	if err := errors.Join(f.Close(), os.Truncate(f.path, r.size)); err != nil {
		return err
	}
	file, err := os.OpenFile(f.path, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	f.file, f.size, f.liveSize = file, r.size, r.liveSize
	return nil
}

// Append appends records, where a nil value deletes its key. If it fails or reports that the file
// is mostly outdated, call Rewrite next.
func (f *File) Append(records iter.Seq2[string, []byte]) (outdated bool, err error) {
	if f.file == nil {
		return false, errNotOpen
	}
	size, err := writeFrames(f.file, records)
	if err != nil { // frames after an incomplete one would not be read
		return false, errors.Join(err, f.Close())
	}
	f.size += size
	return f.size > 2*max(f.liveSize, minCompactionBytes), nil
}

// Close syncs and closes the file.
func (f *File) Close() error {
	if f.file == nil {
		return nil
	}
	file := f.file
	f.file = nil
	return errors.Join(file.Sync(), file.Close())
}

// writeFrames writes the records as frames. It always writes at least one frame, because the
// timestamp shows when the data was last current.
func writeFrames(w io.Writer, records iter.Seq2[string, []byte]) (size int64, err error) {
	b := appendTimestamp(make([]byte, frameHeaderBytes, 4<<10))
	flush := func() error {
		if len(b) > maxFrameBytes {
			return errTooLarge
		}
		binary.LittleEndian.PutUint32(b, uint32(len(b)-frameHeaderBytes)) //nolint:gosec // the length is at most maxFrameBytes
		binary.LittleEndian.PutUint32(b[4:], checksum(b[frameHeaderBytes:]))
		n, err := w.Write(b)
		size += int64(n)
		b = appendTimestamp(b[:frameHeaderBytes])
		return err
	}
	for key, value := range records {
		b = binary.AppendUvarint(b, uint64(len(key)))
		b = append(b, key...)
		if value == nil {
			b = append(b, 0)
		} else {
			b = append(binary.AppendUvarint(b, uint64(len(value))+1), value...)
		}
		if len(b) >= targetFrameBytes {
			if err := flush(); err != nil {
				return size, err
			}
		}
	}
	return size, flush()
}

// appendTimestamp appends the current time in Unix milliseconds.
func appendTimestamp(b []byte) []byte {
	return binary.LittleEndian.AppendUint64(b, uint64(time.Now().UnixMilli()))
}

func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }
