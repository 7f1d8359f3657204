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
	b := boltFile{file: f, visited: map[uint64]bool{}}
	size := uint64(info.Size()) //nolint:gosec // never negative
	valid := b.readMeta(size) && b.pageCount <= size/b.pageSize && b.isValidTree(b.root, nil, nil)
	if valid || b.readErr != nil {
		return b.readErr
	}
	return damaged(path, "it is empty, truncated or malformed")
}

// read returns size bytes at offset. It records a failure in b.readErr.
func (b *boltFile) read(offset, size uint64) []byte {
	buf := make([]byte, size)
	if _, err := b.file.ReadAt(buf, int64(offset)); err != nil { //nolint:gosec // within the file
		b.readErr = err
	}
	return buf
}

// readMeta adopts the newer of the two meta pages, ignoring one that a crash has left incomplete.
func (b *boltFile) readMeta(fileSize uint64) (found bool) {
	var newest uint64 // the highest transaction ID so far
	// The meta pages are pages 0 and 1. The page size is not known yet, so try offset 0 and then every
	// possible page size, which is a power of two from 1 KiB up.
	for offset := uint64(0); offset <= boltMaxPageSize && offset+boltHeaderSize+boltMetaSize <= fileSize; offset = max(2*offset, 1<<10) {
		page := b.read(offset, boltHeaderSize+boltMetaSize)
		// The fields by offset: 0 magic, 8 page size, 16 root page, 40 page count, 48 transaction ID,
		// and 56 the checksum of the preceding bytes.
		m := page[boltHeaderSize:]
		h := fnv.New64a()
		_, _ = h.Write(m[:56]) // never fails
		pageSize, tx := boltUint32(m[8:]), binary.NativeEndian.Uint64(m[48:])
		intact := boltUint32(m) == boltMagic && h.Sum64() == binary.NativeEndian.Uint64(m[56:])
		isFirstOrSecondPage := offset == 0 || offset == pageSize
		if !intact || pageSize < 1<<10 || !isFirstOrSecondPage || tx < newest {
			continue
		}
		found, newest = true, tx
		b.pageSize = pageSize
		b.root = binary.NativeEndian.Uint64(m[16:])
		b.pageCount = binary.NativeEndian.Uint64(m[40:])
	}
	return found
}

// isValidTree checks the tree at a page, whose keys must be in [low, high). A nil bound is open.
func (b *boltFile) isValidTree(id uint64, low, high []byte) bool {
	if id < 2 || id >= b.pageCount { // pages 0 and 1 are the meta pages
		return false
	}
	page := b.read(id*b.pageSize, b.pageSize)
	overflow := boltUint32(page[12:]) // the number of following pages that continue this page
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

// isValidPage checks a branch or leaf page and everything under it. Its keys must be in [low, high).
// The page header is followed by count elements of the same size. An element holds these fields, where
// start is the offset of its key from the element:
//
//	branch: start, key size (4 bytes each), child page (8 bytes)
//	leaf:   flags, start, key size, value size (4 bytes each)
func (b *boltFile) isValidPage(page, low, high []byte) bool {
	kind, count := binary.NativeEndian.Uint16(page[8:]), int(binary.NativeEndian.Uint16(page[10:]))
	validKind := kind == boltLeafPage || (kind == boltBranchPage && count > 0) // only a leaf may be empty
	if !validKind || (count+1)*boltHeaderSize > len(page) {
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
		if !isKeyInRange(key, low, high) {
			return false
		}
		if kind == boltBranchPage && !b.isValidTree(binary.NativeEndian.Uint64(element[8:]), key, high) {
			return false
		}
		isBucket := kind == boltLeafPage && boltUint32(element)&boltBucketFlag != 0
		if isBucket && !b.isValidBucket(value) {
			return false
		}
		high = key
	}
	return true
}

// isKeyInRange reports whether low <= key < high. A nil high means that there is no upper bound.
func isKeyInRange(key, low, high []byte) bool {
	return bytes.Compare(key, low) >= 0 && (high == nil || bytes.Compare(key, high) < 0)
}

// isValidBucket checks a bucket. Its header starts with the ID of its root page, or with 0 if that page
// is stored inline, after the header.
func (b *boltFile) isValidBucket(value []byte) bool {
	if len(value) < boltHeaderSize {
		return false
	}
	if root := binary.NativeEndian.Uint64(value); root != 0 {
		return b.isValidTree(root, nil, nil)
	}
	return len(value) >= 2*boltHeaderSize && b.isValidPage(value[boltHeaderSize:], nil, nil) // an inline bucket
}
