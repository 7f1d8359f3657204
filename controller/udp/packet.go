package udp

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"strconv"
	"sync"

	"github.com/pharos-registry/pharos/service/naming/push"
)

const (
	// minCompressSize is the size in bytes from which a datagram is gzipped.
	minCompressSize = 1024
	// maxDatagramSize is the largest UDP payload over IPv4. It fits the 64 KiB buffer of the SDKs.
	maxDatagramSize = 65_507
	// maxAckSize limits an acknowledgment. Real ones are about 70 bytes.
	maxAckSize = 1024
)

// encoder encodes push datagrams. It pools gzip writers because each needs 800 KB.
type encoder struct{ compressors sync.Pool }

// encode returns the datagram for c, compressed if it is large.
func (e *encoder) encode(c *push.Content) []byte {
	b := make([]byte, 0, len(c.Body)+len(c.Body)/8+64)
	b = append(b, `{"type":"dom","data":"`...)
	b = appendEscaped(b, c.Body)
	b = append(b, `","lastRefTime":`...)
	b = strconv.AppendInt(b, c.Seq, 10)
	b = append(b, '}')
	if len(b) < minCompressSize {
		return b
	}
	return e.compress(b)
}

func (e *encoder) compress(b []byte) []byte {
	var out bytes.Buffer
	out.Grow(len(b) / 4)
	w, ok := e.compressors.Get().(*gzip.Writer)
	if !ok {
		w = gzip.NewWriter(nil)
	}
	w.Reset(&out)
	_, _ = w.Write(b) // writes to a bytes.Buffer cannot fail
	_ = w.Close()
	e.compressors.Put(w)
	return out.Bytes()
}

// appendEscaped appends text to b, escaped for use inside a JSON string.
func appendEscaped(b, text []byte) []byte {
	const hex = "0123456789abcdef"
	for _, c := range text {
		switch {
		case c == '"' || c == '\\':
			b = append(b, '\\', c)
		case c < ' ':
			b = append(b, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		default:
			b = append(b, c)
		}
	}
	return b
}

// ParseAck parses an acknowledgment and returns its lastRefTime, which may be a JSON number or
// string. ok is false if b is not an acknowledgment.
func ParseAck(b []byte) (seq int64, ok bool) {
	if len(b) > maxAckSize {
		return 0, false
	}
	var ack struct {
		Type        string      `json:"type"`
		LastRefTime json.Number `json:"lastRefTime"`
	}
	if json.Unmarshal(b, &ack) != nil || ack.Type != "push-ack" {
		return 0, false
	}
	seq, err := ack.LastRefTime.Int64()
	return seq, err == nil
}
