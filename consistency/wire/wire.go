// Package wire reads and writes the fields of binary messages and records. A number is an unsigned
// varint, and a field is a string of bytes with its length as a prefix.
package wire

import "encoding/binary"

// AppendField appends field with its length.
func AppendField[T string | []byte](b []byte, field T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

// Reader decodes a message. After the first error, Failed returns true, and all reads return zero values.
// Strings are copied, but byte slices alias the message.
type Reader struct {
	rest   []byte
	failed bool
}

// NewReader returns a Reader of b.
func NewReader(b []byte) Reader { return Reader{rest: b} }

// Fail marks the message as malformed.
func (r *Reader) Fail() { r.failed, r.rest = true, nil }

// Failed reports whether the message is malformed.
func (r *Reader) Failed() bool { return r.failed }

// More reports whether unread bytes remain. It returns false after an error.
func (r *Reader) More() bool { return len(r.rest) > 0 }

// Rest returns the unread bytes, without reading them.
func (r *Reader) Rest() []byte { return r.rest }

// Uvarint reads a number.
func (r *Reader) Uvarint() uint64 {
	n, size := binary.Uvarint(r.rest)
	if size <= 0 {
		r.Fail()
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

// Bytes reads n bytes. It returns nil if fewer remain.
func (r *Reader) Bytes(n uint64) []byte {
	if n > uint64(len(r.rest)) {
		r.Fail()
		return nil
	}
	out := r.rest[:n:n]
	r.rest = r.rest[n:]
	return out
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if b := r.Bytes(1); b != nil {
		return b[0]
	}
	return 0
}

// Field reads the output of [AppendField].
func (r *Reader) Field() []byte { return r.Bytes(r.Uvarint()) }

// Text reads the output of [AppendField] as a string.
func (r *Reader) Text() string { return string(r.Field()) }
