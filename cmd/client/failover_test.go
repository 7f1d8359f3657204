package client_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pharos-registry/pharos/cmd/client"
)

// fakeNode responds to the readiness probe with the given status, and counts all other requests.
func fakeNode(t *testing.T, readiness int, handle http.HandlerFunc) (*httptest.Server, *atomic.Int64) {
	t.Helper()
	requests := new(atomic.Int64)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close") // so that a stopped node refuses the next request
		if strings.HasSuffix(r.URL.Path, "/readiness") {
			w.WriteHeader(readiness)
			return
		}
		requests.Add(1)
		handle(w, r)
	}))
	t.Cleanup(s.Close)
	return s, requests
}

func TestFailover(t *testing.T) {
	succeed := func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer saved" {
			w.WriteHeader(http.StatusForbidden)
		}
	}
	status := func(code int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
	}
	disconnect := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	for name, x := range map[string]struct {
		method           string
		first            http.HandlerFunc
		unready, stopped bool
		want             [2]int64 // requests that each node receives
	}{
		"healthy node":           {method: http.MethodPost, first: succeed, want: [2]int64{1, 0}},
		"write, node not ready":  {method: http.MethodPost, unready: true, want: [2]int64{0, 1}},
		"write, node stopped":    {method: http.MethodPost, stopped: true, want: [2]int64{0, 1}},
		"read without response":  {method: http.MethodGet, first: disconnect, want: [2]int64{1, 1}},
		"read, status 503":       {method: http.MethodGet, first: status(http.StatusServiceUnavailable), want: [2]int64{1, 1}},
		"fails: rate limit":      {method: http.MethodGet, first: status(http.StatusTooManyRequests), want: [2]int64{1, 0}},
		"fails: not found":       {method: http.MethodGet, first: status(http.StatusNotFound), want: [2]int64{1, 0}},
		"fails: write, 503":      {method: http.MethodPost, first: status(http.StatusServiceUnavailable), want: [2]int64{1, 0}},
		"fails: write, no reply": {method: http.MethodDelete, first: disconnect, want: [2]int64{1, 0}},
	} {
		t.Run(name, func(t *testing.T) {
			readiness := http.StatusOK
			if x.unready {
				readiness = http.StatusServiceUnavailable
			}
			a, atA := fakeNode(t, readiness, x.first)
			b, atB := fakeNode(t, http.StatusOK, succeed)
			c, err := client.New(client.Options{Server: a.URL, Fallbacks: b.URL, Token: "saved"})
			if err != nil {
				t.Fatal(err)
			}
			c.Server(t.Context())
			if x.stopped { // after the client has selected it
				a.Close()
			}
			_, err = client.Raw(t.Context(), c, x.method, "/x", nil, nil)
			if got := [2]int64{atA.Load(), atB.Load()}; got != x.want || (err != nil) != strings.HasPrefix(name, "fails") {
				t.Errorf("requests %v, want %v; error %v", got, x.want, err)
			}
		})
	}
}

func TestInterruptedDownloadIsNotContinuedOnAnotherNode(t *testing.T) {
	a, _ := fakeNode(t, http.StatusOK, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "100")
		_, _ = io.WriteString(w, "start")
	})
	b, atB := fakeNode(t, http.StatusOK, func(http.ResponseWriter, *http.Request) {})
	c, err := client.New(client.Options{Server: a.URL, Fallbacks: b.URL})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Operations().Backups().Save(t.Context(), io.Discard, ""); !errors.Is(err, client.ErrUnavailable) || atB.Load() != 0 {
		t.Errorf("error %v, and %d requests to the other node", err, atB.Load())
	}
}
