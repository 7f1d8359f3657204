package service

import (
	"bytes"
	"fmt"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// DecodeText returns a text file as UTF-8 with \n for line ends. It accepts UTF-8, and UTF-16
// with a byte order mark. Its error names the line of the first byte that is neither.
func DecodeText(file []byte) (string, error) {
	b, _, err := transform.Bytes(unicode.BOMOverride(encoding.Nop.NewDecoder()), file)
	if err != nil {
		return "", fmt.Errorf("line 1: %w", err)
	}
	text := strings.ReplaceAll(string(bytes.ReplaceAll(b, []byte("\r\n"), []byte("\n"))), "\r", "\n")
	if at := strings.IndexAny(text, "\x00\ufffd"); at >= 0 { // U+FFFD also matches invalid bytes
		return "", fmt.Errorf("line %d: this is not UTF-8; save the file as UTF-8", 1+strings.Count(text[:at], "\n"))
	}
	return text, nil
}
