package middleware_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
)

// If the connection to a healthy owner breaks during a request, the request is sent to it again.
func TestForwardRetriesBrokenConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestCluster(t, 2)
		owner, tag, hold := r.nodes[1], r.tagOwnedBy(1), make(chan struct{})
		owner.mu.Lock()
		owner.hold = hold
		owner.mu.Unlock()
		done := make(chan *httptest.ResponseRecorder)
		go func() { done <- r.post(0, "/do/x?tag="+tag, "y=2") }()
		synctest.Wait()
		r.net.Reset(peerAddr(0), peerAddr(1))
		synctest.Wait()
		close(hold)
		if w := <-done; w.Code != http.StatusAccepted || w.Body.String() != "node 1" {
			t.Errorf("got status %d and body %q, want the owner's response", w.Code, w.Body)
		}
		if got := r.drainSeen(1); len(got) == 0 || got[len(got)-1].Body != "tag="+tag+";y=2;" {
			t.Errorf("the owner saw %+v, want the complete request", got)
		}
	})
}
