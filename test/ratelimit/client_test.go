// Package ratelimit tests the per-client rate limit against the pharos binary, over HTTP and gRPC.
package ratelimit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/pharos-registry/pharos/controller/rpc/message"
	"github.com/pharos-registry/pharos/test/server"
	"github.com/pharos-registry/pharos/test/wait"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// client sends requests to a server from one loopback address.
type client struct {
	t      *testing.T
	server *server.Server
	dialer *net.Dialer
	http   *http.Client
	grpc   *grpc.ClientConn  // nil until connectGRPC
	header map[string]string // sent with every request
}

func newClient(t *testing.T, s *server.Server, ip string) *client {
	t.Helper()
	d := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}
	transport := &http.Transport{DialContext: d.DialContext}
	t.Cleanup(transport.CloseIdleConnections)
	return &client{t: t, server: s, dialer: d, http: &http.Client{Transport: transport, Timeout: wait.Limit}, header: map[string]string{}}
}

// call sends an HTTP request and returns the status and the response body, separated by a space.
func (c *client) call(method, target string) string {
	req, err := http.NewRequestWithContext(c.t.Context(), method, c.server.URL(target), http.NoBody)
	if err != nil {
		return err.Error()
	}
	for name, value := range c.header {
		req.Header.Set(name, value)
	}
	res, err := c.http.Do(req)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = res.Body.Close() }()
	b, _ := io.ReadAll(res.Body)
	return fmt.Sprintf("%d %s", res.StatusCode, b)
}

type codec struct{}

func (codec) Name() string                  { return "proto" }
func (codec) Marshal(v any) ([]byte, error) { return v.(*message.Payload).Append(nil), nil }

func (codec) Unmarshal(b []byte, v any) (err error) {
	*v.(*message.Payload), err = message.ParsePayload(bytes.Clone(b))
	return err
}

// connectGRPC opens a gRPC connection as an SDK does, and returns c.
func (c *client) connectGRPC() *client {
	c.t.Helper()
	var err error
	c.grpc, err = grpc.NewClient(fmt.Sprint("passthrough:///127.0.0.1:", c.server.Port+1000),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.ForceCodec(codec{})),
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
			return c.dialer.DialContext(ctx, "tcp", addr)
		}))
	must(c.t, err)
	c.t.Cleanup(func() { _ = c.grpc.Close() })
	stream, err := c.grpc.NewStream(c.t.Context(), &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, "/BiRequestStream/requestBiStream")
	must(c.t, err)
	must(c.t, stream.SendMsg(c.payload("ConnectionSetupRequest", `"clientVersion":"Nacos-Java-Client:v2.5.1","labels":{"source":"sdk"}`)))
	wait.Eventually(c.t, func() error {
		if got := c.invoke("HealthCheckRequest", ""); !strings.Contains(got, grpcOK) {
			return errors.New(got)
		}
		return nil
	})
	return c
}

// payload returns a request in which every client reports the same address.
func (c *client) payload(kind, fields string) *message.Payload {
	return &message.Payload{Type: kind, ClientIP: "127.0.0.3", Headers: c.header, Body: []byte("{" + fields + "}")}
}

// invoke sends a gRPC request and returns the type and the body of the response, separated by a
// space.
func (c *client) invoke(kind, fields string) string {
	ctx, cancel := context.WithTimeout(c.t.Context(), wait.Limit)
	defer cancel()
	var p message.Payload
	if err := c.grpc.Invoke(ctx, "/Request/request", c.payload(kind, fields), &p); err != nil {
		return err.Error()
	}
	return p.Type + " " + string(p.Body)
}

// flood calls send n times concurrently, and returns the responses.
func flood(n int, send func() string) []string {
	responses := make([]string, n)
	var wg sync.WaitGroup
	for i := range responses {
		wg.Go(func() { responses[i] = send() })
	}
	wg.Wait()
	return responses
}

// count returns the number of responses that contain text.
func count(responses []string, text string) (n int) {
	for _, r := range responses {
		if strings.Contains(r, text) {
			n++
		}
	}
	return n
}

// wantAll checks that all responses contain text.
func wantAll(t *testing.T, what, text string, responses ...string) {
	t.Helper()
	if count(responses, text) != len(responses) {
		t.Errorf("%s: want %s in all of %q", what, text, responses)
	}
}
