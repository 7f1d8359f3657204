package node

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// httpNode is a node whose API is served on a real socket, with long polling set up as in Run.
type httpNode struct {
	*Node
	tb   testing.TB
	url  string
	busy atomic.Int32 // number of running handlers
}

func newHTTPNode(tb testing.TB) *httpNode {
	tb.Helper()
	return newHTTPNodeWith(tb, settings.Default())
}

func newHTTPNodeWith(tb testing.TB, set settings.Settings) *httpNode {
	tb.Helper()
	set.Data.Dir = tb.TempDir()
	set.Cluster.Standalone = true
	inObserveMode(&set)
	n, err := New(set, Options{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = n.Close() })
	c := &httpNode{Node: n, tb: tb}
	srv := httptest.NewUnstartedServer(http.HandlerFunc(c.handle))
	srv.Config.ConnContext = conn.WithConn
	srv.Start()
	tb.Cleanup(srv.Close)
	back := n.config.longPolls.Listener(srv.Config)
	go func() { _ = srv.Config.Serve(back) }()
	tb.Cleanup(func() { _ = n.config.longPolls.Close() })
	c.url = srv.URL + "/nacos"
	return c
}

// handle serves a request and tracks the number of running handlers for waitParked.
func (h *httpNode) handle(w http.ResponseWriter, r *http.Request) {
	h.busy.Add(1)
	h.api.ServeHTTP(w, r)
	h.busy.Add(-1)
}

func (h *httpNode) call(method, path, body string, header ...string) (int, http.Header, string) {
	h.tb.Helper()
	req, err := http.NewRequestWithContext(h.tb.Context(), method, h.url+path, strings.NewReader(body))
	if err != nil {
		h.tb.Fatal(err)
	}
	if body != "" {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		h.tb.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		h.tb.Fatal(err)
	}
	return res.StatusCode, res.Header, string(b)
}

func (h *httpNode) publish(id, content string) {
	h.tb.Helper()
	form := url.Values{"dataId": {id}, "group": {"G"}, "content": {content}}
	if status, _, body := h.call(http.MethodPost, "/v1/cs/configs", form.Encode()); status != http.StatusOK || body != "true" {
		h.tb.Fatalf("publish %s: %d %s", id, status, body)
	}
}

// waitParked waits until no handler is running and n long polls are parked. The count alone is not
// enough: a poll is counted just before it registers its listeners, which is complete only when its
// handler returns.
func (h *httpNode) waitParked(n int) {
	h.tb.Helper()
	wait.Eventually(h.tb, func() error {
		if busy, parked := h.busy.Load(), h.config.longPolls.Parked(); busy > 0 || parked != n {
			return fmt.Errorf("%d requests are handled and %d polls are parked, not %d", busy, parked, n)
		}
		return nil
	})
}

// pollConn is a raw TCP connection for sending long-poll requests.
type pollConn struct {
	tb   testing.TB
	conn net.Conn
	r    *bufio.Reader
}

func (h *httpNode) dial() *pollConn {
	h.tb.Helper()
	u, err := url.Parse(h.url)
	if err != nil {
		h.tb.Fatal(err)
	}
	socket, err := net.Dial("tcp", u.Host)
	if err != nil {
		h.tb.Fatal(err)
	}
	h.tb.Cleanup(func() { _ = socket.Close() })
	_ = socket.SetDeadline(time.Now().Add(wait.Limit))
	return &pollConn{h.tb, socket, bufio.NewReader(socket)}
}

func (c *pollConn) poll(proto, timeout string, records ...string) {
	c.tb.Helper()
	body := "Listening-Configs=" + url.QueryEscape(strings.Join(records, ""))
	_, err := fmt.Fprintf(c.conn, "POST /nacos/v1/cs/configs/listener %s\r\nHost: x\r\nContent-Type: application/x-www-form-urlencoded\r\n"+
		"Long-Pulling-Timeout: %s\r\nContent-Length: %d\r\n\r\n%s", proto, timeout, len(body), body)
	if err != nil {
		c.tb.Fatal(err)
	}
}

func (c *pollConn) wantResponse(body string) {
	c.tb.Helper()
	res, err := http.ReadResponse(c.r, nil)
	if err != nil {
		c.tb.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	b, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK || string(b) != body {
		c.tb.Fatalf("%s %q %v, want %q", res.Status, b, err, body)
	}
	if ct := res.Header.Get("Content-Type"); ct != "application/json;charset=UTF-8" {
		c.tb.Errorf("Content-Type %q", ct)
	}
	if keep := res.Header.Get("Cache-Control"); (body == "") != (keep == "") {
		c.tb.Errorf("Cache-Control %q of the answer %q", keep, body)
	}
}

const noMD5Suffix = "\x02G\x02\x01" // follows a data ID: group G, empty MD5

func TestPublishCompletesLongPoll(t *testing.T) {
	c := newHTTPNode(t)
	w := c.dial()
	for i := range 3 { // reuses the connection
		id := fmt.Sprint("d", i)
		w.poll("HTTP/1.1", "600000", id+noMD5Suffix, "other"+noMD5Suffix)
		c.waitParked(1)
		if got := c.config.service.Cache().WatchersOf(config.Key{Group: "G", DataID: id}); len(got) != 1 || got[0].Viewer.IP != "127.0.0.1" {
			t.Fatalf("watchers %v", got)
		}
		c.publish(id, "v")
		w.wantResponse(id + "%02G%01\n")
	}
	c.waitNoListeners()
}

// waitNoListeners waits until the test client listens to no config.
func (h *httpNode) waitNoListeners() {
	h.tb.Helper()
	wait.True(h.tb, "nobody listens", func() bool { return len(h.config.service.Cache().WatchedBy("127.0.0.1")) == 0 })
}

func TestPollOverHTTP10(t *testing.T) {
	c := newHTTPNode(t)
	w := c.dial()
	w.poll("HTTP/1.0", "600000", "d"+noMD5Suffix)
	key := config.Key{Group: "G", DataID: "d"}
	wait.True(c.tb, "somebody listens", func() bool { return len(c.config.service.Cache().WatchersOf(key)) > 0 })
	c.publish("d", "v")
	w.wantResponse("d%02G%01\n")
	c.waitNoListeners()
}

func TestLongPollTimeout(t *testing.T) {
	c := newHTTPNode(t)
	c.publish("com.alibaba.nacos.meta.switch", "MIN_LONG_POOLING_TIMEOUT=100\nfixedDelayTime=50")
	w := c.dial()
	start := time.Now()
	w.poll("HTTP/1.1", "250", "d"+noMD5Suffix)
	w.wantResponse("")
	if d := time.Since(start); d < 200*time.Millisecond {
		t.Errorf("answered after %v, want 200 ms", d)
	}
	w.poll("HTTP/1.1", "abc", "d"+noMD5Suffix)
	res, err := http.ReadResponse(w.r, nil)
	if err != nil || res.StatusCode != http.StatusBadRequest {
		t.Errorf("a timeout that is no number: %v %v", res, err)
	}
	_ = res.Body.Close()
}

func TestLongPollClientDisconnects(t *testing.T) {
	c := newHTTPNode(t)
	w := c.dial()
	w.poll("HTTP/1.1", "600000", "d"+noMD5Suffix)
	c.waitParked(1)
	_ = w.conn.Close()
	c.waitNoListeners()
	wait.True(c.tb, "nothing is parked", func() bool { return c.config.longPolls.Parked() == 0 })
}

// Only clients with a listed IP address receive the beta release.
func TestBetaMatchesClientIP(t *testing.T) {
	c := newHTTPNode(t)
	c.publish("d", "formal")
	if status, _, body := c.call(http.MethodPost, "/v1/cs/configs", "dataId=d&group=G&content=beta", "betaIps", "10.0.0.1"); status != http.StatusOK {
		t.Fatal(status, body)
	}
	for ip, want := range map[string]string{"10.0.0.1": "beta", "10.0.0.2": "formal", "10.0.0.1, 10.0.0.2": "beta"} {
		_, h, body := c.call(http.MethodGet, "/v1/cs/configs?dataId=d&group=G", "", "X-Forwarded-For", ip)
		if body != want || (h.Get("isBeta") == "true") != (want == "beta") {
			t.Errorf("%s reads %q, isBeta %q", ip, body, h.Get("isBeta"))
		}
	}
}

// A capacity update with neither group nor tenant is rejected, but still computes the usage of
// every group and namespace.
func TestCapacityUpdateWithoutTarget(t *testing.T) {
	set := settings.Default()
	set.Config.ManageCapacity = false // so that publishing creates no capacity rows
	c := newHTTPNodeWith(t, set)
	c.publish("d", "v")
	if status, _, body := c.call(http.MethodPost, "/v1/cs/configs", "tenant=dev&dataId=d&group=G&content=x"); status != http.StatusOK {
		t.Fatal(status, body)
	}
	subjects := []config.CapacityOf{{}, {Name: "G"}, {Tenant: true, Name: "dev"}}
	for _, of := range subjects {
		if row, err := c.store.mainDB.Capacity(t.Context(), of); err != nil || row != nil {
			t.Fatalf("before: %+v %v", row, err)
		}
	}
	status, _, body := c.call(http.MethodPost, "/v1/cs/capacity", "quota=5")
	if want := `{"code":400,"message":"The parameter group and tenant cannot be empty at the same time","data":false}`; status != http.StatusBadRequest || body != want {
		t.Errorf("%d %s", status, body)
	}
	for i, of := range subjects {
		if row, err := c.store.mainDB.Capacity(t.Context(), of); err != nil || row == nil || row.Usage != []int64{2, 1, 1}[i] || row.Quota != 0 {
			t.Errorf("%+v: %+v %v", of, row, err)
		}
	}
}

// When the database is closed, reads still succeed and writes fail with status 503.
func TestDatabaseUnavailable(t *testing.T) {
	c := newHTTPNode(t)
	c.publish("d", "v")
	if err := c.store.mainDB.Close(); err != nil {
		t.Fatal(err)
	}
	if status, _, body := c.call(http.MethodGet, "/v1/cs/configs?dataId=d&group=G", ""); status != http.StatusOK || body != "v" {
		t.Errorf("get: %d %q", status, body)
	}
	for _, path := range []string{"/v1/cs/configs", "/v2/cs/config"} {
		if status, _, body := c.call(http.MethodPost, path, "dataId=d&group=G&content=x"); status != http.StatusServiceUnavailable {
			t.Errorf("%s: %d %q", path, status, body)
		}
	}
	if status, _, body := c.call(http.MethodGet, "/v1/cs/configs?dataId=d&group=G", ""); status != http.StatusOK || body != "v" {
		t.Errorf("get after a refused write: %d %q", status, body)
	}
}

// Content is limited to 10 MiB. Longer content is rejected, as is a form larger than any valid
// content requires.
func TestLargeContent(t *testing.T) {
	c := newHTTPNode(t)
	letters := strings.Repeat("x", 10<<20)
	if status, _, body := c.call(http.MethodPost, "/v1/cs/configs", "dataId=d&group=G&content="+letters); status != http.StatusOK {
		t.Fatalf("%d %.100s", status, body)
	}
	if _, _, body := c.call(http.MethodGet, "/v1/cs/configs?dataId=d&group=G", ""); body != letters {
		t.Errorf("read %d bytes, want %d", len(body), len(letters))
	}
	if status, _, body := c.call(http.MethodPost, "/v1/cs/configs", "dataId=d&group=G&content="+letters+"x"); status != http.StatusBadRequest || body != "caused: invalid content, over 10485760;" {
		t.Errorf("one letter more: %d %.100s", status, body)
	}
	half := strings.Repeat("%C3%BC", 5<<20)
	if status, _, body := c.call(http.MethodPost, "/v1/cs/configs", "dataId=d&group=G&content="+half); status != http.StatusOK {
		t.Errorf("escaped: %d %.100s", status, body)
	}
	if status, _, body := c.call(http.MethodPost, "/v1/cs/configs", "dataId=d&group=G&content="+half+half); status != http.StatusRequestEntityTooLarge {
		t.Errorf("a form that is too long: %d %.100s", status, body)
	}
}

// statusWriter is an http.ResponseWriter that records the status and discards the body.
type statusWriter struct {
	h      http.Header
	status int
}

func (s *statusWriter) Header() http.Header         { return s.h }
func (s *statusWriter) Write(b []byte) (int, error) { return len(b), nil }
func (s *statusWriter) WriteHeader(status int)      { s.status = status }

// benchmarkRequest benchmarks a request by calling the API handler directly.
func (h *httpNode) benchmarkRequest(b *testing.B, method, target, body string, header http.Header) {
	b.Helper()
	req := httptest.NewRequestWithContext(context.Background(), method, target, http.NoBody)
	req.Header = header
	r := bytes.NewReader([]byte(body))
	w := &statusWriter{h: http.Header{}}
	b.ReportAllocs()
	for b.Loop() {
		clear(w.h)
		w.status = 0
		if body != "" {
			r.Reset([]byte(body))
			req.Body, req.ContentLength = io.NopCloser(r), int64(len(body))
		}
		h.api.ServeHTTP(w, req)
	}
	if w.status != 0 && w.status != http.StatusOK {
		b.Fatalf("status %d", w.status)
	}
}

func BenchmarkGetConfig(b *testing.B) {
	c := newHTTPNode(b)
	c.publish("d", strings.Repeat("x", 1024))
	c.benchmarkRequest(b, http.MethodGet, "/nacos/v1/cs/configs?dataId=d&group=G&tenant=", "", http.Header{"Client-Version": {"1.4.8"}})
}

func BenchmarkListenNoHangup(b *testing.B) {
	c := newHTTPNode(b)
	c.publish("d", strings.Repeat("x", 1024))
	c.benchmarkRequest(b, http.MethodPost, "/nacos/v1/cs/configs/listener", "Listening-Configs=d%02G%02%01", http.Header{
		"Content-Type": {"application/x-www-form-urlencoded"}, "Long-Pulling-Timeout": {"600000"}, "Long-Pulling-Timeout-No-Hangup": {"true"},
	})
}
