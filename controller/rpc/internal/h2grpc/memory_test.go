package h2grpc_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc"

	"github.com/pharos-registry/pharos/middleware/conn"
)

const (
	backlogFull = "too many unfinished requests on this server"
	stalled     = "transfer stalled while other clients waited for memory"
)

// checkNoClaims fails the test unless the trusted pools are empty. Only then can one account fill
// half of a pool with two claims.
func (s *testServer) checkNoClaims(t *testing.T) {
	t.Helper()
	for name, pool := range map[string]*conn.Pool{"request": &s.memory.Trusted.Requests, "response": &s.memory.Trusted.Responses} {
		account := pool.Open(func() {})
		account.Charge(1)
		if _, ok := account.Reserve(poolSize/2-1, func() {}); !ok {
			t.Errorf("%s memory has leaked", name)
		}
	}
}

// beginLarge sends as much of a message of the largest size as the initial window allows.
func (c *rawClient) beginLarge(path string) error {
	start := make([]byte, 16<<10)
	binary.BigEndian.PutUint32(start[1:], maxMessage)
	return errors.Join(c.open(path), c.WriteData(c.lastID, false, start))
}

func (c *rawClient) discardOutput() { _, _ = io.Copy(io.Discard, c.conn) }

// The calls need several times the budget in each direction. No time may pass, because only a
// deadlock would need a timeout.
func TestLargeCallsWaitForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, start := startInMemory(t), time.Now()
		large := bytes.Repeat([]byte("a"), 1<<20)
		var calls sync.WaitGroup
		for range 3 {
			c := newClient(t, server.dial)
			call := func(request []byte, options ...grpc.CallOption) {
				var got []byte
				if err := c.Invoke(t.Context(), unaryMethod, request, &got, options...); err != nil || len(got) != len(large) {
					t.Errorf("got %d bytes, %v", len(got), err)
				}
			}
			for range 12 {
				calls.Go(func() { call(large) })
				calls.Go(func() { call(large, grpc.UseCompressor("gzip")) })
				calls.Go(func() { call(produce(len(large))) })
			}
		}
		calls.Wait()
		if time.Since(start) > 0 {
			t.Errorf("the calls took %v", time.Since(start))
		}
		synctest.Wait()
		server.checkNoClaims(t)
	})
}

func TestPausedClientGetsAllResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const calls = 30
		server := startInMemory(t)
		c := newRawClient(t, server.dial, http2.Setting{ID: http2.SettingInitialWindowSize, Val: 1 << 30})
		for range calls {
			must(t, c.call(produce(1<<20)))
		}
		time.Sleep(time.Minute)
		if _, _, queued := (<-server.conns).Usage(); queued > poolSize/2+calls*len(framed(nil)) {
			t.Errorf("%d bytes are queued", queued)
		}
		must(t, c.WriteWindowUpdate(0, 1<<30))
		for range calls {
			c.expect(t, "status 0")
		}
	})
}

func TestStalledClientsMakeRoom(t *testing.T) {
	upload, download := func(c *rawClient) error { return c.beginLarge(unaryMethod) }, func(c *rawClient) error { return c.call(produce(maxMessage)) }
	for _, tt := range []struct {
		name      string
		stall     func(*rawClient) error
		anonymous bool // whether the stalled clients are
		request   []byte
		delay     time.Duration
	}{
		{"requests", upload, false, make([]byte, maxMessage), 5 * time.Second},
		{"responses", download, false, produce(maxMessage), 5 * time.Second},
		{"a smaller request", upload, false, make([]byte, maxMessage/4), 0},
		{"another share", upload, true, make([]byte, maxMessage), 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server, start := startInMemory(t), time.Now()
				server.anonymous.Store(tt.anonymous)
				for range 4 {
					must(t, tt.stall(newRawClient(t, server.dial)))
					synctest.Wait()
				}
				server.anonymous.Store(false)
				must(t, newClient(t, server.dial).Invoke(t.Context(), unaryMethod, tt.request, new([]byte)))
				if time.Since(start) != tt.delay {
					t.Errorf("the call took %v, want %v", time.Since(start), tt.delay)
				}
				server.expectClosed(t, stalled, 5*time.Second-tt.delay)
			})
		})
	}
}

func TestFullBacklogDropsOldestConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := startInMemory(t)
		server.anonymous.Store(true)
		var clients []*rawClient
		for range 3 {
			c := newRawClient(t, server.dial)
			for range maxStreams - 1 {
				must(t, c.beginLarge(unaryMethod))
			}
			clients = append(clients, c)
		}
		server.expectClosed(t, backlogFull, 0)
		clients[0].expect(t, "GOAWAY ENHANCE_YOUR_CALM")
		must(t, clients[2].call(nil))
		clients[2].expect(t, "status 0")
	})
}

func TestUnfinishedRequestsTimeOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := startInMemory(t)
		c := newRawClient(t, server.dial)
		must(t, c.open(streamMethod)) // an idle stream stays open
		for _, begin := range []func() error{
			func() error { return c.open(unaryMethod) },
			func() error { return c.beginLarge(unaryMethod) },
			func() error { return c.beginLarge(streamMethod) },
		} {
			must(t, c.call(nil))
			c.expect(t, "status 0")
			time.Sleep(time.Second)
			start := time.Now()
			must(t, begin())
			c.expect(t, "RST_STREAM CANCEL")
			if time.Since(start) != requestTimeout {
				t.Errorf("stream %d was reset after %v", c.lastID, time.Since(start))
			}
		}
		server.checkNoClaims(t)
	})
}

func TestMassTimeoutsAreNoFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := startInMemory(t)
		c := newRawClient(t, server.dial)
		go c.discardOutput()
		for range 8000 {
			must(t, errors.Join(c.call([]byte(opWait)), c.WriteRSTStream(c.lastID, http2.ErrCodeCancel)))
		}
		synctest.Wait()
		if len(server.closed) > 0 {
			t.Errorf("the client was disconnected for %q", <-server.closed)
		}
	})
}

func TestCallWaitsForCanceledHandlers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := startInMemory(t)
		c := newRawClient(t, server.dial)
		for range maxStreams {
			must(t, errors.Join(c.call([]byte(opHold)), c.WriteRSTStream(c.lastID, http2.ErrCodeCancel)))
		}
		time.AfterFunc(time.Second, server.releaseHeld)
		must(t, c.call(nil))
		c.expect(t, "status 0")
	})
}
