package textutil

import (
	"errors"
	"fmt"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// The causes of a DecodeError. Each message follows a subject, such as "the file".
var (
	ErrNotUTF8 = errors.New("is not UTF-8; save it as UTF-8")
	ErrNUL     = errors.New("is UTF-16 without a byte order mark or is binary, because it contains a NUL byte; save it as UTF-8")
	ErrDamaged = errors.New("starts with a UTF-16 byte order mark but is truncated or damaged; restore it, and save it as UTF-8")
)

// DecodeError reports the first line of a file that cannot be decoded.
type DecodeError struct {
	Line  int
	Cause error
}

func (e *DecodeError) Error() string { return fmt.Sprintf("line %d: the file %v", e.Line, e.Cause) }

func (e *DecodeError) Unwrap() error { return e.Cause }

// Decode converts a file to a string without a byte order mark. It accepts UTF-8, and UTF-16 with a
// byte order mark. Line endings are preserved.
//
// Its error is a *DecodeError. With ErrNotUTF8 and ErrNUL, it also returns the text with the invalid
// bytes, for formats that allow them in some places, such as comments.
func Decode(file []byte) (string, error) {
	b, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), file)
	text := string(b)
	// The library writes U+FFFD for invalid UTF-16. Both UTF-16 marks start with 0xFE or 0xFF.
	if at := strings.Index(text, "\ufffd"); err != nil || (at >= 0 && file[0] >= 0xfe) {
		return "", &DecodeError{LineAt(text, at), ErrDamaged}
	}
	if at := strings.IndexByte(text, 0); at >= 0 {
		return text, &DecodeError{LineAt(text, at), ErrNUL}
	}
	if _, at, err := transform.Bytes(encoding.UTF8Validator, b); err != nil {
		return text, &DecodeError{LineAt(text, at), ErrNotUTF8}
	}
	return text, nil
}
