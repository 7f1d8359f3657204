package wire

import (
	"encoding/json"
	"strconv"

	"github.com/pharos-registry/pharos/controller/rpc/message"
)

// AppendString appends s to b as a JSON string. A string of printable ASCII that needs no escaping
// is copied directly.
func AppendString(b []byte, s string) []byte {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c >= 0x7F || c == '"' || c == '\\' {
			q, err := json.Marshal(s)
			if err != nil { // unreachable: every string can be encoded
				return append(b, `""`...)
			}
			return append(b, q...)
		}
	}
	return append(append(append(b, '"'), s...), '"')
}

// EncodePush encodes a push payload. seq becomes the requestId that the acknowledgment echoes.
func EncodePush(kind, self string, seq int64, fields []byte) []byte {
	body := make([]byte, 0, len(fields)+64)
	body = append(body, `{"headers":{},"requestId":"`...)
	body = strconv.AppendInt(body, seq, 10)
	body = append(body, '"')
	body = append(append(body, fields...), '}')
	p := message.Payload{Type: kind, ClientIP: self, Body: body}
	return p.Append(make([]byte, 0, len(body)+128))
}
