package cluster

import (
	"bytes"
	"errors"

	"golang.org/x/text/encoding/unicode"
)

// errUTF16 is returned for a file that appears to be UTF-16 without a byte-order mark.
var errUTF16 = errors.New("the file is encoded in UTF-16 without a byte-order mark; save it as UTF-8")

// Text converts the content of a hand-edited file to UTF-8 without a byte-order mark. It accepts
// UTF-16 with a byte-order mark, which Windows tools often write.
func Text(raw []byte) ([]byte, error) {
	switch {
	case bytes.HasPrefix(raw, []byte("\xef\xbb\xbf")):
		return raw[3:], nil
	case bytes.HasPrefix(raw, []byte("\xff\xfe")), bytes.HasPrefix(raw, []byte("\xfe\xff")):
		return unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM).NewDecoder().Bytes(raw)
	case bytes.IndexByte(raw, 0) >= 0:
		return nil, errUTF16
	default:
		return raw, nil
	}
}
