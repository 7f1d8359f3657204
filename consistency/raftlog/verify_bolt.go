package raftlog

import (
	"bytes"
	"encoding/binary"
	"hash/fnv"
	"os"
)

// bbolt trusts its file. When it opens one with a malformed page, it panics on a goroutine of its own,
// where nothing can recover. The pages are therefore checked first. The format is bbolt's version 2.
const (
	boltMagic       = 0xED0CDAED
	boltHeaderSize  = 16 // of a page, an element and a bucket
	boltMetaSize    = 64
	boltBranchPage  = 1
	boltLeafPage    = 2
	boltBucketFlag  = 1
	boltMaxPageSize = 64 << 10
)

type boltFile struct {
	file                      *os.File
	pageSize, pageCount, root uint64
	visited                   map[uint64]bool
	readErr                   error
}

func boltUint32(b []byte) uint64 { return uint64(binary.NativeEndian.Uint32(b)) }

// verifyBoltPages checks that the pages of a bbolt file form sorted trees within the file.
func verifyBoltPages(path string) error {
	f, err := os.Open(path) //nolint:gosec // the path is inside the log directory
	if err != nil {
		return missingAsDamage(path, err)
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	b, size := boltFile{file: f, visited: map[uint64]bool{}}, uint64(info.Size()) //nolint:gosec // never negative
	valid := b.readMeta(size) && b.pageCount <= size/b.pageSize && b.isValidTree(b.root, nil, nil)
	if valid || b.readErr != nil {
		return b.readErr
	}
	return damaged(path, "it is empty, truncated or malformed")
}

func (b *boltFile) read(offset, size uint64) []byte {
	buf := make([]byte, size)
	if _, err := b.file.ReadAt(buf, int64(offset)); err != nil { //nolint:gosec // within the file
		b.readErr = err
	}
	return buf
}

// readMeta adopts the newer of the two meta pages, ignoring one that a crash has left incomplete.
func (b *boltFile) readMeta(fileSize uint64) (found bool) {
	var newest uint64
	for offset := uint64(0); offset <= boltMaxPageSize && offset+boltHeaderSize+boltMetaSize <= fileSize; offset = max(2*offset, 1<<10) {
		page := b.read(offset, boltHeaderSize+boltMetaSize)
		m, h := page[boltHeaderSize:], fnv.New64a()
		_, _ = h.Write(m[:56]) // never fails
		pageSize, tx := boltUint32(m[8:]), binary.NativeEndian.Uint64(m[48:])
		if boltUint32(m) != boltMagic || h.Sum64() != binary.NativeEndian.Uint64(m[56:]) || pageSize < 1<<10 || (offset != 0 && offset != pageSize) || tx < newest {
			continue
		}
		found, newest = true, tx
		b.pageSize, b.root, b.pageCount = pageSize, binary.NativeEndian.Uint64(m[16:]), binary.NativeEndian.Uint64(m[40:])
	}
	return found
}

// isValidTree checks the tree at a page, whose keys must be in [low, high). A nil bound is open.
func (b *boltFile) isValidTree(id uint64, low, high []byte) bool {
	if id < 2 || id >= b.pageCount {
		return false
	}
	page := b.read(id*b.pageSize, b.pageSize)
	overflow := boltUint32(page[12:])
	if binary.NativeEndian.Uint64(page) != id || id+overflow >= b.pageCount {
		return false
	}
	for i := id; i <= id+overflow; i++ {
		if b.visited[i] {
			return false
		}
		b.visited[i] = true
	}
	if overflow > 0 {
		page = b.read(id*b.pageSize, (overflow+1)*b.pageSize)
	}
	return b.isValidPage(page, low, high)
}

func (b *boltFile) isValidPage(page, low, high []byte) bool {
	kind, count := binary.NativeEndian.Uint16(page[8:]), int(binary.NativeEndian.Uint16(page[10:]))
	if (kind != boltLeafPage && (kind != boltBranchPage || count == 0)) || (count+1)*boltHeaderSize > len(page) {
		return false
	}
	for i := count; i > 0; i-- { // each key is the upper bound of its predecessor
		element := page[i*boltHeaderSize:]
		start, keySize, valueSize := boltUint32(element), boltUint32(element[4:]), uint64(0)
		if kind == boltLeafPage {
			start, keySize, valueSize = boltUint32(element[4:]), boltUint32(element[8:]), boltUint32(element[12:])
		}
		if keySize == 0 || start+keySize+valueSize > uint64(len(element)) {
			return false
		}
		key, value := element[start:start+keySize], element[start+keySize:start+keySize+valueSize]
		switch {
		case bytes.Compare(key, low) < 0, high != nil && bytes.Compare(key, high) >= 0,
			kind == boltBranchPage && !b.isValidTree(binary.NativeEndian.Uint64(element[8:]), key, high),
			kind == boltLeafPage && boltUint32(element)&boltBucketFlag != 0 && !b.isValidBucket(value):
			return false
		}
		high = key
	}
	return true
}

func (b *boltFile) isValidBucket(value []byte) bool {
	if len(value) < boltHeaderSize {
		return false
	}
	if root := binary.NativeEndian.Uint64(value); root != 0 {
		return b.isValidTree(root, nil, nil)
	}
	return len(value) >= 2*boltHeaderSize && b.isValidPage(value[boltHeaderSize:], nil, nil) // an inline bucket
}
