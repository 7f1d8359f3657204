package h2grpc_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"

	"github.com/pharos-registry/pharos/controller/rpc/internal/h2grpc"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func (c *rawClient) expect(t *testing.T, want string) {
	t.Helper()
	if got := c.outcome(); got != want {
		t.Fatalf("got %s, want %s", got, want)
	}
}

// expectClosed checks why and when the server closes its only connection.
func (s *testServer) expectClosed(t *testing.T, reason string, after time.Duration) {
	t.Helper()
	start := time.Now()
	if got := <-s.closed; got != reason || time.Since(start) != after {
		t.Errorf("closed for %q after %v, want %q after %v", got, time.Since(start), reason, after)
	}
}

func TestSlowCallsDoNotDelayOthers(t *testing.T) {
	for name, op := range map[string]string{"Detach": opHold, "Done": opWait} {
		t.Run(name, func(t *testing.T) {
			server := startTCP(t)
			c := newClient(t, server.dial)
			ctx, cancel := context.WithCancel(t.Context())
			for range maxStreams - 1 {
				go func() { _ = c.Invoke(ctx, unaryMethod, []byte(op), new([]byte)) }()
			}
			wait.Equal(t, "running handlers", maxStreams-1, server.running.Load)
			checkEcho(t, c)
			cancel()
			server.releaseHeld()
			wait.Equal(t, "running handlers", 0, server.running.Load)
		})
	}
}

func TestBlockedResponseDoesNotDelayOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRawClient(t, startInMemory(t).dial, http2.Setting{ID: http2.SettingInitialWindowSize, Val: 100})
		must(t, errors.Join(c.call(produce(1000)), c.call([]byte(opFail))))
		c.expect(t, "status 13")
		must(t, c.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 1005})) // also applies to open streams
		c.expect(t, "status 0")
	})
}

// The client does not enforce its own deadline here, as if it had disappeared.
func TestDeadlineEndsCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, start := startInMemory(t), time.Now()
		c := newRawClient(t, server.dial)
		must(t, errors.Join(c.open(unaryMethod, "grpc-timeout", "2S"), c.call([]byte(opHold), "grpc-timeout", "3000m")))
		for _, want := range []time.Duration{2 * time.Second, 3 * time.Second} {
			c.expect(t, "RST_STREAM CANCEL")
			if time.Since(start) != want {
				t.Errorf("the call ended after %v, want %v", time.Since(start), want)
			}
		}
		must(t, c.call([]byte(opWait), "grpc-timeout", "1S"))
		c.expect(t, "RST_STREAM CANCEL")
		server.releaseHeld()
		wait.Equal(t, "running handlers", 0, server.running.Load)
	})
}

func TestOversizedHeadersFailOnlyTheCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRawClient(t, startInMemory(t).dial)
		block := append(headerBlock(unaryMethod), strings.Repeat("\x00\x01a\x01b", 2000)...) // each field counts as 34 bytes
		must(t, c.WriteHeaders(http2.HeadersFrameParam{StreamID: c.nextID(), BlockFragment: block, EndHeaders: true}))
		c.expect(t, "RST_STREAM FRAME_SIZE_ERROR")
		must(t, c.call(nil))
		c.expect(t, "status 0")
	})
}

func TestSilentClientIsDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := startInMemory(t)
		conn, err := server.dial()
		must(t, err)
		go func() { _, _ = io.Copy(io.Discard, conn) }()
		server.expectClosed(t, "handshake failed", time.Minute)
	})
}

func TestKeepAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := startInMemory(t)
		c := newRawClient(t, server.dial)
		for answered := 0; answered < 3; {
			frame, err := c.ReadFrame()
			must(t, err)
			if ping, ok := frame.(*http2.PingFrame); ok {
				must(t, c.WritePing(true, ping.Data))
				answered++
			}
		}
		go func() { _, _ = io.Copy(io.Discard, c.conn) }()
		server.expectClosed(t, "keepalive ping timed out", idleTime+pingTimeout)
	})
}

func TestPingsAtThePermittedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRawClient(t, startInMemory(t).dial)
		for range 10 {
			must(t, c.WritePing(false, [8]byte{}))
			time.Sleep(10 * time.Second)
		}
		must(t, c.call(nil))
		c.expect(t, "status 0")
		for range 4 {
			must(t, c.WritePing(false, [8]byte{}))
		}
		c.expect(t, "GOAWAY ENHANCE_YOUR_CALM")
	})
}

func TestClientThatStopsReadingIsDisconnected(t *testing.T) {
	for name, readsSocket := range map[string]bool{"flow control": true, "socket": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := startInMemory(t)
				c := newRawClient(t, server.dial)
				if readsSocket {
					go func() { _, _ = io.Copy(io.Discard, c.conn) }()
				}
				must(t, errors.Join(c.open(streamMethod), c.WriteData(c.lastID, false, framed(nil))))
				stream, sent := <-server.streams, make(chan int)
				go func() {
					n := 0
					for !errors.Is(stream.Send(make([]byte, 1<<10)), h2grpc.ErrClosed) {
						n++
					}
					sent <- n
				}()
				server.expectClosed(t, "client stopped reading", writeTimeout)
				if n := <-sent; n > 200 {
					t.Errorf("Send accepted %d KB for a client that does not read", n)
				}
			})
		})
	}
}

func TestCloseSendsQueuedOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := startInMemory(t)
		c := newRawClient(t, server.dial)
		must(t, errors.Join(c.open(streamMethod), c.WriteData(c.lastID, false, framed(nil))))
		(<-server.streams).End()
		(<-server.conns).Close()
		for _, want := range []string{"status 0", "RST_STREAM NO_ERROR", "GOAWAY NO_ERROR", "EOF"} {
			c.expect(t, want)
		}
	})
}

func TestRepeatedHeaderBlockFollowsTheTable(t *testing.T) {
	c := newRawClient(t, startTCP(t).dial)
	const post, indexed = "\x83\x86", "\xbf\xbe" // :method and :scheme; the two newest table entries
	for _, tt := range []struct{ path, want string }{{unaryMethod, "status 0"}, {"/other", "status 12"}, {unaryMethod, "status 0"}} {
		entries := "\x44" + string(rune(len(tt.path))) + tt.path + "\x5f\x10application/grpc"
		for _, block := range []string{entries, indexed, indexed} {
			must(t, c.WriteHeaders(http2.HeadersFrameParam{StreamID: c.nextID(), BlockFragment: []byte(post + block), EndHeaders: true, EndStream: tt.path != unaryMethod}))
			if tt.path == unaryMethod {
				must(t, c.WriteData(c.lastID, true, framed(produce(1))))
			}
			c.expect(t, tt.want)
		}
	}
}
