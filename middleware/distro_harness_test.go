package middleware_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/peer/peertest"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// testCluster is a set of nodes whose routes record each request and respond with the node's
// number.
type testCluster struct {
	tb    testing.TB
	net   *peertest.Network
	nodes []*member
}

type member struct {
	i       int
	members *cluster.Membership
	peer    *peer.Node
	clock   distro.Clock
	engine  *gin.Engine
	cancel  context.CancelFunc
	wg      sync.WaitGroup

	mu         sync.Mutex // guards the following fields
	seen       []seenRequest
	hold       chan struct{} // if not nil, handlers block until it is closed
	response   []byte        // if not nil, replaces the default response body
	err        error         // if not nil, replaces the response
	useReplica bool
	on         bool

	leaving, skipped bool
}

// seenRequest is a request as a handler received it.
type seenRequest struct {
	FromPeer                                         bool
	User, Remote, Method, Path, Body, Agent, Secrets string
}

func mainAddr(i int) string { return fmt.Sprintf("10.0.0.%d:8848", i) }
func peerAddr(i int) string { return fmt.Sprintf("10.0.0.%d:7848", i) }

func newTestCluster(tb testing.TB, size int) *testCluster {
	tb.Helper()
	gin.SetMode(gin.ReleaseMode)
	r := &testCluster{tb: tb, net: peertest.NewNetwork()}
	cred, err := peer.SharedSecret("middleware test")
	if err != nil {
		tb.Fatal(err)
	}
	list := cluster.Static{}
	for i := range size {
		list = append(list, mainAddr(i))
	}
	for i := range size {
		r.nodes = append(r.nodes, r.start(i, list, cred))
	}
	tb.Cleanup(func() {
		for _, n := range r.nodes {
			n.stop()
		}
	})
	all := make([]*cluster.Membership, 0, size)
	for _, n := range r.nodes {
		all = append(all, n.members)
	}
	faketime.Meet(tb, all...)
	return r
}

func (c *testCluster) start(i int, list cluster.Static, cred peer.Credentials) *member {
	c.tb.Helper()
	log := slog.New(slog.DiscardHandler)
	n := &member{i: i, on: true, engine: gin.New()}
	var err error
	n.peer, err = peer.New(peer.Options{
		Self: peer.Ident{ID: strconv.Itoa(i), Member: mainAddr(i)}, Listen: peerAddr(i), Credentials: cred, Transport: c.net.Host(peerAddr(i)), Logger: log,
	})
	if err != nil {
		c.tb.Fatal(err)
	}
	n.members, err = cluster.New(cluster.Options{
		ID: strconv.Itoa(i), Self: mainAddr(i), Peer: n.peer, Source: list, Logger: log, Meta: func() cluster.Meta { return cluster.Meta{} },
	})
	if err != nil {
		c.tb.Fatal(err)
	}
	d := middleware.NewDistro(middleware.DistroOptions{Members: n.members, Peer: n.peer, Clock: &n.clock, Reg: prometheus.NewRegistry(), On: func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		return n.on
	}, Leaving: func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		return n.leaving
	}, Skipped: func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		return n.skipped
	}})
	tag := func(q *middleware.Request) string { return q.Params.Get("tag") }
	copied := func(*middleware.Request) bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		return n.useReplica
	}
	for _, row := range []*middleware.Route{
		{Method: http.MethodPost, Path: "/do/*rest", Tag: tag, Copy: copied, Do: n.handle, Dialect: testDialect},
		{Method: http.MethodGet, Path: "/own", Do: n.handle, Dialect: testDialect},
	} {
		login := func(_ *middleware.Route, next middleware.Handler) middleware.Handler {
			return func(q *middleware.Request) (any, error) {
				if !q.FromPeer {
					q.User = "wendy"
				}
				return next(q)
			}
		}
		h := middleware.Chain(row, row.Do, d.Arrive(), middleware.BodyLimits{MaxForm: 1000, MaxUpload: 1000, Timeout: time.Minute}.Parse(), login, d.Forward())
		n.engine.Handle(row.Method, row.Path, middleware.Serve(row, h, nil))
	}
	n.peer.HandleHTTP(n.engine)
	if _, err := n.peer.Listen(c.tb.Context()); err != nil {
		c.tb.Fatal(err)
	}
	if err := n.members.Load(c.tb.Context()); err != nil {
		c.tb.Fatal(err)
	}
	var ctx context.Context
	ctx, n.cancel = context.WithCancel(context.WithoutCancel(c.tb.Context()))
	n.wg.Go(func() { _ = n.peer.Run(ctx) })
	n.wg.Go(func() { _ = n.members.Run(ctx) })
	n.members.SetState(cluster.Up)
	return n
}

func (m *member) stop() {
	m.cancel()
	m.wg.Wait()
}

func (m *member) handle(q *middleware.Request) (any, error) {
	m.mu.Lock()
	hold := m.hold
	m.mu.Unlock()
	if hold != nil {
		select {
		case <-hold:
		case <-q.Context().Done():
			return nil, q.Context().Err()
		}
	}
	h := q.HTTP()
	s := seenRequest{
		FromPeer: q.FromPeer, User: q.User, Remote: h.RemoteAddr, Method: h.Method, Path: h.URL.RequestURI(), Agent: h.UserAgent(),
		Secrets: h.Header.Get("Authorization") + h.Header.Get("Accesstoken"),
	}
	q.Params.Each(func(name, value string) { s.Body += name + "=" + value + ";" })
	m.mu.Lock()
	m.seen = append(m.seen, s)
	body, err := m.response, m.err
	m.mu.Unlock()
	if err != nil {
		return nil, err
	}
	if body == nil {
		body = fmt.Appendf(nil, "node %d", m.i)
	}
	return middleware.Raw{
		Status: http.StatusAccepted, ContentType: []string{"text/x-test"}, Header: []middleware.Field{{Name: "X-Kept", Value: []string{"a", "b"}}},
		Body: body,
	}, nil
}

// testDialect writes a Raw response, or any error with status 503.
func testDialect(q *middleware.Request, v any, err error) {
	w := q.Gin.Writer
	if err != nil {
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = w.WriteString(err.Error())
		return
	}
	raw, _ := v.(middleware.Raw)
	for _, f := range raw.Header {
		w.Header()[f.Name] = f.Value
	}
	w.Header()["Content-Type"] = raw.ContentType
	w.WriteHeader(raw.Status)
	_, _ = w.Write(raw.Body)
}

// post sends a client's form to node i.
func (c *testCluster) post(i int, path, body string, change ...func(*http.Request)) *httptest.ResponseRecorder {
	req := httptest.NewRequestWithContext(c.tb.Context(), http.MethodPost, path, strings.NewReader(body))
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("User-Agent", "Nacos-Java-Client:v1.4.6")
	req.RemoteAddr = "192.0.2.7:4711"
	for _, fn := range change {
		fn(req)
	}
	w := httptest.NewRecorder()
	c.nodes[i].engine.ServeHTTP(w, req)
	return w
}

// tagOwnedBy returns a tag that node i currently owns.
func (c *testCluster) tagOwnedBy(i int) string {
	for k := range 10_000 {
		tag := fmt.Sprintf("1.1.1.%d:80", k)
		if distro.Owner(c.nodes[0].members.View(), tag) == mainAddr(i) {
			return tag
		}
	}
	c.tb.Fatalf("node %d owns nothing among %v", i, c.nodes[0].members.View().Alive())
	return ""
}

// drainSeen returns and clears the requests that node i has handled.
func (c *testCluster) drainSeen(i int) []seenRequest {
	n := c.nodes[i]
	n.mu.Lock()
	defer n.mu.Unlock()
	out := n.seen
	n.seen = nil
	return out
}
