package config

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/service/textfile"
)

const utf8BOM = "\xef\xbb\xbf"

// decodeText decodes a file to a string. Its error message is worded to follow the file name.
func decodeText(b []byte) (string, error) {
	text, err := textfile.Text("", b)
	if f, ok := errors.AsType[textfile.Fault](err); ok {
		return "", fmt.Errorf("%s (see line %d)", strings.TrimPrefix(f.Cause, "the file "), f.Line)
	}
	return text, err
}

// encodingProblem describes why s is not UTF-8 text, including its probable encoding. It returns ""
// for valid text.
func encodingProblem(s string) string {
	if utf8.ValidString(s) && !strings.Contains(s, "\x00") { // the common case avoids copying s
		return ""
	}
	return textfile.NotUTF8([]byte(s))
}
