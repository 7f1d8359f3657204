package h2grpc

import (
	"slices"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// maxRepeatedFields limits the header fields that an idle connection retains.
const maxRepeatedFields = 16

// lastHeaders holds a connection's last header block, if that consists only of indexed fields. Such a
// block leaves the HPACK table unchanged, so a repetition has the same fields and needs no decoding.
type lastHeaders struct {
	block  string
	fields []hpack.HeaderField
}

// readPayload reads the payload of the frame whose header has just been read. If the payload repeats the
// last header block, it reuses the fields that were decoded from that block.
func (l *lastHeaders) readPayload(in *input, header http2.FrameHeader) (http2.Frame, error) {
	if header.Type != http2.FrameHeaders {
		return in.framer.ReadFrameForHeader(header)
	}
	block := indexedBlock(header, in.unread)
	if len(block) > 0 && string(block) == l.block {
		in.framer.ReadMetaHeaders = nil // makes the framer skip the decoding
		frame, err := in.framer.ReadFrameForHeader(header)
		in.framer.ReadMetaHeaders = in.conn.decoder
		raw, _ := frame.(*http2.HeadersFrame)
		return &http2.MetaHeadersFrame{HeadersFrame: raw, Fields: l.fields}, err
	}
	*l = lastHeaders{}
	frame, err := in.framer.ReadFrameForHeader(header)
	if f, ok := frame.(*http2.MetaHeadersFrame); ok && err == nil && len(block) > 0 && !f.Truncated {
		*l = lastHeaders{string(block), f.Fields}
	}
	return frame, err
}

// indexedBlock returns the header block at the start of unread, if it is complete and each of its bytes
// is an indexed field (RFC 7541, section 6.1).
func indexedBlock(header http2.FrameHeader, unread []byte) []byte {
	const priorityBytes = 5
	start, end := 0, int(header.Length)
	if header.Flags.Has(http2.FlagHeadersPriority) {
		start = priorityBytes
	}
	if !header.Flags.Has(http2.FlagHeadersEndHeaders) || header.Flags.Has(http2.FlagHeadersPadded) {
		return nil
	}
	if end < start || end > len(unread) || end-start > maxRepeatedFields {
		return nil
	}
	// An indexed field has its high bit set. After 0xff, the index continues in the next byte.
	if slices.ContainsFunc(unread[start:end], func(b byte) bool { return b < 0x80 || b == 0xff }) {
		return nil
	}
	return unread[start:end]
}
