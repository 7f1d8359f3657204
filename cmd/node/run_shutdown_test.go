package node

import (
	"context"
	"net"
	"testing"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/controller/rpc"
	"github.com/pharos-registry/pharos/service/servicetest"
)

// lateContext imitates a goroutine that is scheduled late: it is canceled before its waiters wake.
type lateContext struct {
	context.Context //nolint:containedctx // it implements the interface

	wake <-chan struct{}
}

func (c lateContext) Done() <-chan struct{} { return c.wake }

func TestShutdownKeepsInstancesIfThePushHubStopsFirst(t *testing.T) {
	t.Parallel()
	tn := newNode(t, func(*settings.Settings) {})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	closed, done := make(chan struct{}), make(chan error, 1)
	tn.rpc.server.OnClosed(func(*rpc.Conn) { close(closed) })
	ctx, stop := context.WithCancel(t.Context())
	go func() { done <- tn.rpc.server.Serve(lateContext{ctx, closed}, l) }() //nolint:contextcheck // lateContext wraps ctx
	dialRPC(t, l.Addr().String(), "naming").call("InstanceRequest",
		`{"namespace":"public","groupName":"G","serviceName":"s","type":"registerInstance","instance":{"ip":"192.0.2.1","port":80}}`, "")

	stop()
	if err := tn.naming.hub.Run(ctx); err != nil { // closes the connection
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if got := len(tn.naming.service.View(servicetest.Service("public", "s")).Instances); got != 1 {
		t.Errorf("%d instances remain for the reconnecting provider, want 1", got)
	}
}
