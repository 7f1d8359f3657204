package h2grpc

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strconv"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// This file appends frames to the write buffer. The caller of each method must hold Conn.mu.

// HPACK encodings (RFC 7541). The server never uses the dynamic table, so it needs no encoder per
// connection.
const (
	okHeaders      = "\x88" + "\x0f\x10\x10application/grpc" // :status: 200, content-type
	gzipHeaders    = okHeaders + "\x00\x0dgrpc-encoding\x04gzip"
	okTrailers     = "\x00\x0bgrpc-status\x010"
	tableSizeZero  = "\x20"
	maxStatusBytes = 512 // keeps the trailers within one frame
)

// frameBuffer holds frames that are ready to be written.
type frameBuffer struct {
	data        *[]byte // pooled; nil if there are no frames
	shrinkTable bool    // the next header block must begin with a table size update
}

func (f *frameBuffer) len() int {
	if f.data == nil {
		return 0
	}
	return len(*f.data)
}

func (f *frameBuffer) writeFrameHeader(t http2.FrameType, flags http2.Flags, id uint32, length int) {
	if f.data == nil {
		f.data, _ = outputs.Get().(*[]byte)
	}
	b := binary.BigEndian.AppendUint32(*f.data, uint32(length)<<8|uint32(t)) //nolint:gosec // at most maxFrameSize
	*f.data = binary.BigEndian.AppendUint32(append(b, byte(flags)), id)
}

// writeFrame writes a frame that concerns the whole connection.
func (f *frameBuffer) writeFrame(t http2.FrameType, flags http2.Flags, payload []byte) {
	f.writeFrameHeader(t, flags, 0, len(payload))
	*f.data = append(*f.data, payload...)
}

// writeUint32 writes a frame whose payload is one number.
func (f *frameBuffer) writeUint32(t http2.FrameType, id, value uint32) {
	f.writeFrameHeader(t, 0, id, 4)
	*f.data = binary.BigEndian.AppendUint32(*f.data, value)
}

// refund adds a count of bytes to a window of the client, and resets the count.
func (f *frameBuffer) refund(id uint32, count *int) {
	f.writeUint32(http2.FrameWindowUpdate, id, uint32(*count)) //nolint:gosec // a window plus at most one message
	*count = 0
}

// writeSettings writes the server's preface.
func (c *Conn) writeSettings() {
	var payload []byte
	for _, s := range []http2.Setting{
		{ID: http2.SettingMaxConcurrentStreams, Val: uint32(c.config.MaxStreams)}, //nolint:gosec // a small constant
		{ID: http2.SettingInitialWindowSize, Val: smallMessage},
		{ID: http2.SettingMaxHeaderListSize, Val: maxHeaderSize},
	} {
		payload = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(payload, uint16(s.ID)), s.Val)
	}
	c.out.writeFrame(http2.FrameSettings, 0, payload)
	c.out.writeUint32(http2.FrameWindowUpdate, 0, receiveWindow-defaultWindow)
}

func (c *Conn) writeGoAway(code http2.ErrCode, reason string) {
	payload := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, c.lastStreamID), uint32(code))
	c.out.writeFrame(http2.FrameGoAway, 0, append(payload, reason...))
}

// writeHeaderBlock writes a HEADERS frame. After a client has changed its header table size, its
// decoder may insist on a size update at the start of the next block.
func (f *frameBuffer) writeHeaderBlock(id uint32, flags http2.Flags, block string) {
	if f.shrinkTable {
		block, f.shrinkTable = tableSizeZero+block, false
	}
	f.writeFrameHeader(http2.FrameHeaders, flags|http2.FlagHeadersEndHeaders, id, len(block))
	*f.data = append(*f.data, block...)
}

// writeHeaders writes the response headers that precede data.
func (s *Stream) writeHeaders() {
	block := okHeaders
	if s.sendsGzip {
		block = gzipHeaders
	} else if s.kind == plainHTTP {
		block = encodeFields(":status", strconv.Itoa(s.status.httpStatus), "content-type", "text/plain; charset=utf-8")
	}
	s.conn.out.writeHeaderBlock(s.id, 0, block)
	s.headersSent = true
}

// writeTrailers writes the status. For a call without data, the same frame has the headers too.
func (s *Stream) writeTrailers() {
	block := okTrailers
	if s.status != statusOK {
		block = encodeFields("grpc-status", strconv.Itoa(int(s.status.code)), "grpc-message", percentEncode(s.status.message))
	}
	if !s.headersSent {
		block = encodeFields(":status", strconv.Itoa(s.status.httpStatus), "content-type", "application/grpc", "grpc-accept-encoding", "gzip") + block
	}
	s.conn.out.writeHeaderBlock(s.id, http2.FlagHeadersEndStream, block)
}

// encodeFields encodes pairs of names and values without the dynamic table.
func encodeFields(pairs ...string) string {
	var b bytes.Buffer
	encoder := hpack.NewEncoder(&b)
	for i := 0; i+1 < len(pairs); i += 2 {
		_ = encoder.WriteField(hpack.HeaderField{Name: pairs[i], Value: pairs[i+1], Sensitive: true}) // writing to a buffer cannot fail
	}
	return b.String()
}

// percentEncode encodes a status message for the grpc-message header, and truncates a long one.
func percentEncode(message string) string {
	var b []byte
	for _, c := range []byte(message[:min(len(message), maxStatusBytes)]) {
		if c < ' ' || c > '~' || c == '%' {
			b = fmt.Appendf(b, "%%%02X", c)
		} else {
			b = append(b, c)
		}
	}
	return string(bytes.TrimSpace(b))
}
