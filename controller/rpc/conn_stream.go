package rpc

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http2/hpack"

	"github.com/pharos-registry/pharos/controller/rpc/internal/h2grpc"
	"github.com/pharos-registry/pharos/controller/rpc/message"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/middleware/machine"
	"github.com/pharos-registry/pharos/service/config"
)

const (
	typeSetup    = "ConnectionSetupRequest"
	typeSetupAck = "SetupAckRequest"
)

var errTooManyValues = errors.New("the message has too many JSON values")

// Limits on the labels stored per connection: their number, and the bytes in each key and value.
// The excess is dropped.
const (
	maxLabels     = 64
	maxLabelBytes = 1024
)

// setupRequest is a ConnectionSetupRequest, the first message on a stream.
type setupRequest struct {
	Head

	Version   message.Text            `json:"clientVersion"`
	Tenant    message.Text            `json:"tenant"`
	Labels    map[string]message.Text `json:"labels"`
	Abilities map[string]message.Bool `json:"abilityTable"`
}

// pushAck is a client's acknowledgment of a push.
type pushAck struct {
	ResultCode *message.Int `json:"resultCode"`
	ErrorCode  message.Int  `json:"errorCode"`
	Message    message.Text `json:"message"`
	RequestID  message.Text `json:"requestId"`
}

// ServeMessage implements h2grpc.Handler. It handles the setup request and the acknowledgments on a
// client's stream. The Conn outlives the stream and closes only with its transport.
func (t *transport) ServeMessage(stream *h2grpc.Stream, data []byte) error {
	p, err := message.ParsePayload(data)
	if err != nil {
		return err
	}
	if p.DecodingCost() > maxStreamMessageCost {
		return errTooManyValues
	}
	if p.Type == typeSetup {
		if !t.handleSetup(stream, &p) {
			stream.End()
			t.closeAfterGrace()
		}
	} else if c := t.client(); c != nil { // messages before the setup request are ignored
		c.touch()
		c.handleAck(&p)
	}
	return nil
}

// handleSetup registers the connection if it is not registered yet, and ignores a request that
// cannot be decoded. It returns false if the client is turned away, as when the server is starting or
// stopping.
func (t *transport) handleSetup(stream *h2grpc.Stream, p *message.Payload) bool {
	s := t.server
	var r setupRequest
	if err := s.decodeSetup(p.Body, &r); err != nil {
		s.o.Log.Debug("failed to decode connection setup request", "address", t.remote, "error", err)
		return true
	}
	if s.isTooEarly(r.Labels["module"]) || !s.isStarted() || s.stopping() {
		return false
	}
	c := t.client()
	if c == nil {
		c = t.newConn(stream, p, &r)
		if !s.register(c) {
			return false
		}
		t.setupTimer.Stop()
		t.chargeSetup(c)
	}
	c.touch()
	if r.Abilities != nil {
		c.sendAbilities(stream)
	}
	return true
}

// isTooEarly reports whether a client must connect again because its module is not ready. The Go
// SDK restores its registrations and subscriptions only once, right after it connects. The Java SDK
// would stay on this node and report configs as missing, although other nodes can serve them.
func (s *Server) isTooEarly(module message.Text) bool {
	switch module {
	case moduleNaming:
		return s.o.Off != middleware.Naming && !s.o.Naming.Ready()
	case moduleAI:
		return s.isTooEarly(moduleNaming) || s.isTooEarly(moduleConfig)
	case moduleConfig:
		inCluster := s.o.Place != nil
		return s.o.Off != middleware.Config && inCluster && s.o.Ready != nil && s.o.Ready() != nil
	default:
		return false
	}
}

// sendAbilities sends the server's ability table. An SDK that sent its own table drops the
// connection if it does not receive one.
func (c *Conn) sendAbilities(stream *h2grpc.Stream) {
	body := `{"headers":{},"abilityTable":` + c.server.abilityTable(c) + `,"module":"internal"}`
	ack := &message.Payload{Type: typeSetupAck, ClientIP: c.server.o.Self, Body: []byte(body)}
	if !stream.TrySend(ack.Append(nil)) {
		c.server.o.Log.Debug("failed to send server abilities to client", "connection", c.ID)
	}
}

func (t *transport) newConn(stream *h2grpc.Stream, p *message.Payload, r *setupRequest) *Conn {
	c := &Conn{
		ID: t.id, Remote: t.remote, ClientIP: truncateLabel(p.ClientIP),
		Version: truncateLabel(string(r.Version)), Tenant: truncateLabel(string(r.Tenant)), Labels: map[string]string{}, Created: time.Now(),
		server: t.server, transport: t, stream: stream,
	}
	c.v3 = r.isV3()
	c.proxied = slices.ContainsFunc(stream.Metadata(), func(f hpack.HeaderField) bool { return machine.IsProxyHeader(http.CanonicalHeaderKey(f.Name)) })
	for k, v := range r.Labels {
		if len(c.Labels) < maxLabels {
			c.Labels[truncateLabel(k)] = truncateLabel(string(v))
		}
	}
	c.viewer = config.Viewer{IP: c.ClientIP, Labels: config.LabelsOf(c.Labels, c.Version)}
	c.App = c.Labels["AppName"]
	if c.App == "" {
		c.App = "-"
	}
	return c
}

// truncateLabel limits s to maxLabelBytes. The result does not keep a longer s in memory.
func truncateLabel(s string) string {
	if len(s) <= maxLabelBytes {
		return s
	}
	return strings.Clone(s[:maxLabelBytes])
}

// handleAck completes the push that p acknowledges, and ignores any other message. It disregards
// p.Type because SDKs mix up the response types.
func (c *Conn) handleAck(p *message.Payload) {
	var a pushAck
	if err := c.server.decodeAck(p.Body, &a); err != nil || a.RequestID == "" {
		return
	}
	if seq, err := strconv.ParseInt(string(a.RequestID), 10, 64); err == nil {
		c.link.Ack(seq, a.ResultCode == nil || *a.ResultCode == codeOK)
	}
}
