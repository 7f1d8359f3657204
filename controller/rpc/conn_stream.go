package rpc

import (
	"context"
	"errors"
	"runtime"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/config"
)

const (
	typeSetup    = "ConnectionSetupRequest"
	typeSetupAck = "SetupAckRequest"
)

var (
	errRejected   = errors.New("the client rejected the message")
	errSuperseded = errors.New("superseded by a newer message")
)

// Limits on the labels stored per connection: their number, and the bytes in each key and value.
// The excess is dropped.
const (
	maxLabels     = 64
	maxLabelBytes = 1024
)

// setupRequest is a ConnectionSetupRequest, the first message on a stream.
type setupRequest struct {
	Head

	Version   Text            `json:"clientVersion"`
	Tenant    Text            `json:"tenant"`
	Labels    map[string]Text `json:"labels"`
	Abilities map[string]Bool `json:"abilityTable"`
}

// pushAck is a client's acknowledgment of a push.
type pushAck struct {
	ResultCode *Int `json:"resultCode"`
	ErrorCode  Int  `json:"errorCode"`
	Message    Text `json:"message"`
	RequestID  Text `json:"requestId"`
}

// transportOf returns the transport that a call arrived on, or nil if the call did not come through
// this package's listener.
func transportOf(ctx context.Context) *transport {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return nil
	}
	a, ok := p.Addr.(transportAddr)
	if !ok {
		return nil
	}
	return a.transport
}

// serveStream serves a bidirectional stream until either side ends it. The Conn outlives the stream
// and closes only with its transport.
//
// On success serveStream exits its goroutine instead of returning, because returning would end the
// stream. It first hands the stream to a new goroutine. That goroutine has no gRPC server frames,
// so its idle stack is 4 KB instead of 8 KB.
func (s *Server) serveStream(stream grpc.ServerStream) error {
	t := transportOf(stream.Context())
	writer, ok := grpc.ServerTransportStreamFromContext(stream.Context()).(statusWriter)
	if t == nil || !ok {
		return errClosed
	}
	if t.streamCount.Add(1) > maxStreams { // gRPC's own limit counts only running handlers
		t.streamCount.Add(-1)
		return errTooManyPending
	}
	go (&streamReader{server: s, transport: t, stream: stream, status: writer}).run() // exits when the stream ends
	runtime.Goexit()
	return nil
}

// statusWriter is the method that gRPC calls to end a stream after its handler returns.
type statusWriter interface{ WriteStatus(*status.Status) error }

// client returns the Conn registered on t, or nil.
func (t *transport) client() *Conn {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.conn
}

// streamReader receives the setup request and the acknowledgments on a client's stream.
type streamReader struct {
	server    *Server
	transport *transport
	stream    grpc.ServerStream
	status    statusWriter
}

// endStream ends the stream with status OK, which makes run return. It does not block.
func (sr *streamReader) endStream() { _ = sr.status.WriteStatus(status.New(codes.OK, "")) } // fails only if the transport is closed

func (sr *streamReader) run() {
	sr.readLoop()
	if c := sr.transport.client(); c != nil {
		c.detachStream(sr.stream)
	}
	sr.endStream()
	sr.transport.streamCount.Add(-1)
}

func (sr *streamReader) readLoop() {
	for {
		var p Payload
		if err := sr.stream.RecvMsg(&p); err != nil { // the stream or the transport has closed
			return
		}
		if p.Type == typeSetup {
			keepOpen := make(chan bool)
			go func() { keepOpen <- sr.handleSetup(&p) }() // avoids growing this long-lived goroutine's stack
			if !<-keepOpen {
				return
			}
			continue
		}
		c := sr.transport.client()
		if c == nil {
			continue // ignore messages before the setup request
		}
		c.touch()
		sr.handleAck(c, &p)
	}
}

// handleSetup registers the connection if it is not registered yet, and ignores a request that
// cannot be decoded. It returns false if the stream should end, as when the server is starting or
// stopping.
func (sr *streamReader) handleSetup(p *Payload) bool {
	s := sr.server
	var r setupRequest
	if err := s.decodeSetup(p.Body, &r); err != nil {
		s.o.Log.Debug("failed to decode connection setup request", "address", sr.transport.remote.String(), "error", err)
		return true
	}
	// Reject a naming client until naming is ready. The Go SDK restores its registrations and
	// subscriptions only once, right after it connects.
	early := r.Labels["module"] == moduleNaming && s.o.Off != middleware.Naming && !s.o.Naming.Ready()
	if early || s.checkStarted() != nil || s.stopping.Load() {
		s.closeAfterGrace(sr.transport)
		return false
	}
	c := sr.transport.client()
	if c == nil {
		if c = sr.newConn(p, &r); !s.register(c) {
			s.closeAfterGrace(sr.transport)
			return false
		}
	}
	c.touch()
	if r.Abilities != nil {
		sr.sendAbilities(c)
	}
	return true
}

// sendAbilities sends the server's ability table. An SDK that sent its own table drops the
// connection if it does not receive one.
func (sr *streamReader) sendAbilities(c *Conn) {
	body := `{"headers":{},"abilityTable":` + sr.server.abilityTable(c) + `,"module":"internal"}`
	ack := &Payload{Type: typeSetupAck, ClientIP: sr.server.o.Self, Body: []byte(body)}
	c.sendMu.Lock()
	defer c.sendMu.Unlock()
	if err := sr.stream.SendMsg(ack); err != nil {
		sr.server.o.Log.Debug("failed to send server abilities to client", "connection", c.ID, "error", err)
	}
}

func (sr *streamReader) newConn(p *Payload, r *setupRequest) *Conn {
	c := &Conn{
		ID: sr.transport.id, Remote: sr.transport.remote.String(), ClientIP: truncateLabel(p.ClientIP),
		Version: truncateLabel(string(r.Version)), Tenant: truncateLabel(string(r.Tenant)), Labels: map[string]string{}, Created: time.Now(),
		server: sr.server, transport: sr.transport, stream: sr.stream, endStream: sr.endStream,
	}
	c.v3 = r.isV3()
	for k, v := range r.Labels {
		if len(c.Labels) < maxLabels {
			c.Labels[truncateLabel(k)] = truncateLabel(string(v))
		}
	}
	c.viewer = config.Viewer{IP: c.ClientIP, Labels: config.LabelsOf(c.Labels, c.Version)}
	if c.App = c.Labels["AppName"]; c.App == "" {
		c.App = "-"
	}
	return c
}

func truncateLabel(s string) string { return s[:min(len(s), maxLabelBytes)] }

// handleAck completes the push that p acknowledges, and ignores any other message. It disregards
// p.Type because SDKs mix up the response types.
func (sr *streamReader) handleAck(c *Conn, p *Payload) {
	var a pushAck
	if err := sr.server.decodeAck(p.Body, &a); err != nil || a.RequestID == "" {
		return
	}
	var err error
	if a.ResultCode != nil && *a.ResultCode != codeOK {
		err = errRejected
	}
	c.completePush(string(a.RequestID), err)
}
