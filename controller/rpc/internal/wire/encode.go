package wire

import (
	"encoding/json"
	"net/http"
	"slices"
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

// typicalEnvelopeSize is a buffer size, in bytes, that fits most payloads without their large parts.
const typicalEnvelopeSize = 448

// EncodePush encodes a push payload. seq becomes the requestId that the acknowledgment echoes. Large
// parts are not copied.
func EncodePush(kind, self string, seq int64, parts [][]byte) [][]byte {
	head := strconv.AppendInt(append(make([]byte, 0, 64), `{"headers":{},"requestId":"`...), seq, 10)
	return encodePayload(&message.Payload{Type: kind, ClientIP: self}, append(head, '"'), parts, "}")
}

// EncodeResponse encodes a response payload: the common result fields, followed by parts. Large parts
// are not copied.
func EncodeResponse(kind string, result, code int, msg string, parts [][]byte) [][]byte {
	head := append(make([]byte, 0, 64), `{"resultCode":`...)
	head = strconv.AppendInt(head, int64(result), 10)
	head = strconv.AppendInt(append(head, `,"errorCode":`...), int64(code), 10)
	if msg != "" {
		head = AppendString(append(head, `,"message":`...), msg)
	}
	tail := `,"success":false}`
	if result == http.StatusOK {
		tail = `,"success":true}`
	}
	return encodePayload(&message.Payload{Type: kind}, head, parts, tail)
}

func encodePayload(p *message.Payload, head []byte, parts [][]byte, tail string) [][]byte {
	size := len(head) + len(tail)
	for _, piece := range parts {
		size += len(piece)
	}
	const maxCopied = 256 // bytes; parts up to this size are cheaper to copy
	var out [][]byte
	b := p.AppendHead(make([]byte, 0, min(size+len(p.Type)+len(p.ClientIP)+16, typicalEnvelopeSize)), size)
	b = append(b, head...)
	for _, piece := range parts {
		if len(piece) <= maxCopied {
			b = append(b, piece...)
			continue
		}
		out = append(slices.Grow(out, 3), b, piece)
		b = b[len(b):]
	}
	return append(out, append(b, tail...))
}
