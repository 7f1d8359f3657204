package notes

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/maphash"
	"io"
	"os"
	"slices"
	"time"
)

// Notes holds the entire content of a key-value file.
type Notes struct {
	All  map[string][]byte // the latest value of each key
	At   time.Time         // time of the last write
	Torn bool              // the file ends with an incomplete or corrupt frame, as after a crash
}

// Read reads the file at path.
func Read(path string) (Notes, error) {
	r, err := Open(path)
	if err != nil {
		return Notes{}, err
	}
	n := Notes{All: map[string][]byte{}, At: r.At, Torn: r.Torn}
	return n, r.Each(func(key, value []byte) { n.All[string(key)] = bytes.Clone(value) })
}

// Reader reads a file that is too large to be held in memory. It keeps no file open.
type Reader struct {
	At   time.Time // time of the last write
	Torn bool      // the file ends with an incomplete or corrupt frame, as after a crash

	path     string
	size     int64  // offset of the end of the last complete frame
	liveSize int64  // approximate size of the records that are not outdated
	isLive   []bool // for each record, whether it is its key's latest and not a deletion
}

// Open checks the file at path, and finds the last value of each key.
func Open(path string) (*Reader, error) {
	r := &Reader{path: path}
	// Keys are tracked by a 64-bit hash to avoid allocations. With a million keys, about one file
	// in 30 million has a collision.
	seed := maphash.MakeSeed()
	var hashes []uint64
	var sizes []uint32 // 0 for a deletion
	var err error
	r.size, err = scanFrames(path, func(frame []byte) bool {
		before := len(hashes)
		if !eachRecord(frame, func(key, value []byte, size int) {
			if value == nil {
				size = 0
			}
			hashes = append(hashes, maphash.Bytes(seed, key))
			sizes = append(sizes, uint32(size))
		}) {
			hashes = hashes[:before]
			return false
		}
		r.At = time.UnixMilli(int64(binary.LittleEndian.Uint64(frame))) //nolint:gosec // written from an int64
		return true
	})
	r.Torn = errors.Is(err, errTorn)
	if err != nil && !r.Torn {
		return nil, err
	}
	r.isLive = make([]bool, len(hashes))
	later := make(map[uint64]struct{}, len(hashes))
	for i, h := range slices.Backward(hashes) {
		known := len(later)
		later[h] = struct{}{}
		if len(later) > known { // no later record has this key
			r.isLive[i] = sizes[i] > 0
			r.liveSize += int64(sizes[i])
		}
	}
	return r, nil
}

// Each calls fn with each key and its latest value, in write order. fn must not retain either
// slice. Each is safe for concurrent use.
func (r *Reader) Each(fn func(key, value []byte)) error {
	i := 0
	_, err := scanFrames(r.path, func(frame []byte) bool {
		return i < len(r.isLive) && eachRecord(frame, func(key, value []byte, _ int) {
			i++
			if i <= len(r.isLive) && r.isLive[i-1] {
				fn(key, value)
			}
		})
	})
	if i >= len(r.isLive) {
		return nil
	}
	return errors.Join(errFileChanged, err)
}

var (
	errTorn        = errors.New("incomplete or corrupt frame")
	errFileChanged = errors.New("the file changed while it was being read")
)

// scanFrames calls accept with each frame, reusing one buffer, and returns the offset after the
// last accepted frame. It returns errTorn if more data follows that offset.
func scanFrames(path string, accept func(frame []byte) bool) (size int64, err error) {
	file, err := os.Open(path) //nolint:gosec // the path comes from the settings
	if err != nil {
		return 0, err
	}
	defer func() { _ = file.Close() }() // opened read-only
	info, err := file.Stat()
	if err != nil {
		return 0, err
	}
	b := make([]byte, len(magic)+1)
	if _, err := io.ReadFull(file, b); err != nil || string(b[:len(magic)]) != magic {
		return 0, ErrForeign
	}
	if b[len(magic)] != version {
		return 0, ErrVersion
	}
	for size = int64(len(b)); size < info.Size(); size += frameHeaderBytes + int64(len(b)) {
		var ok bool
		if b, ok = readFrame(file, b, info.Size()-size); !ok || !accept(b) {
			return size, errTorn
		}
	}
	return size, nil
}

// readFrame reads the payload of the next frame into b. remaining is the number of unread bytes in
// the file.
func readFrame(r io.Reader, b []byte, remaining int64) (frame []byte, ok bool) {
	var head [frameHeaderBytes]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, false
	}
	size := int64(binary.LittleEndian.Uint32(head[:]))
	if size < 8 || size > min(maxFrameBytes, remaining) {
		return nil, false
	}
	b = slices.Grow(b[:0], int(size))[:size]
	_, err := io.ReadFull(r, b)
	return b, err == nil && checksum(b) == binary.LittleEndian.Uint32(head[4:])
}

// eachRecord calls fn with each record in a frame and its encoded size. The value of a deletion is
// nil. It returns false if the frame is malformed.
//
// A frame is an 8-byte timestamp followed by records. A record is a length-prefixed key, followed by either a zero
// byte for a deletion, or a value whose prefix is its length plus 1.
func eachRecord(frame []byte, fn func(key, value []byte, size int)) bool {
	for b := frame[8:]; len(b) > 0; {
		var value []byte
		key, rest, ok := cutLengthPrefixed(b, 0)
		if len(rest) > 0 && rest[0] == 0 {
			rest = rest[1:]
		} else if ok {
			value, rest, ok = cutLengthPrefixed(rest, 1)
		}
		if !ok {
			return false
		}
		fn(key, value, len(b)-len(rest))
		b = rest
	}
	return true
}

// cutLengthPrefixed splits a field off b. The field's uvarint prefix holds its length plus bias.
func cutLengthPrefixed(b []byte, bias uint64) (head, rest []byte, ok bool) {
	n, size := binary.Uvarint(b)
	if size <= 0 || n < bias || n-bias > uint64(len(b)-size) { //nolint:gosec // size is at most the length
		return nil, nil, false
	}
	b, n = b[size:], n-bias
	return b[:n:n], b[n:], true
}
