//go:build linux

package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/pharos-registry/pharos/test/conformance"
)

// rpcConn is the connection of a gRPC SDK to one node.
type rpcConn struct {
	node   *node
	pid    int32 // the node's process ID when the connection was opened
	ip     string
	conn   *grpc.ClientConn
	closed chan struct{} // closed when the stream has ended, or the node has told the client to move
}

// dialRPC opens a connection for the client at ip. It acknowledges each push and then passes it to
// pushed, which may be nil.
func (n *node) dialRPC(ctx context.Context, ip string, pushed func(kind string, body []byte)) (*rpcConn, error) {
	host, _, _ := net.SplitHostPort(n.Addr())
	conn, err := grpc.NewClient("passthrough:///"+net.JoinHostPort(host, strconv.Itoa(n.Port+1000)), grpc.WithNoProxy(),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.ForceCodec(conformance.PayloadCodec{})))
	if err != nil {
		return nil, err
	}
	c := &rpcConn{node: n, pid: n.pid.Load(), ip: ip, conn: conn, closed: make(chan struct{})}
	defer time.AfterFunc(requestTimeout, func() { _ = conn.Close() }).Stop()
	stream, err := c.setUp(ctx)
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	go func() {
		defer close(c.closed)
		var m conformance.Payload
		for stream.RecvMsg(&m) == nil {
			var push struct{ RequestID string }
			_ = json.Unmarshal(m.Body, &push) // without an ID the node pushes again
			ack := fmt.Appendf(nil, `{"resultCode":200,"requestId":%q}`, push.RequestID)
			_ = stream.SendMsg(&conformance.Payload{Type: strings.TrimSuffix(m.Type, "Request") + "Response", Body: ack}) // the next read fails too
			if m.Type == "ConnectResetRequest" {
				return
			}
			if pushed != nil {
				pushed(m.Type, m.Body)
			}
		}
	}()
	return c, nil
}

func (c *rpcConn) setUp(ctx context.Context) (grpc.ClientStream, error) {
	const setup = `{"clientVersion":"Nacos-Java-Client:v2.5.1","tenant":"","abilityTable":{},"labels":{"source":"sdk","module":"naming","AppName":"load"}}`
	if _, err := c.call(ctx, "ServerCheckRequest", "{}"); err != nil {
		return nil, err
	}
	stream, err := c.conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, "/BiRequestStream/requestBiStream")
	if err != nil {
		return nil, err
	}
	if err := stream.SendMsg(&conformance.Payload{Type: "ConnectionSetupRequest", ClientIP: c.ip, Body: []byte(setup)}); err != nil {
		return nil, err
	}
	return stream, stream.RecvMsg(&conformance.Payload{})
}

// call sends a request and returns the body of the response, which may come with an error.
func (c *rpcConn) call(ctx context.Context, kind, body string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var response conformance.Payload
	if err := c.conn.Invoke(ctx, "/Request/request", &conformance.Payload{Type: kind, ClientIP: c.ip, Body: []byte(body)}, &response); err != nil {
		return nil, err
	}
	if response.Type == "ErrorResponse" { // its error codes have other meanings
		return nil, fmt.Errorf("%s failed: %s", kind, response.Body)
	}
	if !strings.Contains(string(response.Body), `"resultCode":200`) {
		return response.Body, fmt.Errorf("%s failed: %s", kind, response.Body)
	}
	return response.Body, nil
}

// ok is call for a caller that needs only to know whether the request succeeded.
func (c *rpcConn) ok(ctx context.Context, kind, body string) bool {
	_, err := c.call(ctx, kind, body)
	return err == nil
}

func (c *rpcConn) close() {
	_ = c.conn.Close() // the connection is no longer used
	<-c.closed
}

// namingRequest returns the body of a request about a service, with further JSON members.
func namingRequest(service, members string) string {
	return fmt.Sprintf(`{"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":%q,%s}`, service, members)
}
