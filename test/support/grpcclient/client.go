// Package grpcclient is a test client that speaks the gRPC protocol of the Nacos SDKs. With a custom
// dialer it also works under fake time.
package grpcclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/pharos-registry/pharos/controller/rpc/message"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// Java2 is the version and the ability table of a 2.x Java SDK, as JSON members.
const Java2 = `"clientVersion":"Nacos-Java-Client:v2.5.1","abilityTable":{}`

// Options configures a client. All fields are optional.
type Options struct {
	Dial    func(ctx context.Context, address string) (net.Conn, error)
	TLS     *tls.Config   // nil for plaintext
	IP      string        // the address that the client reports for itself
	Timeout time.Duration // for each request and for the setup; defaults to wait.Limit

	UserAgent      string // the start of the header user-agent
	AcceptEncoding string // the header grpc-accept-encoding; the client can decode only gzip

	// NoKeepAlive disables the health checks of an idle client, for tests that send their own or
	// simulate a frozen process.
	NoKeepAlive bool
}

// Setup describes the client to the server.
type Setup struct {
	Module string            // such as "naming" or "config"
	Labels map[string]string // in addition to source and module
	SDK    string            // JSON members, which must include abilityTable; defaults to Java2
}

// Client is a connection to one server.
type Client struct {
	conn *grpc.ClientConn
	o    Options
	used atomic.Bool // a request has completed in the current period of keepAlive
}

// New returns a client that connects on first use. The caller must close it.
func New(address string, o Options) (*Client, error) {
	creds := insecure.NewCredentials()
	if o.TLS != nil {
		creds = credentials.NewTLS(o.TLS)
	}
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(creds), grpc.WithNoProxy(), grpc.WithUserAgent(o.UserAgent),
		grpc.WithDecompressor(grpc.NewGZIPDecompressor()), //nolint:staticcheck // its replacement makes every client in the process announce gzip
		grpc.WithContextDialer(o.Dial), grpc.WithDefaultCallOptions(grpc.ForceCodec(codec{})))
	if err != nil {
		return nil, err
	}
	o.Timeout = cmp.Or(o.Timeout, wait.Limit)
	return &Client{conn: conn, o: o}, nil
}

// Connect calls New and SetUp, and fails the test on an error. The client closes when the test ends.
func Connect(tb testing.TB, address string, o Options, setup Setup) (*Client, *Stream) {
	tb.Helper()
	c, err := New(address, o)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = c.Close() })
	s, err := c.SetUp(tb.Context(), setup)
	if err != nil {
		tb.Fatal(err)
	}
	return c, s
}

// Close closes the connection and ends its stream.
func (c *Client) Close() error { return c.conn.Close() }

// Call sends a request. It returns an error only if no response arrives.
func (c *Client) Call(ctx context.Context, kind, body string, headers map[string]string) (response message.Payload, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.o.Timeout)
	defer cancel()
	err = c.conn.Invoke(c.withEncoding(ctx), "/Request/request", &message.Payload{Type: kind, ClientIP: c.o.IP, Headers: headers, Body: []byte(body)}, &response)
	c.used.Store(true)
	return response, err
}

func (c *Client) withEncoding(ctx context.Context) context.Context {
	if c.o.AcceptEncoding == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, "grpc-accept-encoding", c.o.AcceptEncoding)
}

// Check sends the ServerCheckRequest with which an SDK tests a server before the setup.
func (c *Client) Check(ctx context.Context) error {
	p, err := c.Call(ctx, "ServerCheckRequest", "{}", nil)
	if err == nil && (p.Type != "ServerCheckResponse" || !bytes.Contains(p.Body, []byte(`"resultCode":200`))) {
		return fmt.Errorf("the server check returned %s %s, want success", p.Type, p.Body)
	}
	return err
}

// SetUp opens a stream that lasts until ctx is done, and waits until the server has registered the
// connection. It closes the client on a timeout. While the stream lasts, an idle client stays
// connected even if the test reads no pushes.
func (c *Client) SetUp(ctx context.Context, setup Setup) (*Stream, error) {
	defer time.AfterFunc(c.o.Timeout, func() { _ = c.Close() }).Stop()
	stream, err := c.conn.NewStream(c.withEncoding(ctx), &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, "/BiRequestStream/requestBiStream")
	if err != nil {
		return nil, fmt.Errorf("open the stream: %w", err)
	}
	labels := map[string]string{"source": "sdk", "module": setup.Module}
	maps.Copy(labels, setup.Labels)
	encoded, _ := json.Marshal(labels) // a map of strings always encodes
	s := &Stream{stream: stream, ip: c.o.IP}
	s.send("ConnectionSetupRequest", fmt.Appendf(nil, `{"labels":%s,%s}`, encoded, cmp.Or(setup.SDK, Java2)))
	if s.Abilities, err = s.Next(); err != nil {
		return nil, fmt.Errorf("wait for SetupAckRequest: %w", err)
	}
	if s.Abilities.Type != "SetupAckRequest" {
		return nil, fmt.Errorf("the first push is %q, want SetupAckRequest", s.Abilities.Type)
	}
	if !c.o.NoKeepAlive {
		go c.keepAlive(ctx, stream.Context().Done())
	}
	return s, nil
}

// keepAlive sends a health check after each idle period, as the SDKs do, until the stream has ended.
func (c *Client) keepAlive(ctx context.Context, ended <-chan struct{}) {
	const idlePeriod = 5 * time.Second
	for {
		c.used.Store(false)
		select {
		case <-ended:
			return
		case <-time.After(idlePeriod):
		}
		if !c.used.Load() {
			_, _ = c.Call(ctx, "HealthCheckRequest", "{}", nil) // the test's next request reports a lost connection
		}
	}
}

// Stream carries the server's pushes. The test decides whether and when to acknowledge each one.
type Stream struct {
	Abilities message.Payload // the server's SetupAckRequest

	ip     string
	sendMu sync.Mutex // gRPC allows one sender at a time
	stream grpc.ClientStream
}

// Next waits for the next push. It returns an error when the stream has ended.
func (s *Stream) Next() (push message.Payload, err error) {
	err = s.stream.RecvMsg(&push)
	return push, err
}

// Pushes iterates over the pushes until the stream ends.
func (s *Stream) Pushes(yield func(message.Payload) bool) {
	for {
		if p, err := s.Next(); err != nil || !yield(p) {
			return
		}
	}
}

// Ack acknowledges a push that has a request ID. It is safe for concurrent use.
func (s *Stream) Ack(push message.Payload) {
	var head struct{ RequestID string }
	if json.Unmarshal(push.Body, &head) == nil && head.RequestID != "" {
		s.send(strings.TrimSuffix(push.Type, "Request")+"Response", fmt.Appendf(nil, `{"resultCode":200,"requestId":%q}`, head.RequestID))
	}
}

func (s *Stream) send(kind string, body []byte) {
	s.sendMu.Lock()
	defer s.sendMu.Unlock()
	_ = s.stream.SendMsg(&message.Payload{Type: kind, ClientIP: s.ip, Body: body}) // a failure ends the stream, and Next reports it
}

type codec struct{}

func (codec) Name() string                  { return "proto" }
func (codec) Marshal(v any) ([]byte, error) { return v.(*message.Payload).Append(nil), nil }

func (codec) Unmarshal(b []byte, v any) (err error) {
	*v.(*message.Payload), err = message.ParsePayload(bytes.Clone(b))
	return err
}
