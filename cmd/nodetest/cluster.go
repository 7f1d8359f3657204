// Package nodetest runs complete nodes on an in-memory network, for tests under fake time. Only the
// sockets are simulated.
package nodetest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/cmd/node"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/peer/peertest"
)

// Lab is a test cluster that runs in a single process.
type Lab struct {
	Net   *peertest.Network
	Nodes []*Member

	tb testing.TB
}

// Member is a node of a Lab. Its data directory survives restarts.
type Member struct {
	*node.Node // nil while the node is down

	lab    *Lab
	index  int
	tune   func(*settings.Settings)
	log    io.Writer // nil unless LogTo was called
	dir    string
	cancel context.CancelFunc
	done   chan error
}

// Cluster starts n nodes that list each other as members, and waits until all are ready. It must be
// called inside a synctest bubble.
func Cluster(tb testing.TB, n int) *Lab {
	tb.Helper()
	l := New(tb, n)
	for _, m := range l.Nodes {
		m.Start()
	}
	l.Ready()
	return l
}

// New returns a cluster whose nodes are not started yet.
func New(tb testing.TB, n int) *Lab {
	tb.Helper()
	l := &Lab{Net: peertest.NewNetwork(), tb: tb}
	for i := range n {
		l.Nodes = append(l.Nodes, &Member{lab: l, index: i, dir: filepath.Join(tb.TempDir(), "data")})
	}
	tb.Cleanup(func() {
		for _, m := range l.Nodes {
			m.Stop()
		}
	})
	return l
}

// Add adds a node that joins the cluster through the first node once it is started. If tune is not
// nil, it adjusts the new node's settings.
func (l *Lab) Add(tune func(*settings.Settings)) *Member {
	l.tb.Helper()
	m := &Member{lab: l, index: len(l.Nodes), dir: filepath.Join(l.tb.TempDir(), "data"), tune: func(s *settings.Settings) {
		s.Cluster.MemberList, s.Cluster.Join = nil, []string{l.Nodes[0].Addr()}
		if tune != nil {
			tune(s)
		}
	}}
	l.Nodes = append(l.Nodes, m)
	return m
}

// Ready waits until every running node is ready and sees all the others as up.
func (l *Lab) Ready() {
	l.tb.Helper()
	running := map[string]bool{}
	for _, m := range l.Nodes {
		if m.Node != nil {
			m.Ready()
			running[m.Addr()] = true
		}
	}
	for _, m := range l.Nodes {
		if m.Node != nil {
			l.Eventually(time.Minute, func() bool { return m.seesUp(running) })
		}
	}
}

// seesUp reports whether every running node in m's member list has the state UP.
func (m *Member) seesUp(running map[string]bool) bool {
	var list struct {
		Data []struct{ Address, State string }
	}
	status, body := m.Get("/v1/core/cluster/nodes", nil, "X-Console", "1") // so that a denial is not listed as a client
	if status == http.StatusForbidden {
		return true // the member list requires a login, so it cannot be checked here
	}
	if err := json.Unmarshal([]byte(body), &list); err != nil || len(list.Data) == 0 {
		return false
	}
	for _, x := range list.Data {
		if running[x.Address] && x.State != "UP" {
			return false
		}
	}
	return true
}

// Addr returns the address under which the node appears in member lists.
func (m *Member) Addr() string { return fmt.Sprintf("10.0.0.%d:8848", m.index+1) }

// PeerAddr returns the node's peer address, which is also its host name on the in-memory network.
func (m *Member) PeerAddr() string { return fmt.Sprintf("10.0.0.%d:7848", m.index+1) }

// Move gives a stopped node the address that belongs to index.
func (m *Member) Move(index int) { m.index = index }

// Dir returns the member's data directory.
func (m *Member) Dir() string { return m.dir }

// Tune sets a function that adjusts the settings each time the node starts. It replaces the
// previous function.
func (m *Member) Tune(fn func(*settings.Settings)) { m.tune = fn }

// LogTo sends the node's log, including informational messages, to w from its next start on.
func (m *Member) LogTo(w io.Writer) { m.log = w }

func (m *Member) logger() *slog.Logger {
	if m.log != nil {
		return slog.New(slog.NewTextHandler(m.log, nil))
	}
	return slog.New(slog.NewTextHandler(m.lab.tb.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
}

func (m *Member) settings() settings.Settings {
	set := settings.Default()
	set.Data.Dir = m.dir
	set.Console.Port = 0
	set.Server.Bind = fmt.Sprintf("10.0.0.%d", m.index+1)
	set.Cluster.Standalone = false
	set.Cluster.SelfIP = set.Server.Bind
	set.Cluster.Secret = "the secret of a test"
	for _, x := range m.lab.Nodes {
		set.Cluster.MemberList = append(set.Cluster.MemberList, x.Addr())
	}
	set.Auth.Enabled = settings.No
	set.Outbound.Allow = []string{"loopback"}
	if m.tune != nil {
		m.tune(&set)
	}
	return set
}

// TryStart starts a stopped node. It does not wait for readiness.
func (m *Member) TryStart() error {
	n, err := node.New(m.settings(), node.Options{
		Log:     m.logger(),
		Version: "test", Network: m.lab.Net.Host(m.PeerAddr()),
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(m.lab.tb.Context()))
	m.Node, m.cancel, m.done = n, cancel, make(chan error, 1)
	done := m.done
	go func() { done <- errors.Join(n.Run(ctx), n.Close()) }() // runs until Stop
	return nil
}

// Start is like TryStart, but fails the test on an error.
func (m *Member) Start() {
	m.lab.tb.Helper()
	if err := m.TryStart(); err != nil {
		m.lab.tb.Fatal(err)
	}
}

// exitTimeout is how long a node may take to exit, in simulated time.
const exitTimeout = 10 * time.Minute

// Wait waits for the node to exit, and returns the error from Run. If the node does not exit, Wait
// panics with the stacks of all goroutines: the test cannot end while the node is running.
func (m *Member) Wait() error {
	select {
	case err := <-m.done:
		m.Node = nil
		m.cancel()
		return err
	case <-time.After(exitTimeout):
		debug.SetTraceback("all")
		panic(fmt.Sprintf("node %d did not exit within %v", m.index, exitTimeout))
	}
}

// Stop shuts the node down gracefully. It does nothing if the node is not running.
func (m *Member) Stop() {
	if m.Node == nil {
		return
	}
	m.cancel()
	if err := m.Wait(); err != nil {
		m.lab.tb.Errorf("node %d: %v", m.index, err)
	}
}

// Crash stops the node without notifying its peers, as a power failure would.
func (m *Member) Crash() {
	var others []string
	for _, x := range m.lab.Nodes {
		others = append(others, x.PeerAddr())
	}
	m.lab.Net.Isolate(m.PeerAddr(), others...)
	m.Stop()
	for _, o := range others {
		m.lab.Net.Join(m.PeerAddr(), o)
	}
}

// Ready waits up to a minute for the node to become ready.
func (m *Member) Ready() {
	m.lab.tb.Helper()
	time.Sleep(time.Nanosecond) // fake time advances only after Run has opened the ports, which Get bypasses
	m.lab.Eventually(time.Minute, func() bool {
		status, _ := m.Get("/v1/console/health/readiness", nil)
		return status == http.StatusOK
	})
}

// Eventually polls ok until it returns true. It fails the test if that takes longer than within.
func (l *Lab) Eventually(within time.Duration, ok func() bool) {
	l.tb.Helper()
	l.Until(within, func() string {
		if ok() {
			return ""
		}
		return "condition not met"
	})
}

// Until polls problem until it returns "". If that takes longer than within, the test fails with
// the last result.
func (l *Lab) Until(within time.Duration, problem func() string) {
	l.tb.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	end := time.After(within)
	for {
		reason := problem()
		if reason == "" {
			return
		}
		select {
		case <-end:
			l.tb.Fatalf("%s within %v", reason, within)
		case <-tick.C:
		}
	}
}

// Get sends a GET request, like Call.
func (m *Member) Get(path string, query url.Values, header ...string) (int, string) {
	return m.Call(http.MethodGet, path, query, header...)
}

// Call sends a request to a path under the context path, and returns the response status and body.
// The form goes in the query for GET and DELETE, and in the body otherwise. header holds name and
// value pairs.
func (m *Member) Call(method, path string, form url.Values, header ...string) (int, string) {
	var body io.Reader
	path = "/nacos" + path
	if method == http.MethodGet || method == http.MethodDelete {
		path += "?" + form.Encode()
	} else {
		body = strings.NewReader(form.Encode())
	}
	r := httptest.NewRequestWithContext(m.lab.tb.Context(), method, path, body)
	if body != nil {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	for i := 0; i+1 < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	m.Handler().ServeHTTP(w, r)
	return w.Code, w.Body.String()
}
