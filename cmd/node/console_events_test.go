package node

import (
	"bufio"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
)

// eventReader reads the console's server-sent event stream.
type eventReader struct{ s *bufio.Scanner }

func (h *httpNode) openEvents(ctx context.Context, query string, cookie *http.Cookie) *eventReader {
	h.tb.Helper()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, h.url+"/v3/console/ext/events?"+query, nil)
	if err != nil {
		h.tb.Fatal(err)
	}
	if cookie != nil {
		r.AddCookie(cookie)
	}
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		h.tb.Fatal(err)
	}
	h.tb.Cleanup(func() { _ = res.Body.Close() })
	if ct := res.Header.Get("Content-Type"); res.StatusCode != http.StatusOK || ct != "text/event-stream" {
		h.tb.Fatalf("%s %s", res.Status, ct)
	}
	return &eventReader{s: bufio.NewScanner(res.Body)}
}

// next blocks until the next event arrives and returns it.
func (r *eventReader) next(t *testing.T) (name, data string) {
	t.Helper()
	for r.s.Scan() {
		line := r.s.Text()
		if n, ok := strings.CutPrefix(line, "event: "); ok {
			name = n
		}
		if d, ok := strings.CutPrefix(line, "data: "); ok {
			return name, d
		}
	}
	t.Fatalf("the stream has ended: %v", r.s.Err())
	return "", ""
}

// startMonitor runs the console's monitor until the test ends. The returned context is canceled at
// that time.
func (h *httpNode) startMonitor() context.Context {
	h.tb.Helper()
	ctx, cancel := context.WithCancel(h.tb.Context())
	done := make(chan error, 1)
	go func() { done <- h.operations.monitor.Run(ctx) }()
	h.tb.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			h.tb.Error(err)
		}
	})
	return ctx
}

// TestEventStream checks topic invalidations over both server-sent events and long polling.
func TestEventStream(t *testing.T) {
	t.Parallel()
	c := newHTTPNode(t)
	ctx := c.startMonitor()
	all, one := c.openEvents(ctx, "", nil), c.openEvents(ctx, "topics=config/public/G/*,access", nil)
	for _, r := range []*eventReader{all, one} {
		if name, data := r.next(t); name != "hello" || !strings.Contains(data, `"epoch"`) {
			t.Fatalf("%s %s", name, data)
		}
	}
	topics := func(r *eventReader) []string {
		t.Helper()
		for {
			name, data := r.next(t)
			if name == "tick" {
				continue
			}
			var e struct{ Topics []string }
			if err := json.Unmarshal([]byte(data), &e); err != nil || name != "invalidate" {
				t.Fatalf("%s %s", name, data)
			}
			slices.Sort(e.Topics)
			return e.Topics
		}
	}
	c.publish("a.b", "one")
	if got, want := topics(all), []string{"changes", "config/public/G/a.b", "configs/public", "overview"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if got, want := topics(one), []string{"config/public/G/a.b"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	g := testNode{Node: c.Node}
	register(t, g, "order", "192.0.2.1", "")
	if got := topics(all); !slices.Contains(got, "service/public/DEFAULT_GROUP/order") || !slices.Contains(got, "services/public") {
		t.Errorf("%q", got)
	}
	var polled struct {
		Epoch  string
		Seq    uint64
		Topics []string
		Reset  bool
	}
	g.callConsole(t, http.MethodGet, "/changes", form("epoch", "another", "seq", "1"), &polled)
	if !polled.Reset {
		t.Errorf("%+v", polled)
	}
	var publishing sync.WaitGroup
	publishing.Go(func() { c.publish("polled", "one") })
	g.callConsole(t, http.MethodGet, "/changes", form("epoch", polled.Epoch, "seq", itoa(polled.Seq), "wait", "10", "topics", "config/*"), &polled)
	if polled.Reset || len(polled.Topics) != 1 {
		t.Errorf("%+v", polled)
	}
	publishing.Wait() // the response may arrive after the event
	if err := c.config.longPolls.Close(); err != nil {
		t.Fatal(err)
	}
	for {
		if name, data := all.next(t); name == "bye" {
			if !strings.Contains(data, "shutdown") {
				t.Error(data)
			}
			break
		}
	}
}

func itoa(n uint64) string { b, _ := json.Marshal(n); return string(b) }

// An event stream omits topics that its user cannot read, and closes when the session ends.
func TestEventStreamAuthorization(t *testing.T) {
	t.Parallel()
	c := newHTTPNode(t)
	ctx := c.startMonitor()
	if _, err := c.auth.service.CreateAdmin(ctx, testPassword); err != nil {
		t.Fatal(err)
	}
	if err := c.auth.service.CreateUser(ctx, "li", testPassword); err != nil {
		t.Fatal(err)
	}
	g := testNode{Node: c.Node}
	admin, li := g.openSession(t, "nacos"), g.openSession(t, "li")
	sees, blind := c.openEvents(ctx, "topics=config/*,access", admin), c.openEvents(ctx, "topics=config/*,access", li)
	sees.next(t)
	blind.next(t)
	c.publish("secret", "one")
	for { // the user creation events may come first
		if _, data := sees.next(t); strings.Contains(data, "config/public/G/secret") {
			break
		}
	}
	if err := c.auth.service.CreateUser(ctx, "wang", testPassword); err != nil {
		t.Fatal(err)
	}
	if _, data := blind.next(t); strings.Contains(data, "secret") || !strings.Contains(data, "access") {
		t.Errorf("a user without rights receives %s", data)
	}
	g.call(http.MethodDelete, consoleAPI+"/session", asConsole(withCookie(li)))
	c.publish("secret", "two")
	_ = c.auth.service.CreateUser(ctx, "zhao", testPassword)
	for {
		name, data := blind.next(t)
		if name == "bye" && strings.Contains(data, "login") {
			break
		}
		if name == "bye" || strings.Contains(data, "secret") { // the event for wang may precede "bye"
			t.Fatalf("after the log-out: %s %s", name, data)
		}
	}
}
