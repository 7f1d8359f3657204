// Package deflate compresses a text once for all the gzip messages that contain it.
package deflate

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"
	"slices"
	"sync"

	"github.com/klauspost/compress/flate"
)

// Text is a compressed text that many messages share. Its DEFLATE blocks (RFC 1951) refer to no
// other data and end at a byte boundary, so each message can put its own blocks around them.
type Text struct {
	text, blocks []byte
	checksum     uint32
	shift        uint32 // advances a CRC over the length of text
}

// compressors are pooled because each needs about a megabyte.
var compressors = sync.Pool{New: func() any { //nolint:gochecknoglobals // a buffer pool
	w, _ := flate.NewWriter(nil, flate.DefaultCompression) // the level is valid
	return w
}}

// Compress compresses a nonempty text, which must not be modified afterward.
func Compress(text []byte) *Text {
	var out bytes.Buffer
	w, _ := compressors.Get().(*flate.Writer)
	defer compressors.Put(w)
	w.Reset(&out)
	_, _ = w.Write(text) // writes to a bytes.Buffer cannot fail
	_ = w.Flush()
	return &Text{text, bytes.Clone(out.Bytes()), crc32.ChecksumIEEE(text), shiftFactor(len(text))}
}

// Gzip returns the concatenation of parts as a single gzip member (RFC 1952), because SDKs may not read
// a second one. Only the part that is the slice passed to Compress is compressed. The member is returned
// as consecutive pieces, so that the shared blocks are not copied.
func (d *Text) Gzip(parts [][]byte) [][]byte {
	const (
		header      = "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff"
		finalBlock  = "\x01\x00\x00\xff\xff" // stored and empty
		typicalRest = 448                    // bytes around the shared text
	)
	out := make([][]byte, 0, 3)
	b := append(make([]byte, 0, typicalRest), header...) // the piece that is being built
	var checksum, size uint32
	for _, part := range parts {
		size += uint32(len(part)) //nolint:gosec // gzip stores the size modulo 4 GiB
		if len(part) == len(d.text) && &part[0] == &d.text[0] {
			out = append(out, b, d.blocks)
			b = b[len(b):] // the next piece uses the rest of the buffer
			checksum = multiply(checksum, d.shift) ^ d.checksum
			continue
		}
		checksum = crc32.Update(checksum, crc32.IEEETable, part)
		for stored := range slices.Chunk(part, math.MaxUint16) {
			n := uint16(len(stored)) //nolint:gosec // limited by Chunk
			// An uncompressed block: a header byte of 0, the length, its complement, and the data.
			b = binary.LittleEndian.AppendUint16(binary.LittleEndian.AppendUint16(append(b, 0), n), ^n)
			b = append(b, stored...)
		}
	}
	b = append(b, finalBlock...)
	b = binary.LittleEndian.AppendUint32(b, checksum)
	b = binary.LittleEndian.AppendUint32(b, size)
	return append(out, b)
}

// A CRC is a polynomial over GF(2) whose highest bit is the constant term. For text a followed by text b:
// crc(ab) = crc(a) * x^(8*len(b)) + crc(b).

// shiftFactor returns x to the power of 8*size.
func shiftFactor(size int) uint32 {
	const one = uint32(1 << 31)
	factor := one
	// Exponentiation by squaring, starting with x^8.
	for square := one >> 8; size > 0; size, square = size>>1, multiply(square, square) {
		if size&1 != 0 {
			factor = multiply(factor, square)
		}
	}
	return factor
}

// multiply returns a times b, modulo the CRC-32 polynomial.
func multiply(a, b uint32) (product uint32) {
	for ; a != 0; a <<= 1 {
		product ^= b * (a >> 31)    // add b if a has this term
		b = b>>1 ^ crc32.IEEE*(b&1) // multiply b by x, and reduce it
	}
	return product
}
