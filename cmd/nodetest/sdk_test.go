package nodetest_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/mem"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/controller/rpc"
)

// payloadCodec is the gRPC codec for Nacos payloads.
type payloadCodec struct{}

func (payloadCodec) Name() string { return "proto" }

func (payloadCodec) Marshal(v any) (mem.BufferSlice, error) {
	p, ok := v.(*rpc.Payload)
	if !ok {
		return nil, errors.New("no payload")
	}
	return mem.BufferSlice{mem.SliceBuffer(p.Append(nil))}, nil
}

func (payloadCodec) Unmarshal(b mem.BufferSlice, v any) (err error) {
	p, ok := v.(*rpc.Payload)
	if !ok {
		return errors.New("no payload")
	}
	*p, err = rpc.ParsePayload(b.Materialize())
	return err
}

// sdk is a minimal gRPC client that behaves like a Nacos SDK.
type sdk struct {
	t      *testing.T
	conn   *grpc.ClientConn
	stream grpc.ClientStream
	header map[string]string
	silent bool // do not acknowledge pushes
	pushes chan rpc.Payload
	closed chan struct{} // closed when the stream has ended
}

const javaClient = `"clientVersion":"Nacos-Java-Client:v2.5.1","abilityTable":{}`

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
	from := l.Net.Host(clientHost)
	s := &sdk{t: t, pushes: make(chan rpc.Payload, 1000), closed: make(chan struct{})}
	s.conn, err = grpc.NewClient("passthrough:///"+grpcAddr(m),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy(),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(payloadCodec{})),
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) { return from.Dial(ctx, addr) }))
	if err != nil {
		return nil, err
	}
	if p, err := s.tryRequest("ServerCheckRequest", `{}`); err != nil || p.Type != "ServerCheckResponse" {
		return nil, errors.Join(fmt.Errorf("ServerCheck returned %q %s", p.Type, p.Body), err, s.conn.Close())
	}
	return s, nil
}

// dialAs is like dial, but puts the JSON members in setup into the setup request. It also returns
// the server's abilities.
func dialAs(t *testing.T, l *nodetest.Lab, m *nodetest.Member, module, setup string) (*sdk, rpc.Payload) {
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
func (s *sdk) setUp(module, setup string) (p rpc.Payload, err error) {
	s.stream, err = s.conn.NewStream(context.WithoutCancel(s.t.Context()), &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, "/BiRequestStream/requestBiStream")
	if err != nil {
		return p, err
	}
	body := `{"labels":{"source":"sdk","module":"` + module + `","AppName":"test"},` + setup + `}`
	if err := s.stream.SendMsg(&rpc.Payload{Type: "ConnectionSetupRequest", ClientIP: "10.1.0.1", Body: []byte(body)}); err != nil {
		return p, err
	}
	go s.receivePushes()
	select {
	case p = <-s.pushes:
	case <-time.After(3 * time.Second):
	}
	if p.Type != "SetupAckRequest" {
		return p, fmt.Errorf("the first push is %q", p.Type)
	}
	return p, nil
}

// receivePushes queues pushes until the stream ends, and acknowledges them unless s.silent is set.
func (s *sdk) receivePushes() {
	defer close(s.closed)
	for {
		var p rpc.Payload
		if s.stream.RecvMsg(&p) != nil {
			return
		}
		var head struct {
			ID string `json:"requestId"`
		}
		_ = json.Unmarshal(p.Body, &head)
		if head.ID != "" && !s.silent {
			_ = s.stream.SendMsg(&rpc.Payload{Type: "NotifySubscriberResponse", Body: []byte(`{"resultCode":200,"requestId":"` + head.ID + `"}`)})
		}
		s.pushes <- p
	}
}

func (s *sdk) nextPush() rpc.Payload {
	s.t.Helper()
	select {
	case p := <-s.pushes:
		return p
	case <-time.After(10 * time.Second):
		s.t.Fatal("no push came")
		return rpc.Payload{}
	}
}

// waitForPush consumes pushes until one contains text.
func (s *sdk) waitForPush(text string) {
	s.t.Helper()
	for !strings.Contains(string(s.nextPush().Body), text) { //nolint:revive // nextPush fails the test on a timeout
	}
}

// request sends a unary request, and fails the test on a transport error.
func (s *sdk) request(kind, body string) rpc.Payload {
	s.t.Helper()
	p, err := s.tryRequest(kind, body)
	if err != nil {
		s.t.Fatalf("%s: %v", kind, err)
	}
	return p
}

func (s *sdk) tryRequest(kind, body string) (p rpc.Payload, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.t.Context()), 3*time.Second)
	defer cancel()
	err = s.conn.Invoke(ctx, "/Request/request", &rpc.Payload{Type: kind, ClientIP: "10.1.0.1", Headers: s.header, Body: []byte(body)}, &p)
	return p, err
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
