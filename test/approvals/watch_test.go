package approvals

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
)

// Without the event, a watch would see the service only when its long poll expires.
func TestServiceWithoutInstancesHasAnEvent(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "follows the event sequence of one node")
	c := caller{t: t, s: server.Start(t, server.Options{})}
	epoch := c.expect("GET "+ext+"/changes", `"epoch":"(\w+)`)
	seq := c.expect("GET "+ext+"/changes", `"seq":(\d+)`)
	c.expect("POST /v1/ns/service?serviceName=orders", "^200")
	c.await("GET "+ext+"/changes?topics=service/public/*&wait=30&epoch="+epoch+"&seq="+seq, "service/public/DEFAULT_GROUP/orders")
}

func TestWatchDoesNotWaitAfterAFailedRead(t *testing.T) {
	t.Parallel()
	var reads atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/changes") {
			if reads.Load() == 2 && r.FormValue("epoch") != "" {
				t.Error("it waits for a further event")
			}
			_, _ = io.WriteString(w, `{"data":{"epoch":"e","seq":1}}`)
		} else if strings.HasSuffix(r.URL.Path, "/capabilities") {
			_, _ = io.WriteString(w, `{"data":{}}`)
		} else if n := reads.Add(1); n == 2 {
			w.WriteHeader(http.StatusServiceUnavailable)
		} else {
			_, _ = io.WriteString(w, `{"data":{"content":"`+strings.Repeat("x", int(n))+`"}}`)
		}
	}))
	defer s.Close()
	if code, out := server.Run(t, []string{"HOME=" + t.TempDir()}, "config", "watch", "a", "--count", "2", "--server", s.URL); code != 0 || !strings.Contains(out, "+xxx") {
		t.Errorf("status %d: %s", code, out)
	}
}
