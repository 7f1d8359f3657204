//go:build linux

package cluster

import (
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// TestSickNodeBehindNginx checks that one node with a faulty disk or database link causes no wrong
// response and no failed read. Only the writes that the node has accepted before it notices can fail.
func TestSickNodeBehindNginx(t *testing.T) {
	needIdleMachine(t)
	t.Run("embedded", func(t *testing.T) {
		s := startSickSite(t, "")
		s.suffer("a full disk", s.fillDisk)
	})
	t.Run("MySQL", func(t *testing.T) {
		s := startSickSite(t, database.MySQL)
		s.suffer("a full disk", s.fillDisk)
		s.suffer("a lost database", s.link.cut)
		s.suffer("a slow database", func() func() { return s.link.slowDown(time.Second) })
	})
}

// TestStarvedNodesBehindNginx checks that a frozen node and a saturated machine cause no wrong response.
// Requests can fail, as the manual says.
func TestStarvedNodesBehindNginx(t *testing.T) {
	needIdleMachine(t)
	need.Long(t)
	s := startSickSite(t, database.MySQL)
	s.readsMayFail = true
	s.suffer("a frozen node", s.freezeRepeatedly)
	s.suffer("16 busy loops", s.saturate)
}

// sickSite is an nginxSite whose last node has a small disk and its own link to the database.
type sickSite struct {
	nginxSite

	sick *server.Server
	link *databaseLink // nil with embedded storage
}

func startSickSite(t *testing.T, kind database.Kind) *sickSite {
	t.Helper()
	s := &sickSite{t: t}
	disk := t.TempDir()
	if !mountSmallDisk(t, disk) {
		need.Missing(t, "root's right to mount a file system")
	}
	settings := map[string]string{"nacos.core.auth.enabled": "true", "pharos.auth.admin.password": adminPassword}
	if kind != "" {
		db := kind.Start(t)
		maps.Copy(settings, db.Settings(db.Create(databaseName)))
	}
	c := server.NewCluster(t, siteSize, server.ClusterOptions{Settings: settings, Start: server.StartWithoutCapabilities})
	s.nodes, s.sick = c.Nodes, c.Nodes[siteSize-1]
	s.sick.Dir = disk
	s.sick.Change(func(o *server.Options) {
		o.Dir = disk
		if kind != "" {
			s.link = startDatabaseLink(t, o.Settings)
		}
	})
	s.startAll()
	return s
}

// startAll starts the nodes, nginx and the checker.
func (s *nginxSite) startAll() {
	for _, n := range s.nodes {
		n.Launch()
	}
	for _, n := range s.nodes {
		n.WaitReady(wait.Limit)
	}
	s.startClients()
}

// suffer checks the clients during a fault, and until the node has recovered from it.
func (s *sickSite) suffer(name string, inject func() (heal func())) {
	const rounds = 6 // each takes at least a second
	defer s.evaluate(name)()
	noError(s.t, s.checker.AwaitRound(s.t.Context()))
	func() {
		defer inject()()
		for range rounds {
			noError(s.t, s.checker.AwaitRound(s.t.Context()))
		}
	}()
	s.sick.WaitReady(wait.Limit)
	noError(s.t, s.checker.AwaitRound(s.t.Context()))
}

// fillDisk fills the sick node's disk, and waits until the node has noticed, which takes a while if its
// files have free pages.
func (s *sickSite) fillDisk() (heal func()) {
	filler := filepath.Join(s.sick.Dir, "filler")
	if err := os.WriteFile(filler, make([]byte, 64<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		s.t.Fatalf("fill the disk: %v", err)
	}
	wait.True(s.t, "the node notices its full disk", func() bool { return strings.Contains(s.sick.Log(), "moving clients to healthier nodes") })
	return func() { noError(s.t, os.Remove(filler)) }
}

// freezeRepeatedly freezes the sick node for shorter and for longer than its peers take to give it up.
func (s *sickSite) freezeRepeatedly() (heal func()) {
	for _, d := range []time.Duration{time.Second, 3 * time.Second, 15 * time.Second, 700 * time.Millisecond, 6 * time.Second} {
		s.sick.Signal(syscall.SIGSTOP)
		sleep(d)
		s.sick.Signal(syscall.SIGCONT)
		noError(s.t, s.checker.AwaitRound(s.t.Context()))
	}
	return func() {}
}

func (s *sickSite) saturate() (heal func()) {
	ctx, stop := context.WithCancel(s.t.Context())
	var loops sync.WaitGroup
	for range 16 {
		loops.Go(func() { _ = exec.CommandContext(ctx, "sh", "-c", "while :; do :; done").Run() }) // always ends with a kill
	}
	sleep(20 * time.Second)
	return func() {
		stop()
		loops.Wait()
	}
}

// databaseLink is a TCP proxy that can be cut or slowed down.
type databaseLink struct {
	addr string

	mu    sync.Mutex // guards the following fields
	conns []net.Conn
	isCut bool
	delay time.Duration
}

// startDatabaseLink starts a link to the database in the settings, and changes them to use the link.
func startDatabaseLink(t *testing.T, settings map[string]string) *databaseLink {
	t.Helper()
	target := regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(settings["db.url.0"])
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	noError(t, err)
	l := &databaseLink{addr: listener.Addr().String()}
	settings["db.url.0"] = strings.Replace(settings["db.url.0"], target, l.addr, 1)
	t.Cleanup(func() {
		_ = listener.Close()
		l.cut()
	})
	go func() { // exits when the listener is closed
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go l.serve(t.Context(), client, target)
		}
	}()
	return l
}

func (l *databaseLink) serve(ctx context.Context, client net.Conn, target string) {
	defer func() { _ = client.Close() }()
	backend, err := new(net.Dialer).DialContext(ctx, "tcp", target)
	if err != nil {
		return
	}
	defer func() { _ = backend.Close() }()
	l.mu.Lock()
	l.conns = append(l.conns, client)
	isCut := l.isCut
	l.mu.Unlock()
	if isCut {
		return
	}
	go func() { // exits when either side closes
		_, _ = io.Copy(client, backend)
		_ = client.Close()
	}()
	_, _ = io.Copy(delayedWriter{l, backend}, client)
}

func (l *databaseLink) set(isCut bool, delay time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isCut, l.delay = isCut, delay
	if isCut {
		for _, c := range l.conns {
			_ = c.Close()
		}
	}
}

func (l *databaseLink) heal() { l.set(false, 0) }

func (l *databaseLink) cut() (heal func()) {
	l.set(true, 0)
	return l.heal
}

func (l *databaseLink) slowDown(delay time.Duration) (heal func()) {
	l.set(false, delay)
	return l.heal
}

// delayedWriter applies the link's delay to each statement.
type delayedWriter struct {
	link *databaseLink
	to   io.Writer
}

func (w delayedWriter) Write(p []byte) (int, error) {
	w.link.mu.Lock()
	delay := w.link.delay
	w.link.mu.Unlock()
	sleep(delay)
	return w.to.Write(p)
}
