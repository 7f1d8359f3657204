package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"
)

// A frame is [length:4][type:1][id:8][payload]. The length excludes its own four bytes.
const (
	frameHeaderBytes = 1 + 8
	lengthBytes      = 4
	maxKindBytes     = 255 // maximum length of a call name
)

type frameType byte

const (
	frameRequest  frameType = 1 // [timeout ms:4][len:1][kind][body]
	frameResponse frameType = 2 // the payload is the response body
	frameError    frameType = 3 // [code:2][text]
	frameCancel   frameType = 4 // no payload; cancels the request with this ID
	frameTrace    frameType = 5 // traceparent of the next request
)

var errMalformedFrame = errors.New("malformed frame")

type frame struct {
	typ     frameType
	id      uint64
	payload []byte
}

// appendHeader appends the header of a frame with an n-byte payload.
func appendHeader(b []byte, t frameType, id uint64, n int) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(frameHeaderBytes+n)) //nolint:gosec // callers enforce the frame limit
	b = append(b, byte(t))
	return binary.BigEndian.AppendUint64(b, id)
}

func encodeFrame(t frameType, id uint64, payload []byte) []byte {
	b := make([]byte, 0, lengthBytes+frameHeaderBytes+len(payload))
	return append(appendHeader(b, t, id, len(payload)), payload...)
}

// readFrame reads one frame. It rejects a frame longer than limit bytes without reading the
// payload.
func readFrame(r io.Reader, limit int) (frame, error) {
	var h [lengthBytes + frameHeaderBytes]byte
	if _, err := io.ReadFull(r, h[:]); err != nil {
		return frame{}, err
	}
	n := uint64(binary.BigEndian.Uint32(h[:]))
	if n < frameHeaderBytes {
		return frame{}, errMalformedFrame
	}
	if n > uint64(limit) { //nolint:gosec // limit is positive
		return frame{}, fmt.Errorf("%w: %d bytes exceeds the limit of %d", errMalformedFrame, n, limit)
	}
	f := frame{typ: frameType(h[lengthBytes]), id: binary.BigEndian.Uint64(h[lengthBytes+1:])}
	f.payload = make([]byte, n-frameHeaderBytes)
	_, err := io.ReadFull(r, f.payload)
	return f, err
}

func encodeRequest(id uint64, timeout time.Duration, kind string, body []byte) []byte {
	n := 4 + 1 + len(kind) + len(body)
	b := appendHeader(make([]byte, 0, lengthBytes+frameHeaderBytes+n), frameRequest, id, n)
	b = binary.BigEndian.AppendUint32(b, uint32(timeout.Milliseconds())) //nolint:gosec // overflows only after weeks
	b = append(b, byte(len(kind)))                                       //nolint:gosec // Handle limits the length of call names
	b = append(b, kind...)
	return append(b, body...)
}

// decodeRequest parses the payload of a request frame. body aliases p.
func decodeRequest(p []byte) (timeout time.Duration, kind string, body []byte, err error) {
	if len(p) < 5 || len(p) < 5+int(p[4]) {
		return 0, "", nil, errMalformedFrame
	}
	n := 5 + int(p[4])
	return time.Duration(binary.BigEndian.Uint32(p)) * time.Millisecond, string(p[5:n]), p[n:], nil
}
