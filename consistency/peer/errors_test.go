package peer

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer/peertest"
)

func TestMutualTLSRequiresCertificateAndCA(t *testing.T) {
	cert, err := newSelfSignedCert(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	if err != nil {
		t.Fatal(err)
	}
	// Without a CA, TLS would trust every certificate that the system's roots have signed.
	for name, cert := range map[string]tls.Certificate{"certificate only": cert, "neither": {}} {
		if c, err := MutualTLS(cert, nil); err == nil || c.isUsable() {
			t.Errorf("%s: got usable credentials", name)
		}
	}
}

func TestInvalidRegistrationPanics(t *testing.T) {
	for name, register := range map[string]func(*Node){
		"duplicate call":       func(n *Node) { registerTestHandlers(n); registerTestHandlers(n) },
		"call name too long":   func(n *Node) { n.Handle(strings.Repeat("k", maxKindBytes+1), nil) },
		"duplicate stream":     func(n *Node) { n.Stream("s"); n.Stream("s") },
		"reserved stream name": func(n *Node) { n.Stream(purposeCalls) },
	} {
		t.Run(name, func(t *testing.T) {
			n, err := New(Options{Credentials: secretCredentials(t, secret), Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			defer func() {
				if message, _ := recover().(string); !strings.Contains(message, "cannot be registered") {
					t.Errorf("panic = %q", message)
				}
			}()
			register(n)
		})
	}
}

func TestRunReportsPortConflict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nw, c := peertest.NewNetwork(), secretCredentials(t, secret)
		newNode(t, nw, "a:1", c, nil)
		n, err := New(Options{Listen: "a:1", Transport: nw.Host("a:1"), Credentials: c, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		if err := n.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "failed to open the peer port") {
			t.Errorf("got %v", err)
		}
	})
}

// A caller may retry after an encoding error only if the handler has not run.
func TestEncodingErrors(t *testing.T) {
	for _, tt := range []struct {
		name    string
		request any
		notSent bool
	}{
		{"request cannot be encoded", make(chan int), true},
		{"response cannot be decoded", point{}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nw, c := peertest.NewNetwork(), secretCredentials(t, secret)
				newNode(t, nw, "b:1", c, registerTestHandlers)
				if _, err := Call[any, int](t.Context(), newNode(t, nw, "a:1", c, nil), "b:1", "swap", tt.request); err == nil || NotSent(err) != tt.notSent {
					t.Errorf("got %v, want an error with NotSent = %t", err, tt.notSent)
				}
			})
		})
	}
}

func TestConnectionSurvivesUnexpectedFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nw, c := peertest.NewNetwork(), secretCredentials(t, secret)
		newNode(t, nw, "b:1", c, registerTestHandlers)
		conn, err := newNode(t, nw, "a:1", c, nil).dial(t.Context(), "b:1", purposeCalls)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		for _, f := range [][]byte{
			encodeFrame(99, 1, []byte("from a later version")),
			encodeFrame(frameCancel, 2, nil),
			encodeFrame(frameRequest, 3, []byte{0}),
			encodeRequest(4, time.Second, "raw", []byte("x")),
		} {
			if _, err := conn.Write(f); err != nil {
				t.Fatal(err)
			}
		}
		if f, err := readFrame(conn, DefaultMaxFrame); err != nil || f.id != 3 || CodeOf(decodeError(f.payload)) != BadRequest {
			t.Errorf("response to the truncated request: %+v, %v", f, err)
		}
		if f, err := readFrame(conn, DefaultMaxFrame); err != nil || f.id != 4 || string(f.payload) != "got x" {
			t.Errorf("response to the valid request: %+v, %v", f, err)
		}
	})
}

func TestIdleConnectionsReleaseHandshakeSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nw, c := peertest.NewNetwork(), secretCredentials(t, secret)
		a := newNode(t, nw, "a:1", c, nil)
		newNode(t, nw, "b:1", c, registerTestHandlers)
		for range maxHandshakes {
			conn, err := nw.Host("idle:1").Dial(t.Context(), "b:1")
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = conn.Close() })
		}
		synctest.Wait()
		if _, err := a.Call(t.Context(), "b:1", "raw", nil); !errors.Is(err, ErrUnreachable) {
			t.Errorf("at the limit: %v, want %v", err, ErrUnreachable)
		}
		time.Sleep(handshakeTimeout + time.Second)
		if _, err := a.Call(t.Context(), "b:1", "raw", nil); err != nil {
			t.Errorf("after the handshake timeout: %v", err)
		}
	})
}

func TestRelayReachesOnlyAllowedPeers(t *testing.T) {
	allowOnly := func(allowed string) func(*Node) {
		return func(n *Node) { n.ServeRelay(func(addr string) bool { return addr == allowed }) }
	}
	for _, tt := range []struct {
		name, target string
		setupRelay   func(*Node)
		wantVia      string
	}{
		{"allowed target", "b:1", allowOnly("b:1"), "relay:1"},
		{"denied target", "b:1", allowOnly("c:1"), ""},
		{"target is down", "c:1", allowOnly("c:1"), ""},
		{"relaying is disabled", "b:1", nil, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nw, c := peertest.NewNetwork(), secretCredentials(t, secret)
				a := newNode(t, nw, "a:1", c, nil)
				newNode(t, nw, "b:1", c, registerTestHandlers)
				newNode(t, nw, "relay:1", c, tt.setupRelay)
				nw.Part("a:1", tt.target)
				reachable := tt.wantVia != ""
				if err := a.Reroute(t.Context(), tt.target, []string{"relay:1"}, time.Second); (err == nil) != reachable || a.Via(tt.target) != tt.wantVia {
					t.Errorf("Reroute: %v; via %q, want %q", err, a.Via(tt.target), tt.wantVia)
				}
				if _, err := a.Call(t.Context(), tt.target, "raw", nil); (err == nil) != reachable {
					t.Errorf("Call: %v", err)
				}
			})
		})
	}
}

func TestPeerThatStartsDuringRerouteIsNotRelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nw, c := peertest.NewNetwork(), secretCredentials(t, secret)
		a := newNode(t, nw, "a:1", c, nil)
		newNode(t, nw, "relay:1", c, func(n *Node) { n.ServeRelay(func(string) bool { return true }) })
		nw.Delay("a:1", "relay:1", 10*time.Millisecond)
		done := make(chan error)
		go func() { done <- a.Reroute(t.Context(), "b:1", []string{"relay:1"}, time.Second) }()
		synctest.Wait() // the direct connection has been refused
		newNode(t, nw, "b:1", c, nil)
		if err := <-done; err != nil || a.Via("b:1") != "" {
			t.Errorf("Reroute: %v; via %q, want a direct route", err, a.Via("b:1"))
		}
	})
}

func TestForgetDuringCall(t *testing.T) {
	for _, tt := range []struct {
		name  string
		delay time.Duration
		want  error
	}{
		{"while dialing", 200 * time.Millisecond, ErrUnreachable},
		{"while waiting for the response", 0, ErrInterrupted},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nw, c := peertest.NewNetwork(), secretCredentials(t, secret)
				a := newNode(t, nw, "a:1", c, nil)
				newNode(t, nw, "b:1", c, registerTestHandlers)
				nw.Delay("a:1", "b:1", tt.delay)
				time.AfterFunc(100*time.Millisecond, func() { a.Forget("b:1") })
				if _, err := Call[struct{}, bool](t.Context(), a, "b:1", "hang", struct{}{}); !errors.Is(err, tt.want) {
					t.Errorf("got %v, want %v", err, tt.want)
				}
				time.Sleep(time.Second) // Let the delayed packets arrive.
			})
		})
	}
}

func TestClosedNodeSendsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nw, c := peertest.NewNetwork(), secretCredentials(t, secret)
		a := newNode(t, nw, "a:1", c, nil)
		newNode(t, nw, "b:1", c, registerTestHandlers)
		synctest.Wait()
		if err := a.Close(); err != nil {
			t.Fatal(err)
		}
		if _, err := a.Call(t.Context(), "b:1", "raw", nil); !NotSent(err) {
			t.Errorf("Call: %v, want an error that permits a retry", err)
		}
		if _, err := a.Listen(t.Context()); err == nil {
			t.Error("Listen succeeded")
		}
	})
}

func TestServerWithInvalidProofIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nw, c := peertest.NewNetwork(), secretCredentials(t, secret)
		wrongProof := c // This server accepts the client, so only the client's check can fail the call.
		wrongProof.serverKey = c.clientKey
		newNode(t, nw, "b:1", wrongProof, registerTestHandlers)
		if _, err := newNode(t, nw, "a:1", c, nil).Call(t.Context(), "b:1", "raw", nil); !errors.Is(err, ErrUnauthenticated) {
			t.Errorf("got %v, want %v", err, ErrUnauthenticated)
		}
	})
}

func TestReadFrameRejectsInvalidLength(t *testing.T) {
	for name, payloadBytes := range map[string]int{"shorter than the header": -1, "above the limit": 100} {
		if _, err := readFrame(bytes.NewReader(appendHeader(nil, frameRequest, 1, payloadBytes)), 100); !errors.Is(err, errMalformedFrame) {
			t.Errorf("%s: got %v, want %v", name, err, errMalformedFrame)
		}
	}
}

func TestDecodeError(t *testing.T) {
	for _, tt := range []struct {
		name    string
		encoded []byte
		want    error
		message string
	}{
		{"long message is cut between characters", encodeError(Errorf(Busy, "%s", strings.Repeat("€", maxErrorBytes))), ErrBusy, strings.Repeat("€", maxErrorBytes/3)},
		{"remote timeout", encodeError(Errorf(Timeout, "late")), context.DeadlineExceeded, "late: context deadline exceeded"},
		{"truncated code", []byte{0}, &Error{Code: Internal}, "peer sent a malformed error response"},
	} {
		if err := decodeError(tt.encoded); !errors.Is(err, tt.want) || err.Error() != tt.message {
			t.Errorf("%s: got %q with code %d", tt.name, err, CodeOf(err))
		}
	}
}
