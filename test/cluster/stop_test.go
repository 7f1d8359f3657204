//go:build linux

package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/server"
	"github.com/pharos-registry/pharos/test/wait"
)

// TestPausedNodeDropsAbandonedRequests pauses a node with SIGSTOP while clients register on it,
// directly or through forwarding. The clients time out and deregister on another node. When the
// paused node resumes, neither its pending replication nor its queued requests may bring an
// instance back.
func TestStandingStill(t *testing.T) {
	t.Parallel()
	seed := seedOf(t)
	l := newLab(t, 3, seed, server.ClusterOptions{})
	s := &standing{l: l, still: l.all()[0], awake: l.all()[1:], gone: map[string]time.Time{}}
	ctx, cancel := context.WithCancel(t.Context())
	defer s.wg.Wait()
	defer cancel()
	stood, stands := context.WithCancel(ctx)
	defer stands()
	const clients = 24
	for i := range clients {
		r := rand.New(rand.NewPCG(seed, uint64(i)))
		s.wg.Go(func() { s.client(ctx, stood, i, r) })
	}
	wait.True(t, "the clients are at work", func() bool { gone, _ := s.count(); return gone >= 10*clients })
	l.say("SIGSTOP node %d", s.still.number)
	s.still.Signal(syscall.SIGSTOP)
	defer s.still.Signal(syscall.SIGCONT) // also after a failure, so that the process can exit
	wait.True(t, "all threads stand still", func() bool { return stopped(s.still.PID()) })
	since := time.Now()
	stands()
	rest(down)
	wait.True(t, "as many requests as there are clients were given up", func() bool { _, unsure := s.count(); return unsure >= clients })
	cancel()
	s.wg.Wait()
	l.until("the others have told each other", func() string { return s.listed(s.awake, since) })
	l.say("SIGCONT node %d: %d instances were deregistered, %d of them of who was not answered", s.still.number, len(s.gone), s.unsure)
	s.still.Signal(syscall.SIGCONT)
	// No event signals that the node has drained its backlog, so poll for a while.
	for began := time.Now(); time.Since(began) < down; rest(100 * time.Millisecond) {
		if why := s.listed(s.awake, since); why != "" {
			t.Fatal(why)
		}
	}
	l.until("no node lists anything", func() string { return s.listed(l.all(), time.Time{}) })
}

// isStopped reports whether SIGSTOP has reached every thread of a process.
func stopped(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	return !slices.ContainsFunc(threads, func(path string) bool {
		status, _ := os.ReadFile(path)
		return !strings.Contains(string(status), "(stopped)")
	})
}

// pauseTest is the state of a test in which one node is paused.
type standing struct {
	l     *lab
	still *node
	awake []*node
	wg    sync.WaitGroup

	mu     sync.Mutex           // guards the following fields
	gone   map[string]time.Time // when each successful deregistration was sent
	unsure int
}

const stoodService = "stood"

func (s *standing) count() (gone, unsure int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.gone), s.unsure
}

// runClient registers one instance after another, and deregisters each on a running node, until ctx
// is done. The context paused is canceled once the node is paused.
func (s *standing) client(ctx, stood context.Context, number int, r *rand.Rand) {
	background := context.WithoutCancel(ctx)
	for turn := 0; ctx.Err() == nil; turn++ {
		i := instance{stoodService, fmt.Sprintf("10.9.%d.%d", number, 1+turn%250), 1000 + turn/250}
		by := s.still
		if r.IntN(3) == 0 {
			by = s.awake[r.IntN(len(s.awake))]
		}
		method, path, form := http.MethodPost, "/v1/ns/instance", i.form("metadata", lasting)
		if r.IntN(3) == 0 { // a full heartbeat also registers the instance
			method, path = http.MethodPut, "/v1/ns/instance/beat"
			form.Set("beat", fmt.Sprintf(`{"serviceName":"DEFAULT_GROUP@@%s","cluster":"DEFAULT","ip":"%s","port":%d,"weight":1,"scheduled":true,"metadata":%s}`, i.service, i.ip, i.port, lasting))
		}
		// Time out only once the node is paused. A node that is merely slow may still serve an
		// abandoned request.
		request, giveUp := context.WithCancel(background)
		if patience := time.Duration(2+r.IntN(3)) * time.Second; by == s.still {
			context.AfterFunc(stood, func() { time.AfterFunc(patience, giveUp) })
		}
		answered := by.ask(request, method, path, form).ok()
		giveUp()
		var asked time.Time
		if err := wait.Poll(background, func() error {
			asked = time.Now()
			if a := s.awake[r.IntN(len(s.awake))].call(background, http.MethodDelete, "/v1/ns/instance", i.form()); !a.ok() {
				return fmt.Errorf("deregister %s: %s", i, a)
			}
			return nil
		}); err != nil {
			s.l.t.Error(err)
			return
		}
		s.mu.Lock()
		s.gone[i.String()] = asked
		if !answered {
			s.unsure++
		}
		s.mu.Unlock()
		pause(ctx, 10*time.Millisecond)
	}
}

// findResurrected describes a listed instance whose deregistration was sent at or after the given
// time, or returns "". Earlier ones are exempt, because writes that the paused node acknowledged
// but did not replicate reach its peers when it resumes.
func (s *standing) listed(nodes []*node, after time.Time) string {
	for _, n := range nodes {
		r := n.ask(context.Background(), http.MethodGet, "/v1/ns/instance/list", values("serviceName", stoodService))
		got, err := hosts(stoodService, []byte(r.body))
		if !r.ok() || err != nil {
			return fmt.Sprintf("node %d: %s", n.number, r)
		}
		for i := range got {
			if !s.gone[i].Before(after) {
				return fmt.Sprintf("node %d lists %s, deregistered %v ago", n.number, i, time.Since(s.gone[i]).Round(time.Millisecond))
			}
		}
	}
	return ""
}
