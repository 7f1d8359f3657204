package nodetest_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/controller/rpc/message"
	"github.com/pharos-registry/pharos/test/support/grpcclient"
)

// sdk is a minimal gRPC client that behaves like a Nacos SDK.
type sdk struct {
	t      *testing.T
	conn   *grpcclient.Client
	stream *grpcclient.Stream
	header map[string]string
	silent bool // do not acknowledge pushes
	pushes chan message.Payload
	closed chan struct{} // closed when the stream has ended
}

const javaClient = grpcclient.Java2

// sdkTimeout limits each request and the setup.
const sdkTimeout = 3 * time.Second

// dial connects to a node as a Java SDK and sets up the stream. module is the connection's label,
// such as "naming" or "config".
func dial(t *testing.T, l *nodetest.Lab, m *nodetest.Member, module string) *sdk {
	t.Helper()
	s, _ := dialAs(t, l, m, module, javaClient)
	return s
}

// clientHost is the address of all gRPC clients on the in-memory network.
const clientHost = "10.1.0.1:5000"

func grpcAddr(m *nodetest.Member) string { return strings.Replace(m.Addr(), ":8848", ":9848", 1) }

// connect opens a connection without setting up its stream.
func connect(t *testing.T, l *nodetest.Lab, m *nodetest.Member) *sdk {
	t.Helper()
	s, err := tryConnect(t, l, m)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func tryConnect(t *testing.T, l *nodetest.Lab, m *nodetest.Member) (_ *sdk, err error) {
	t.Helper()
	s := &sdk{t: t, pushes: make(chan message.Payload, 1000), closed: make(chan struct{})}
	s.conn, err = grpcclient.New(grpcAddr(m), grpcclient.Options{Dial: l.Net.Host(clientHost).Dial, IP: "10.1.0.1", Timeout: sdkTimeout, NoKeepAlive: true})
	if err != nil {
		return nil, err
	}
	if err := s.conn.Check(context.WithoutCancel(t.Context())); err != nil {
		return nil, errors.Join(err, s.conn.Close())
	}
	return s, nil
}

// dialAs is like dial, but puts the JSON members in setup into the setup request. It also returns
// the server's abilities.
func dialAs(t *testing.T, l *nodetest.Lab, m *nodetest.Member, module, setup string) (*sdk, message.Payload) {
	t.Helper()
	s := connect(t, l, m)
	p, err := s.setUp(module, setup)
	if err != nil {
		t.Fatal(err)
	}
	return s, p
}

// tryDial is dial for a node that may be unavailable.
func tryDial(t *testing.T, l *nodetest.Lab, m *nodetest.Member, module string) (*sdk, error) {
	t.Helper()
	s, err := tryConnect(t, l, m)
	if err != nil {
		return nil, err
	}
	if _, err := s.setUp(module, javaClient); err != nil {
		return nil, errors.Join(err, s.conn.Close())
	}
	return s, nil
}

// setUp opens the stream, and returns the server's abilities.
func (s *sdk) setUp(module, setup string) (p message.Payload, err error) {
	timeout := time.After(sdkTimeout)
	s.stream, err = s.conn.SetUp(context.WithoutCancel(s.t.Context()), grpcclient.Setup{Module: module, Labels: map[string]string{"AppName": "test"}, SDK: setup})
	if err != nil {
		close(s.closed)
		<-timeout // a rejected client does not retry immediately
		return p, err
	}
	go s.receivePushes()
	return s.stream.Abilities, nil
}

// receivePushes queues pushes until the stream ends, and acknowledges them unless s.silent is set.
func (s *sdk) receivePushes() {
	defer close(s.closed)
	for p := range s.stream.Pushes {
		if !s.silent {
			s.stream.Ack(p)
		}
		s.pushes <- p
	}
}

func (s *sdk) nextPush() message.Payload {
	s.t.Helper()
	select {
	case p := <-s.pushes:
		return p
	case <-time.After(10 * time.Second):
		s.t.Fatal("no push came")
		return message.Payload{}
	}
}

// waitForPush consumes pushes until one contains text.
func (s *sdk) waitForPush(text string) {
	s.t.Helper()
	for !strings.Contains(string(s.nextPush().Body), text) { //nolint:revive // nextPush fails the test on a timeout
	}
}

// request sends a unary request, and fails the test on a transport error.
func (s *sdk) request(kind, body string) message.Payload {
	s.t.Helper()
	p, err := s.tryRequest(kind, body)
	if err != nil {
		s.t.Fatalf("%s: %v", kind, err)
	}
	return p
}

func (s *sdk) tryRequest(kind, body string) (p message.Payload, err error) {
	return s.conn.Call(context.WithoutCancel(s.t.Context()), kind, body, s.header)
}

// mustRequest sends a request that must succeed, and returns the response body.
func (s *sdk) mustRequest(kind, body string) string {
	s.t.Helper()
	p := s.request(kind, body)
	if !strings.Contains(string(p.Body), `"resultCode":200`) {
		s.t.Fatalf("%s %s was answered with %s %s", kind, body, p.Type, p.Body)
	}
	return string(p.Body)
}

func (s *sdk) register(service, ip string) {
	s.t.Helper()
	s.mustRequest("InstanceRequest", serviceRequest(service, `"type":"registerInstance","instance":`+instanceJSON(ip)))
}

func instanceJSON(ip string) string { return `{"ip":"` + ip + `","port":80,"clusterName":"DEFAULT"}` }

func serviceRequest(name, rest string) string {
	return `{"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":"` + name + `",` + rest + `}`
}

func (s *sdk) close() {
	_ = s.conn.Close()
	<-s.closed
}

func (s *sdk) succeeds(kind, body string) bool {
	p, err := s.tryRequest(kind, body)
	return err == nil && strings.Contains(string(p.Body), `"resultCode":200`)
}
