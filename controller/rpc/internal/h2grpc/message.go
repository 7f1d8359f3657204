package h2grpc

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"sync"

	"google.golang.org/grpc/codes"
)

// prefixSize is the length of the prefix of a gRPC message: a compression flag and the length.
const prefixSize = 5

// message is a received gRPC message.
type message struct {
	data       []byte
	compressed bool
}

// assemble adds the content of a DATA frame to the message that is being received. It stores a
// complete message in s.request for a unary call, and in the reader's input otherwise. The caller
// must hold Conn.mu.
func (s *Stream) assemble(data []byte) *status {
	for len(data) > 0 {
		if s.request.data != nil {
			return internalStatus("a unary call cannot have more than one request message")
		}
		// A message that starts in this frame needs a timeout only if it does not also end here.
		if s.kind == bidirectional && s.prefixLen == 0 && !startsWithMessage(data) {
			s.startReceiving()
		}
		n := copy(s.prefix[s.prefixLen:], data)
		s.prefixLen += n
		data = data[n:]
		if s.prefixLen < prefixSize {
			return nil
		}
		size, failure := s.checkPrefix()
		if failure != nil {
			return failure
		}
		n = min(len(data), size-len(s.partial))
		s.grow(n, size)
		s.partial = append(s.partial, data[:n]...)
		data = data[n:]
		if len(s.partial) < size {
			return nil
		}
		complete := message{data: s.partial, compressed: s.prefix[0] == 1}
		s.partial, s.prefixLen = nil, 0
		if s.kind == unary {
			s.request = complete
		} else {
			s.charge(-size) // the charge moves from the stream to the reader's input
			s.conn.Memory.messageBytes += size
			s.conn.input.messages = append(s.conn.input.messages, complete)
		}
	}
	return nil
}

// startsWithMessage reports whether data starts with a complete message.
func startsWithMessage(data []byte) bool {
	return len(data) >= prefixSize && int64(len(data)-prefixSize) >= int64(binary.BigEndian.Uint32(data[1:]))
}

// checkPrefix returns the size of the message that is being received.
func (s *Stream) checkPrefix() (int, *status) {
	size := int64(binary.BigEndian.Uint32(s.prefix[1:]))
	switch limit := s.conn.config.MaxMessage; {
	case size > int64(limit):
		return 0, exhaustedStatus(fmt.Sprintf("grpc: received message larger than max (%d vs. %d)", size, limit)) // as grpc-go words it
	case s.prefix[0] > 1:
		return 0, internalStatus("invalid compression flag")
	case s.prefix[0] == 1 && !s.gzip:
		return 0, internalStatus("the message is compressed, but grpc-encoding names no compression")
	}
	return int(size), nil
}

// grow makes room for n more bytes of a message of the given size. The buffer at most doubles, so a
// client cannot make the server allocate much more than it sends.
func (s *Stream) grow(n, size int) {
	needed := len(s.partial) + n
	if s.partial != nil && needed <= cap(s.partial) {
		return
	}
	capacity := min(size, 2*needed)
	if needed <= smallMessage { // a large request may have to wait for memory when it reaches this size
		capacity = min(capacity, smallMessage)
	}
	if !s.admitted {
		s.charge(capacity - cap(s.partial))
	}
	s.partial = append(make([]byte, 0, capacity), s.partial...)
}

// charge adds n to the request bytes that the stream holds without a reservation. The caller must
// hold Conn.mu.
func (s *Stream) charge(n int) {
	s.conn.requestBytes += n
	s.charged += n
}

// size returns the length of m's content, which it does not store. It fails above limit.
func (m message) size(limit int) (int, *status) {
	if !m.compressed {
		return len(m.data), nil
	}
	var n int64
	err := m.decompress(func(r io.Reader) (err error) {
		n, err = io.Copy(io.Discard, io.LimitReader(r, int64(limit)+1))
		return err
	})
	switch {
	case err != nil:
		return 0, internalStatus("failed to decompress the message: " + err.Error())
	case n > int64(limit):
		return 0, exhaustedStatus(fmt.Sprintf("grpc: received message after decompression larger than max %d", limit))
	}
	return int(n), nil
}

// read returns the first n bytes of m's content, or fewer if m is incomplete or damaged.
func (m message) read(n int) []byte {
	if !m.compressed {
		return m.data[:min(n, len(m.data))]
	}
	content, length := make([]byte, n), 0
	_ = m.decompress(func(r io.Reader) (err error) { // size reports the errors
		length, err = io.ReadFull(r, content)
		return err
	})
	return content[:length]
}

var gzipReaders = sync.Pool{New: func() any { return new(gzip.Reader) }} //nolint:gochecknoglobals // a buffer pool

// decompress calls use with a reader of m's content.
func (m message) decompress(use func(io.Reader) error) error {
	r, _ := gzipReaders.Get().(*gzip.Reader)
	defer gzipReaders.Put(r)
	source := bytes.NewReader(m.data)
	defer source.Reset(nil) // the pooled reader must not retain the message
	if err := r.Reset(source); err != nil {
		return err
	}
	return use(r)
}

// status is the outcome of a call.
type status struct {
	httpStatus int
	code       codes.Code
	message    string
}

// notGRPCBody is the response body for a client that is not a gRPC client.
const notGRPCBody = "This port serves only gRPC. Send HTTP requests to the server's HTTP port.\n"

//nolint:gochecknoglobals // read-only
var (
	statusOK      = &status{http.StatusOK, codes.OK, ""}
	statusNotGRPC = &status{http.StatusUnsupportedMediaType, codes.InvalidArgument, "the content-type must be application/grpc"}
)

func internalStatus(message string) *status { return &status{http.StatusOK, codes.Internal, message} }

func exhaustedStatus(message string) *status {
	return &status{http.StatusOK, codes.ResourceExhausted, message}
}
