package h2grpc

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"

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
		n := copy(s.prefix[s.prefixLen:], data)
		if data, s.prefixLen = data[n:], s.prefixLen+n; s.prefixLen < prefixSize {
			return nil
		}
		size, failure := s.checkPrefix()
		if failure != nil {
			return failure
		}
		n = min(len(data), size-len(s.partial))
		if failure := s.grow(n, size); failure != nil {
			return failure
		}
		if data, s.partial = data[n:], append(s.partial, data[:n]...); len(s.partial) < size {
			return nil
		}
		complete := message{s.partial, s.prefix[0] == 1}
		s.partial, s.prefixLen = nil, 0
		if s.kind == unary {
			s.request = complete
		} else {
			s.release(size)
			s.conn.input.messages = append(s.conn.input.messages, complete)
		}
	}
	return nil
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
func (s *Stream) grow(n, size int) *status {
	if s.partial != nil && len(s.partial)+n <= cap(s.partial) {
		return nil
	}
	capacity := min(size, 2*(len(s.partial)+n))
	if failure := s.reserve(capacity - cap(s.partial)); failure != nil {
		return failure
	}
	s.partial = append(make([]byte, 0, capacity), s.partial...)
	return nil
}

// reserve charges n bytes of request data to the connection, until the stream is done with them.
// The caller must hold Conn.mu.
func (s *Stream) reserve(n int) *status {
	if s.conn.requestBytes+n > s.conn.config.MaxBuffered {
		return exhaustedStatus("too much request data is in progress on this connection; make fewer large calls at a time")
	}
	s.conn.requestBytes += n
	s.reserved += n
	return nil
}

func (s *Stream) release(n int) {
	s.conn.requestBytes -= n
	s.reserved -= n
}

// decode returns the content of m, which it decompresses to at most limit bytes.
func (m message) decode(limit int) ([]byte, *status) {
	if !m.compressed {
		return m.data, nil
	}
	var content []byte
	r, err := gzip.NewReader(bytes.NewReader(m.data))
	if err == nil {
		content, err = io.ReadAll(io.LimitReader(r, int64(limit)+1))
	}
	switch {
	case err != nil:
		return nil, internalStatus("failed to decompress the message: " + err.Error())
	case len(content) > limit:
		return nil, exhaustedStatus(fmt.Sprintf("grpc: received message after decompression larger than max %d", limit))
	}
	return content, nil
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
