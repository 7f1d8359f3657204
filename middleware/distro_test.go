package middleware_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

func TestForward(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestCluster(t, 3)
		tag := r.tagOwnedBy(1)
		w := r.post(0, "/do/a%2Fb?x=1&tag="+tag, "y=2&z=%26", func(q *http.Request) {
			q.Header.Set("Authorization", "Bearer of.a.token")
			q.Header.Set("Pharos-Forwarded-Caller", "bWFsbG9yeQ==")
			q.Header.Set("Pharos-Forwarded-Remote", "203.0.113.1:1")
		})
		if w.Code != http.StatusAccepted || w.Body.String() != "node 1" || w.Header().Get("Content-Type") != "text/x-test" || len(w.Header()["X-Kept"]) != 2 {
			t.Errorf("answered %d %q %v", w.Code, w.Body, w.Header())
		}
		want := seenRequest{
			FromPeer: true, User: "wendy", Remote: "192.0.2.7:4711", Method: http.MethodPost, Path: "/do/a%2Fb?x=1&tag=" + tag,
			Body: "x=1;tag=" + tag + ";y=2;z=&;", Agent: "Nacos-Java-Client:v1.4.6",
		}
		if got := r.drainSeen(1); len(got) != 1 || got[0] != want {
			t.Errorf("the owner saw %+v", got)
		}
		if got := append(r.drainSeen(0), r.drainSeen(2)...); len(got) != 0 {
			t.Errorf("others saw %+v", got)
		}
	})
}

func TestForwardOnlyRequestsOwnedElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestCluster(t, 3)
		elsewhere := "/do/x?tag=" + r.tagOwnedBy(1)
		for _, c := range []struct {
			name, path string
			set        func(*member)
			at         int
		}{
			{"of this node", "/do/x?tag=" + r.tagOwnedBy(0), nil, 0},
			{"of nobody", "/do/x", nil, 0},
			{"of another", elsewhere, nil, 1},
			{"with a copy", elsewhere, func(n *member) { n.useReplica = true }, 0},
			{"switched off", elsewhere, func(n *member) { n.useReplica, n.on = false, false }, 0},
		} {
			if c.set != nil {
				n := r.nodes[0]
				n.mu.Lock()
				c.set(n)
				n.mu.Unlock()
			}
			if w := r.post(0, c.path, ""); w.Body.String() != fmt.Sprint("node ", c.at) {
				t.Errorf("%s: answered %q", c.name, w.Body)
			}
			for _, s := range r.drainSeen(c.at) {
				if s.FromPeer != (c.at != 0) || s.User != "wendy" {
					t.Errorf("%s: %+v", c.name, s)
				}
			}
		}
	})
}

// Both nodes learn each other's latest revision, so a client's writes stay ordered despite clock
// skew.
func TestForwardRevisions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestCluster(t, 2)
		local, remote := &r.nodes[0].clock, &r.nodes[1].clock
		tag := r.tagOwnedBy(1)
		ahead := remote.Next(0) + 1<<40
		remote.See(ahead)
		r.post(0, "/do/x?tag="+tag, "")
		if local.Next(0) <= ahead {
			t.Error("the answer of a node whose clock is ahead did not tell of it")
		}
		ahead = local.Last() + 1<<40
		local.See(ahead)
		r.post(0, "/do/x?tag="+tag, "")
		if remote.Next(0) <= ahead {
			t.Error("the request of a node whose clock is ahead did not tell of it")
		}
		before := remote.Last()
		w := r.post(0, "/do/x?tag="+tag, "", func(q *http.Request) { q.Header.Set("Pharos-Revision", "zzzzzzzzzzzz") })
		if remote.Last() != before || local.Last() != before {
			t.Error("a client was believed")
		}
		if w.Header().Get("Pharos-Revision") != "" {
			t.Error("a client is notified")
		}
	})
}

// After membership changes, when nodes can disagree about the owner, a request is still handled
// exactly once.
func TestForwardOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestCluster(t, 3)
		tag := r.tagOwnedBy(2)
		r.net.Part(peerAddr(1), peerAddr(2))
		r.net.Part(peerAddr(0), peerAddr(1))
		faketime.Pass(10 * time.Second) // Node 1 is isolated and owns every tag.
		r.net.Join(peerAddr(0), peerAddr(1))
		r.nodes[2].stop()
		faketime.Pass(10 * time.Second)
		v := r.nodes[0].members.View()
		at, _ := v.Member(distro.Owner(v, tag))
		w := r.post(0, "/do/x?tag="+tag, "")
		if !strings.HasPrefix(w.Body.String(), "node ") {
			t.Errorf("owner %s: answered %d %q", at.Addr, w.Code, w.Body)
		}
		if got := len(r.drainSeen(0)) + len(r.drainSeen(1)); got != 1 {
			t.Errorf("%d handlers ran", got)
		}
	})
}

func TestForwardMultipart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestCluster(t, 2)
		var body bytes.Buffer
		m := multipart.NewWriter(&body)
		if err := m.WriteField("y", "a&b"); err != nil {
			t.Fatal(err)
		}
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
		tag := r.tagOwnedBy(1)
		w := r.post(0, "/do/x?tag="+tag, body.String(), func(q *http.Request) { q.Header.Set("Content-Type", m.FormDataContentType()) })
		if w.Body.String() != "node 1" {
			t.Fatalf("answered %q", w.Body)
		}
		if got := r.drainSeen(1); len(got) != 1 || got[0].Body != "tag="+tag+";y=a&b;" {
			t.Errorf("the owner saw %+v", got)
		}
	})
}

// An oversized request is rejected by the node that receives it.
func TestOversizedRequestIsNotForwarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestCluster(t, 2)
		if w := r.post(0, "/do/x?tag="+r.tagOwnedBy(1), strings.Repeat("x", 1001)); w.Code == http.StatusAccepted {
			t.Errorf("answered %d", w.Code)
		}
		if got := r.drainSeen(1); len(got) != 0 {
			t.Errorf("the owner saw %+v", got)
		}
	})
}

// If the owner has exited, the request reaches the new owner within the client's timeout.
func TestForwardToTheNextOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestCluster(t, 3)
		tag := r.tagOwnedBy(1)
		r.nodes[1].stop()
		began := time.Now()
		w := r.post(0, "/do/x?tag="+tag, "")
		if w.Code != http.StatusAccepted || w.Body.String() == "node 1" {
			t.Errorf("answered %d %q", w.Code, w.Body)
		}
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("it took %v", took)
		}
	})
}

// An owner that is shutting down serves no forwarded requests.
func TestForwardToALeavingOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestCluster(t, 3)
		tag := r.tagOwnedBy(1)
		n := r.nodes[1]
		n.mu.Lock()
		n.leaving = true
		n.mu.Unlock()
		go func() {
			time.Sleep(time.Second)
			n.members.Leave(t.Context())
		}()
		if w := r.post(0, "/do/x?tag="+tag, ""); w.Code != http.StatusAccepted || w.Body.String() == "node 1" {
			t.Errorf("answered %d %q", w.Code, w.Body)
		}
		if got := r.drainSeen(1); len(got) != 0 {
			t.Errorf("it saw %+v", got)
		}
	})
}

// A request that its owner cannot complete, because a shutdown began meanwhile, goes to the next owner.
func TestOwnerLeavesDuringARequest(t *testing.T) {
	for name, tc := range map[string]struct {
		leaving bool
		code    service.Code
		want    int
	}{
		"interrupted by the shutdown":    {true, service.Unavailable, http.StatusAccepted},
		"invalid during the shutdown":    {true, service.BadParam, http.StatusServiceUnavailable},
		"unavailable for another reason": {false, service.Unavailable, http.StatusServiceUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newTestCluster(t, 3)
				tag, n, hold := r.tagOwnedBy(1), r.nodes[1], make(chan struct{})
				n.mu.Lock()
				n.hold = hold
				n.err = service.Errorf(tc.code, "not completed")
				n.mu.Unlock()
				n.wg.Go(func() {
					time.Sleep(100 * time.Millisecond)
					n.mu.Lock()
					n.leaving = tc.leaving
					n.mu.Unlock()
					close(hold)
					time.Sleep(100 * time.Millisecond)
					n.members.Leave(context.WithoutCancel(t.Context()))
				})
				if w := r.post(0, "/do/x?tag="+tag, ""); w.Code != tc.want {
					t.Errorf("answered %d %q, want %d", w.Code, w.Body, tc.want)
				}
				if got := r.drainSeen(1); len(got) != 1 {
					t.Errorf("the first owner saw %+v", got)
				}
			})
		})
	}
}

// If the owner hangs or is partitioned, the request fails within the client's timeout.
func TestForwardToASlowOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestCluster(t, 3)
		tag := r.tagOwnedBy(1)
		n := r.nodes[1]
		n.mu.Lock()
		n.hold = make(chan struct{})
		n.mu.Unlock()
		slow := func(name string) {
			t.Helper()
			began := time.Now()
			w := r.post(0, "/do/x?tag="+tag, "")
			if w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "try again") {
				t.Errorf("%s: answered %d %q", name, w.Code, w.Body)
			}
			if took := time.Since(began); took > 3*time.Second {
				t.Errorf("%s: it took %v", name, took)
			}
		}
		slow("held")
		close(n.hold)
		synctest.Wait()
		r.drainSeen(1)
		r.net.Part(peerAddr(0), peerAddr(1))
		slow("parted")
		if got := append(r.drainSeen(0), r.drainSeen(2)...); len(got) != 0 {
			t.Errorf("others saw %+v", got)
		}
		faketime.Pass(10 * time.Second) // The owner is now marked as down.
		if w := r.post(0, "/do/x?tag="+tag, ""); w.Code != http.StatusAccepted {
			t.Errorf("answered %d %q", w.Code, w.Body)
		}
	})
}

// Peers can call only routes that have a Tag.
func TestPeersCanCallOnlyTaggedRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestCluster(t, 2)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+peerAddr(1)+"/own", nil)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := r.nodes[0].peer.HTTP().RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = resp.Body.Close() }()
		body, err := io.ReadAll(resp.Body)
		if err != nil || resp.StatusCode == http.StatusAccepted || len(r.drainSeen(1)) != 0 {
			t.Errorf("answered %d %q %v", resp.StatusCode, body, err)
		}
	})
}

// The owner's response is relayed completely or not at all, and the write is not repeated.
func TestForwardResponseLimit(t *testing.T) {
	const limit = 1 << 20
	for _, tt := range []struct {
		name    string
		size    int
		relayed bool
	}{
		{"at the limit", limit, true},
		{"over the limit", limit + 1, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newTestCluster(t, 2)
				owner := r.nodes[1]
				owner.mu.Lock()
				owner.response = bytes.Repeat([]byte("x"), tt.size)
				owner.mu.Unlock()
				w := r.post(0, "/do/x?tag="+r.tagOwnedBy(1), "")
				ok := w.Code == http.StatusAccepted && w.Body.Len() == tt.size
				if !tt.relayed {
					ok = w.Code != http.StatusAccepted && strings.Contains(w.Body.String(), "larger than 1048576 bytes")
				}
				if !ok {
					t.Errorf("got status %d and %d bytes: %.100q", w.Code, w.Body.Len(), w.Body)
				}
				if got := len(r.drainSeen(0)) + len(r.drainSeen(1)); got != 1 {
					t.Errorf("the request was handled %d times, want once", got)
				}
			})
		})
	}
}
