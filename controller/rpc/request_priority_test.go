package rpc

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/controller/rpc/message"
	"github.com/pharos-registry/pharos/middleware"
)

func TestOnlyAbandonedReadsAreDropped(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	want := map[string]error{"ServiceQueryRequest": errAbandoned, "ConfigQueryRequest": errAbandoned, "ConfigBatchListenRequest": errAbandoned}
	for _, kind := range append(new(Naming).Types(), new(Configs).Types()...) {
		if kind.inMemory {
			c := Call{Type: &kind, Conn: &Conn{}, transport: &transport{}, payload: &message.Payload{}}
			if _, err := c.awaitTurn(ctx); !errors.Is(err, want[kind.Name]) {
				t.Errorf("%s: got %v, want %v", kind.Name, err, want[kind.Name])
			}
		}
	}
}

func TestRetriesOfALargeReadDoNotPileUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		read := &Type{Access: middleware.Access{Action: middleware.Read}, inMemory: true}
		c := Call{Type: read, Conn: &Conn{}, transport: &transport{}, payload: &message.Payload{Body: make([]byte, largeReadBytes+1)}}
		for i, want := range []error{nil, errAbandoned, nil} {
			done, err := c.awaitTurn(t.Context())
			if !errors.Is(err, want) {
				t.Fatalf("attempt %d: got %v, want %v", i, err, want)
			}
			if i == 0 {
				time.AfterFunc(sdkTimeout+time.Second, done)
			}
		}
	})
}

func TestConfigClientsAvoidAStartingNode(t *testing.T) {
	var notReady error
	s := Server{o: Options{Ready: func() error { return notReady }, Place: func() (int, int) { return 0, 3 }}}
	for _, notReady = range []error{errStarting, nil} {
		if got := s.isTooEarly(moduleConfig); got != (notReady != nil) {
			t.Errorf("with readiness error %v, the client is turned away: %v", notReady, got)
		}
	}
}
