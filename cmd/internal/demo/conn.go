package demo

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/pharos-registry/pharos/controller/rpc/message"
)

const (
	requestTimeout = 30 * time.Second
	resultOK       = 200
	configNotFound = 300 // the error code of a query for a missing config
)

// object is a JSON object.
type object = map[string]any

// response holds the response fields that the fleet uses.
type response struct {
	ResultCode     int
	ErrorCode      int
	Message        string
	Content        string
	MD5            string
	ChangedConfigs []struct{}
}

// conn is a connection that uses the gRPC protocol of the Nacos SDKs.
type conn struct {
	of     *instance
	client *grpc.ClientConn
	stream grpc.ClientStream
}

// dial opens a connection for the module "naming" or "config", and waits until the server has
// registered it. The connection's stream ends when ctx is done. The caller must close the connection.
func dial(ctx context.Context, address, module string, in *instance) (*conn, error) {
	client, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithNoProxy(), grpc.WithDefaultCallOptions(grpc.ForceCodec(codec{})))
	if err != nil {
		return nil, err
	}
	c := &conn{of: in, client: client}
	defer time.AfterFunc(requestTimeout, c.close).Stop()
	if err := c.setUp(ctx, module); err != nil {
		c.close()
		return nil, fmt.Errorf("connect to %s: %w", address, err)
	}
	return c, nil
}

func (c *conn) setUp(ctx context.Context, module string) (err error) {
	c.stream, err = c.client.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, "/BiRequestStream/requestBiStream")
	if err != nil {
		return err
	}
	labels := object{"source": "sdk", "module": module, "AppName": c.of.app.name}
	setup := object{"clientVersion": "Pharos-Demo", "labels": labels, "abilityTable": object{}}
	if err := c.stream.SendMsg(c.payload("ConnectionSetupRequest", setup)); err != nil {
		return err
	}
	return c.stream.RecvMsg(new(message.Payload)) // the server responds with its own ability table
}

func (c *conn) close() { _ = c.client.Close() }

func (c *conn) payload(kind string, body object) *message.Payload {
	encoded, _ := json.Marshal(body) // strings, integers and booleans always encode
	return &message.Payload{Type: kind, ClientIP: c.of.ip, Headers: map[string]string{"app": c.of.app.name}, Body: encoded}
}

// call sends a request. If the server rejects it, call returns the response together with an error.
func (c *conn) call(ctx context.Context, kind string, body object) (r response, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var p message.Payload
	if err := c.client.Invoke(ctx, "/Request/request", c.payload(kind, body), &p); err != nil {
		return r, fmt.Errorf("send %s: %w", kind, err)
	}
	if err := json.Unmarshal(p.Body, &r); err != nil {
		return r, fmt.Errorf("decode the response to %s: %w", kind, err)
	}
	if r.ResultCode != resultOK {
		return r, fmt.Errorf("the server rejected %s: %s", kind, r.Message)
	}
	return r, nil
}

// receive acknowledges pushes and signals config changes, until the stream ends or the server
// requests a reconnect.
func (c *conn) receive(configChanged chan<- struct{}) error {
	for {
		var push message.Payload
		if err := c.stream.RecvMsg(&push); err != nil {
			return err
		}
		var head struct{ RequestID string }
		if err := json.Unmarshal(push.Body, &head); err != nil {
			return fmt.Errorf("decode %s: %w", push.Type, err)
		}
		ack := c.payload(strings.TrimSuffix(push.Type, "Request")+"Response", object{"resultCode": resultOK, "requestId": head.RequestID})
		if err := c.stream.SendMsg(ack); err != nil {
			return err
		}
		switch push.Type {
		case "ConnectResetRequest":
			return fmt.Errorf("the server sent %s", push.Type)
		case "ConfigChangeNotifyRequest":
			select {
			case configChanged <- struct{}{}:
			default: // a reload is already pending
			}
		}
	}
}

// codec adapts the server's payload encoding to the gRPC library.
type codec struct{}

func (codec) Name() string                  { return "proto" }
func (codec) Marshal(v any) ([]byte, error) { return v.(*message.Payload).Append(nil), nil }

func (codec) Unmarshal(b []byte, v any) (err error) {
	*v.(*message.Payload), err = message.ParsePayload(bytes.Clone(b))
	return err
}
