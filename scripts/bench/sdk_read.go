package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
	"golang.org/x/net/http2"

	"github.com/pharos-registry/pharos/controller/rpc/message"
)

// All connections share these buffers, so that receiving gigabytes of pushes creates little garbage.
var (
	messageBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }} //nolint:gochecknoglobals // a buffer pool
	decompressors  = sync.Pool{New: func() any { return new(decompressor) }} //nolint:gochecknoglobals // a buffer pool
)

type decompressor struct {
	reader gzip.Reader
	text   bytes.Buffer
}

// inflow is the receive state of a stream or of the whole connection.
type inflow struct {
	stream    uint32
	used      uint32        // bytes of the window consumed
	rest      *bytes.Buffer // incomplete message, or nil
	responded bool
}

func (s *sdk) readLoop() {
	defer close(s.responses)
	defer s.close()
	all, pushes, call := inflow{}, inflow{stream: pushStream}, inflow{}
	for {
		f, err := s.frames.ReadFrame()
		if err != nil {
			return
		}
		head := f.Header()
		if s.received != nil {
			const frameHeaderLen = 9
			s.received(frameHeaderLen + int(head.Length))
		}
		if head.StreamID > call.stream && head.StreamID == s.awaited.Load() {
			call = inflow{stream: head.StreamID}
		}
		data, isData := f.(*http2.DataFrame)
		switch {
		case isData && head.StreamID == pushStream:
			s.refill(head.Length, &all, &pushes)
			s.readMessages(&pushes, data.Data(), s.handlePush)
		case isData && head.StreamID == call.stream:
			s.refill(head.Length, &all, &call)
			s.readMessages(&call, data.Data(), func(p *message.Payload) { s.respond(&call, p.Body) })
		case isData:
			s.refill(head.Length, &all)
		case head.StreamID == 0:
			s.ackControlFrame(f)
		case head.StreamID == call.stream && (head.Type == http2.FrameRSTStream || head.Flags.Has(http2.FlagHeadersEndStream)):
			s.respond(&call, []byte("the call ended without a message"))
		}
	}
}

// respond passes the first response of a call to the caller.
func (s *sdk) respond(call *inflow, body []byte) {
	if !call.responded {
		call.responded = true
		s.responses <- bytes.Clone(body)
	}
}

// ackControlFrame acknowledges the server's SETTINGS and PING frames.
func (s *sdk) ackControlFrame(f http2.Frame) {
	switch f := f.(type) {
	case *http2.SettingsFrame:
		if !f.IsAck() {
			s.write(func() { _ = s.frames.WriteSettingsAck() })
		}
	case *http2.PingFrame:
		s.write(func() { _ = s.frames.WritePing(true, f.Data) })
	}
}

// refill accounts for n received bytes, and sends a window update for each window that is half
// consumed.
func (s *sdk) refill(n uint32, flows ...*inflow) {
	for _, f := range flows {
		f.used += n
		if f.used >= windowSize/2 {
			s.write(func() { _ = s.frames.WriteWindowUpdate(f.stream, f.used) })
			f.used = 0
		}
	}
}

// readMessages adds data to a stream, and calls fn for each message that is now complete.
func (s *sdk) readMessages(f *inflow, data []byte, fn func(*message.Payload)) {
	if f.rest == nil {
		f.rest, _ = messageBuffers.Get().(*bytes.Buffer)
	}
	f.rest.Write(data)
	for f.rest.Len() >= prefixLen {
		end := prefixLen + int(binary.BigEndian.Uint32(f.rest.Bytes()[1:]))
		if f.rest.Len() < end {
			return
		}
		if err := s.decode(f.rest.Next(end), fn); err != nil {
			progress("closing a connection after a malformed message: %v", err)
			s.close()
		}
	}
	if f.rest.Len() == 0 {
		f.rest.Reset()
		messageBuffers.Put(f.rest)
		f.rest = nil
	}
}

// decode calls fn with the payload of a gRPC message.
func (s *sdk) decode(frame []byte, fn func(*message.Payload)) error {
	text := frame[prefixLen:]
	if compressed := frame[0] == 1; compressed {
		d, _ := decompressors.Get().(*decompressor)
		defer decompressors.Put(d)
		d.text.Reset()
		if err := d.reader.Reset(bytes.NewReader(text)); err != nil {
			return err
		}
		if _, err := d.text.ReadFrom(&d.reader); err != nil {
			return err
		}
		text = d.text.Bytes()
	}
	p, err := message.ParsePayload(text)
	if err == nil {
		fn(&p)
	}
	return err
}

// handlePush delivers and acknowledges a server push.
func (s *sdk) handlePush(p *message.Payload) {
	if p.Type == "SetupAckRequest" {
		s.responses <- nil
		return
	}
	if s.pushed != nil {
		s.pushed(p)
	}
	_, id, _ := bytes.Cut(p.Body, []byte(`"requestId":"`))
	id, _, _ = bytes.Cut(id, []byte(`"`))
	ack := &message.Payload{
		Type: strings.TrimSuffix(p.Type, "Request") + "Response",
		Body: fmt.Appendf(nil, `{"resultCode":200,"errorCode":0,"requestId":"%s","success":true}`, id),
	}
	s.write(func() { s.writeMessage(pushStream, ack) })
}
