package nodetest_test

import (
	"context"
	"encoding/json"
	"errors"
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

// wire is the codec of an SDK.
type wire struct{}

func (wire) Name() string { return "proto" }

func (wire) Marshal(v any) (mem.BufferSlice, error) {
	p, ok := v.(*rpc.Payload)
	if !ok {
		return nil, errors.New("no payload")
	}
	return mem.BufferSlice{mem.SliceBuffer(p.Append(nil))}, nil
}

func (wire) Unmarshal(b mem.BufferSlice, v any) (err error) {
	p, ok := v.(*rpc.Payload)
	if !ok {
		return errors.New("no payload")
	}
	*p, err = rpc.ParsePayload(b.Materialize())
	return err
}

// sdk is a client of the gRPC generation.
type sdk struct {
	t      *testing.T
	conn   *grpc.ClientConn
	stream grpc.ClientStream
	header map[string]string
	silent bool // answers no push
	pushes chan rpc.Payload
	closed chan struct{} // its stream has ended
}

// dial opens a connection to a node and says what it is for.
func dial(t *testing.T, l *nodetest.Lab, m *nodetest.Member, module string) *sdk {
	t.Helper()
	s, _ := dialAs(t, l, m, module, `"clientVersion":"Nacos-Java-Client:v2.5.1","abilityTable":{}`)
	return s
}

// connect opens a connection without its stream.
func connect(t *testing.T, l *nodetest.Lab, m *nodetest.Member) *sdk {
	t.Helper()
	host, _, err := net.SplitHostPort(m.Addr())
	if err != nil {
		t.Fatal(err)
	}
	from := l.Net.Host("10.1.0.1:5000")
	s := &sdk{t: t, pushes: make(chan rpc.Payload, 1000), closed: make(chan struct{})}
	s.conn, err = grpc.NewClient("passthrough:///"+host+":9848",
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy(),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(wire{})),
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) { return from.Dial(ctx, addr) }))
	if err != nil {
		t.Fatal(err)
	}
	if p := s.ask("ServerCheckRequest", `{}`); p.Type != "ServerCheckResponse" {
		t.Fatalf("ServerCheck was answered with %s %s", p.Type, p.Body)
	}
	return s
}

// dialAs is dial with members of the setup. It returns the server's abilities, too.
func dialAs(t *testing.T, l *nodetest.Lab, m *nodetest.Member, module, setup string) (*sdk, rpc.Payload) {
	t.Helper()
	s := connect(t, l, m)
	var err error
	s.stream, err = s.conn.NewStream(context.WithoutCancel(t.Context()), &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, "/BiRequestStream/requestBiStream")
	if err != nil {
		t.Fatal(err)
	}
	s.say("ConnectionSetupRequest", `{"labels":{"source":"sdk","module":"`+module+`","AppName":"test"},`+setup+`}`)
	go s.listen()
	p := s.next()
	if p.Type != "SetupAckRequest" {
		t.Fatalf("the first push is %s", p.Type)
	}
	return s, p
}

func (s *sdk) say(kind, body string) {
	if err := s.stream.SendMsg(&rpc.Payload{Type: kind, ClientIP: "10.1.0.1", Body: []byte(body)}); err != nil {
		s.t.Errorf("%s: %v", kind, err)
	}
}

// listen takes pushes and acknowledges them.
func (s *sdk) listen() {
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

func (s *sdk) next() rpc.Payload {
	s.t.Helper()
	select {
	case p := <-s.pushes:
		return p
	case <-time.After(10 * time.Second):
		s.t.Fatal("no push came")
		return rpc.Payload{}
	}
}

// until takes pushes until one holds text.
func (s *sdk) until(text string) {
	s.t.Helper()
	for !strings.Contains(string(s.next().Body), text) { //nolint:revive // next fails the test in time
	}
}

// ask is a unary call.
func (s *sdk) ask(kind, body string) rpc.Payload {
	s.t.Helper()
	p, err := s.try(kind, body)
	if err != nil {
		s.t.Fatalf("%s: %v", kind, err)
	}
	return p
}

func (s *sdk) try(kind, body string) (p rpc.Payload, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.t.Context()), 3*time.Second)
	defer cancel()
	err = s.conn.Invoke(ctx, "/Request/request", &rpc.Payload{Type: kind, ClientIP: "10.1.0.1", Headers: s.header, Body: []byte(body)}, &p)
	return p, err
}

// ok asks what has to succeed, and returns the body of the answer.
func (s *sdk) ok(kind, body string) string {
	s.t.Helper()
	p := s.ask(kind, body)
	if !strings.Contains(string(p.Body), `"resultCode":200`) {
		s.t.Fatalf("%s %s was answered with %s %s", kind, body, p.Type, p.Body)
	}
	return string(p.Body)
}

func (s *sdk) register(service, ip string) {
	s.t.Helper()
	s.ok("InstanceRequest", inService(service, `"type":"registerInstance","instance":`+at(ip)))
}

func at(ip string) string { return `{"ip":"` + ip + `","port":80,"clusterName":"DEFAULT"}` }

func inService(name, rest string) string {
	return `{"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":"` + name + `",` + rest + `}`
}

func (s *sdk) close() {
	_ = s.conn.Close()
	<-s.closed
}
