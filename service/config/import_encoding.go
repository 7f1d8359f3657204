package config

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/persistence/textutil"
)

const utf8BOM = "\xef\xbb\xbf"

// decodeText decodes a file to a string. Its error message is worded to follow the file name.
func decodeText(b []byte) (string, error) {
	text, err := textutil.Decode(b)
	if errors.Is(err, textutil.ErrNUL) && checkEncoding(text) == nil {
		return text, nil
	}
	if e, ok := errors.AsType[*textutil.DecodeError](err); ok {
		return "", fmt.Errorf("%w (see line %d)", e.Cause, e.Line)
	}
	return text, err
}

// checkEncoding returns an error if s is not UTF-8 text. The message is worded to follow a subject.
// As in Nacos, content can contain NUL, but not in nearly every second byte, as ASCII in UTF-16 does.
func checkEncoding(s string) error {
	if !utf8.ValidString(s) {
		return textutil.ErrNotUTF8
	}
	if n := strings.Count(s, "\x00"); n > 1 && n*20 > len(s)*9 {
		return textutil.ErrNUL
	}
	return nil
}
