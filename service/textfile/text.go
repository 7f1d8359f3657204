package textfile

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"unicode/utf16"
	"unicode/utf8"
)

// Byte order marks.
const (
	bomUTF8    = "\xef\xbb\xbf"
	bomUTF16LE = "\xff\xfe"
	bomUTF16BE = "\xfe\xff"
)

// Read reads a file of at most limit bytes and decodes it as UTF-8, or as UTF-16 if it has that
// byte order mark. It returns when ctx is canceled, even if path is a pipe.
func Read(ctx context.Context, path string, limit int64) (string, error) {
	type result struct {
		b   []byte
		err error
	}
	done := make(chan result, 1)
	go func() { // opening a pipe cannot be interrupted
		f, err := os.Open(path) //nolint:gosec // the user chooses the file
		if err != nil {
			done <- result{nil, err}
			return
		}
		stop := context.AfterFunc(ctx, func() { _ = f.Close() })
		b, err := io.ReadAll(io.LimitReader(f, limit+1))
		if stop() {
			_ = f.Close() // the file was only read
		}
		done <- result{b, err}
	}()
	var r result
	select {
	case r = <-done:
	case <-ctx.Done():
	}
	switch {
	case ctx.Err() != nil:
		return "", context.Cause(ctx)
	case r.err != nil:
		return "", r.err
	case int64(len(r.b)) > limit:
		return "", Fault{File: path, Cause: fmt.Sprintf("the file is larger than %d bytes", limit)}
	}
	return Text(path, r.b)
}

// Text decodes a file as UTF-8, or as UTF-16 if it has that byte order mark. Line endings are
// preserved. Any other encoding is a Fault, because a wrong guess would store corrupted characters
// permanently.
func Text(name string, b []byte) (string, error) {
	switch {
	case bytes.HasPrefix(b, []byte(bomUTF16LE)):
		return fromUTF16(name, b[2:], binary.LittleEndian)
	case bytes.HasPrefix(b, []byte(bomUTF16BE)):
		return fromUTF16(name, b[2:], binary.BigEndian)
	}
	b = bytes.TrimPrefix(b, []byte(bomUTF8))
	problem := NotUTF8(b)
	if problem == "" {
		return string(b), nil
	}
	at := 0
	for at < len(b) {
		r, size := utf8.DecodeRune(b[at:])
		if r == 0 || (r == utf8.RuneError && size == 1) { // NUL suggests UTF-16 without a byte order mark
			break
		}
		at += size
	}
	return "", Fault{name, lineAt(string(b), at), "the file " + problem}
}

func fromUTF16(name string, b []byte, order binary.ByteOrder) (string, error) {
	out := make([]byte, 0, len(b))
	for len(b) >= 2 {
		r, size := rune(order.Uint16(b)), 2
		if utf16.IsSurrogate(r) {
			if len(b) < 4 {
				break
			}
			r, size = utf16.DecodeRune(r, rune(order.Uint16(b[2:]))), 4
			if r == utf8.RuneError {
				break
			}
		}
		out, b = utf8.AppendRune(out, r), b[size:]
	}
	if len(b) > 0 {
		return "", Fault{name, lineAt(string(out), len(out)), "the file starts with a UTF-16 byte order mark but is not valid UTF-16; save it as UTF-8"}
	}
	return string(out), nil
}

// NotUTF8 describes the probable encoding of b and how to fix it, as a sentence without a subject,
// such as "is UTF-16; save it as UTF-8". It returns "" for UTF-8.
func NotUTF8(b []byte) string {
	switch {
	case bytes.HasPrefix(b, []byte(bomUTF16LE)), bytes.HasPrefix(b, []byte(bomUTF16BE)):
		return "is UTF-16; save it as UTF-8"
	case looksLikeUTF16(b):
		return "is UTF-16 without a byte order mark; save it as UTF-8"
	case utf8.Valid(b):
		return ""
	case looksLikeGBK(b):
		return "is not UTF-8 (it appears to be GBK or a similar encoding); save it as UTF-8"
	default:
		return "is not UTF-8 (it may use a legacy encoding such as Windows-1252); save it as UTF-8"
	}
}

// looksLikeUTF16 reports whether nearly every second byte is zero, as in Latin text encoded in
// UTF-16.
func looksLikeUTF16(b []byte) bool {
	if len(b) < 4 || len(b)%2 != 0 || bytes.IndexByte(b, 0) < 0 {
		return false
	}
	var zeros [2]int
	for i, c := range b {
		if c == 0 {
			zeros[i%2]++
		}
	}
	half := len(b) / 2
	return max(zeros[0], zeros[1]) > half*9/10 && min(zeros[0], zeros[1]) <= half/10
}

// looksLikeGBK reports whether all non-ASCII bytes form GBK pairs, and most pairs are in the common
// range.
func looksLikeGBK(b []byte) bool {
	pairs, common := 0, 0
	for i := 0; i < len(b); i++ {
		if b[i] < 0x80 {
			continue
		}
		if i+1 == len(b) || b[i] == 0x80 || b[i] == 0xff || b[i+1] < 0x40 || b[i+1] == 0x7f || b[i+1] == 0xff {
			return false
		}
		pairs++
		if b[i] >= 0xa1 && b[i+1] >= 0xa1 {
			common++
		}
		i++
	}
	return common*2 > pairs
}
