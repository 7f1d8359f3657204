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
	errRefused = errors.New("the client rejected the message")
	errStale   = errors.New("superseded by a newer message")
)

// Limits on the labels stored per connection: their number, and the bytes in each key and value.
// The excess is dropped.
const (
	maxLabels = 64
	maxLabel  = 1024
)

// setupRequest is a ConnectionSetupRequest, the first message on a stream.
type setup struct {
	Head

	Version   Text            `json:"clientVersion"`
	Tenant    Text            `json:"tenant"`
	Labels    map[string]Text `json:"labels"`
	Abilities map[string]Bool `json:"abilityTable"`
}

// pushAck is a client's acknowledgment of a push.
type ack struct {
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
	a, ok := p.Addr.(address)
	if !ok {
		return nil
	}
	return a.of
}

// serveStream serves a bidirectional stream until either side ends it. The Conn outlives the stream
// and closes only with its transport.
//
// On success serveStream exits its goroutine instead of returning, because returning would end the
// stream. It hands the stream to a new goroutine without gRPC's server frames, whose idle stack is
// 4 KB instead of 8 KB.
func (s *Server) biStream(stream grpc.ServerStream) error {
	t := transportOf(stream.Context())
	open, ok := grpc.ServerTransportStreamFromContext(stream.Context()).(ender)
	if t == nil || !ok {
		return errClosed
	}
	if t.readers.Add(1) > maxStreams { // gRPC's own limit counts only running handlers
		t.readers.Add(-1)
		return errCrowded
	}
	go (&reader{server: s, transport: t, stream: stream, open: open}).run() // exits when the stream ends
	runtime.Goexit()
	return nil
}

// statusWriter is the method that gRPC calls to end a stream after its handler returns.
type ender interface{ WriteStatus(*status.Status) error }

// client returns the Conn registered on t, or nil.
func (t *transport) client() *Conn {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.conn
}

// streamReader receives the setup request and the acknowledgments on a client's stream.
type reader struct {
	server    *Server
	transport *transport
	stream    grpc.ServerStream
	open      ender
}

// endStream ends the stream with status OK, which makes run return. It does not block.
func (x *reader) end() { _ = x.open.WriteStatus(status.New(codes.OK, "")) } // fails only if the transport is closed

func (x *reader) run() {
	x.read()
	if c := x.transport.client(); c != nil {
		c.leave(x.stream)
	}
	x.end()
	x.transport.readers.Add(-1)
}

func (x *reader) read() {
	for {
		var p Payload
		if err := x.stream.RecvMsg(&p); err != nil { // the stream or the transport has closed
			return
		}
		if p.Type == typeSetup {
			goOn := make(chan bool)
			go func() { goOn <- x.setUp(&p) }() // avoids growing this long-lived goroutine's stack
			if !<-goOn {
				return
			}
			continue
		}
		c := x.transport.client()
		if c == nil {
			continue // ignore messages before the setup request
		}
		c.touch()
		x.acknowledge(c, &p)
	}
}

// handleSetup registers the connection if it is not registered yet. It returns false if the stream
// should end.
func (x *reader) setUp(p *Payload) bool {
	s := x.server
	var r setup
	if err := s.readSetup(p.Body, &r); err != nil {
		s.o.Log.Debug("failed to decode connection setup request", "address", x.transport.remote.String(), "error", err)
		return true
	}
	// Reject a naming client until naming is ready. The Go SDK restores its registrations and
	// subscriptions only once, right after it connects.
	early := r.Labels["module"] == moduleNaming && s.o.Off != middleware.Naming && !s.o.Naming.Ready()
	if early || s.starting() != nil || s.stopping.Load() {
		s.close(x.transport)
		return false
	}
	c := x.transport.client()
	if c == nil {
		if c = x.newConn(p, &r); !s.register(c) {
			s.close(x.transport)
			return false
		}
	}
	c.touch()
	if r.Abilities != nil {
		x.tellAbilities(c)
	}
	return true
}

// sendAbilities sends the server's ability table. An SDK that sent its own table drops the
// connection if it does not receive one.
func (x *reader) tellAbilities(c *Conn) {
	body := `{"headers":{},"abilityTable":` + x.server.abilities(c) + `,"module":"internal"}`
	ack := &Payload{Type: typeSetupAck, ClientIP: x.server.o.Self, Body: []byte(body)}
	c.sending.Lock()
	defer c.sending.Unlock()
	if err := x.stream.SendMsg(ack); err != nil {
		x.server.o.Log.Debug("failed to send server abilities to client", "connection", c.ID, "error", err)
	}
}

func (x *reader) newConn(p *Payload, r *setup) *Conn {
	c := &Conn{
		ID: x.transport.id, Remote: x.transport.remote.String(), ClientIP: bounded(p.ClientIP),
		Version: bounded(string(r.Version)), Tenant: bounded(string(r.Tenant)), Labels: map[string]string{}, Created: time.Now(),
		server: x.server, transport: x.transport, stream: x.stream, end: x.end,
	}
	c.v3 = r.v3()
	for k, v := range r.Labels {
		if len(c.Labels) < maxLabels {
			c.Labels[bounded(k)] = bounded(string(v))
		}
	}
	c.viewer = config.Viewer{IP: c.ClientIP, Labels: config.LabelsOf(c.Labels, c.Version)}
	if c.App = c.Labels["AppName"]; c.App == "" {
		c.App = "-"
	}
	return c
}

func bounded(s string) string { return s[:min(len(s), maxLabel)] }

// handleAck completes the push that p acknowledges, and ignores any other message. It disregards
// p.Type because SDKs mix up the response types.
func (x *reader) acknowledge(c *Conn, p *Payload) {
	var a ack
	if err := x.server.readAck(p.Body, &a); err != nil || a.RequestID == "" {
		return
	}
	var err error
	if a.ResultCode != nil && *a.ResultCode != codeOK {
		err = errRefused
	}
	c.settle(string(a.RequestID), err)
}
