package fuzzy_test

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/fuzzy"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/faketime"
)

func TestPatterns(t *testing.T) {
	for pattern, want := range map[string]bool{
		"dev>>shop>>orders": true, "dev>>*>>*": true, "dev>>sh*>>*ers": true, "dev>>*ho*>>*rde*": true, "dev>>shop>>orders*": true,
		"dev>>shop>>order": false, "dev>>ho*>>*": false, "dev>>*>>*rde": false, "dev>>*>>ord*ers": false,
		"*>>*>>*": false, "public>>*>>*": false, "dev>>*": false, "dev>>>>": false, "": false,
	} {
		servicetest.Equal(t, pattern, fuzzy.Parse(pattern).Match(fuzzy.Name{Namespace: "dev", Group: "shop", Name: "orders"}), want)
	}
}

const pattern = "public>>G>>a*"

// fixture is a Hub with one client.
type lab struct {
	*servicetest.Cluster
	*fuzzy.Hub

	t   *testing.T
	set func(name string, exists bool)

	mu    sync.Mutex // guards the following fields
	heard []string
	fail  error
}

// forEachSource runs a test once on configs and once on services.
func both(t *testing.T, matches int, test func(*lab)) {
	t.Helper()
	for name, open := range map[string]func(*lab, fuzzy.Limits){"configs": (*lab).configs, "services": (*lab).services} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &lab{Cluster: servicetest.New(t, 1), t: t}
				open(l, fuzzy.Limits{Patterns: 2, Matches: matches, Batch: 2})
				go func() { _ = l.Run(t.Context()) }()
				defer l.Disconnect("")
				test(l)
			})
		})
	}
}

func (l *lab) configs(limits fuzzy.Limits) {
	n, version := l.Nodes[0], 0
	l.Hub = fuzzy.Configs(n.Config.Cache(), limits)
	l.set = func(name string, exists bool) {
		k := servicetest.Config("", name)
		if version++; exists {
			n.Publish(k, strconv.Itoa(version))
		} else {
			servicetest.Must(l.t, n.Config.Remove(l.t.Context(), k, "", config.Author{}))
		}
	}
}

func (l *lab) services(limits fuzzy.Limits) {
	n, weight := l.Nodes[0], 0.0
	l.Hub = fuzzy.Services(n.Naming, limits)
	l.set = func(name string, exists bool) {
		weight++
		r := &naming.Registration{Key: servicetest.Service("public", name), IP: "10.2.0.1", Port: 80, Cluster: naming.DefaultCluster, Weight: weight, Ephemeral: true}
		if exists {
			servicetest.Must(l.t, n.Naming.Register(l.t.Context(), r))
		} else {
			servicetest.Must(l.t, n.Naming.Deregister(l.t.Context(), r))
		}
	}
}

// apply creates and deletes names in order, as in "+a1 -a2".
func (l *lab) do(changes string) {
	for c := range strings.FieldsSeq(changes) {
		l.set(c[1:], c[0] == '+')
		synctest.Wait()
	}
}

func (l *lab) watch(r fuzzy.Request, want error, known ...string) {
	l.t.Helper()
	for _, name := range known {
		r.Known = append(r.Known, fuzzy.Name{Namespace: "public", Group: "G", Name: name})
	}
	r.Send = l.send
	if err := l.Watch(r); !errors.Is(err, want) {
		l.t.Fatalf("watch %s: %v, want %v", r.Pattern, err, want)
	}
	synctest.Wait()
}

func (l *lab) send(m fuzzy.Message) error {
	of := fmt.Sprintf("%d/%d", m.Batch, m.Batches)
	words := map[fuzzy.Kind][]string{fuzzy.Initial: {"init", of}, fuzzy.Difference: {"diff", of}, fuzzy.Finished: {"finished"}}[m.Kind]
	for _, c := range m.Changes {
		words = append(words, map[bool]string{false: "+", true: "-"}[c.Gone]+c.Name.Name)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.fail == nil {
		l.heard = append(l.heard, strings.Join(words, " "))
	}
	return l.fail
}

// applyUnacked applies changes while the client acknowledges no messages.
func (l *lab) deaf(changes string) {
	l.mu.Lock()
	l.fail = errors.New("no acknowledgement")
	l.mu.Unlock()
	l.do(changes)
	l.mu.Lock()
	l.fail = nil
	l.mu.Unlock()
}

func (l *lab) hears(want string) {
	l.t.Helper()
	faketime.Pass(2 * time.Second)
	l.mu.Lock()
	defer l.mu.Unlock()
	servicetest.Equal(l.t, "messages", strings.Join(l.heard, ", "), want)
	l.heard = nil
}

func TestWatch(t *testing.T) {
	both(t, 10, func(l *lab) {
		l.do("+a1 +a2 +a3 +b1 +a0 -a0")
		l.watch(fuzzy.Request{Pattern: pattern, Initial: true}, nil)
		l.hears("init 1/2 +a1 +a2, init 2/2 +a3, finished")
		l.do("+a4 +a4 +b2 -a1 -b1")
		l.hears("+a4, -a1")
		l.watch(fuzzy.Request{Pattern: pattern}, nil, "a2", "a3", "a4")
		l.hears("")
		l.Cancel("", pattern)
		l.do("-a2 +a5")
		l.hears("")
		l.watch(fuzzy.Request{Pattern: pattern}, nil, "a2", "a3", "a4", "b1")
		l.hears("diff 1/1 -a2 +a5")
	})
}

func TestSlowClient(t *testing.T) {
	both(t, 100, func(l *lab) {
		l.watch(fuzzy.Request{Pattern: pattern}, nil)
		l.deaf("+a1 +a2 -a1 -a2 +a3")
		l.hears("+a1, -a1, +a3")

		l.deaf("+a4 -a4")
		l.watch(fuzzy.Request{Pattern: pattern}, nil, "a3") // races with the message for +a4
		l.hears("+a4, diff 1/1 -a4")

		var many []string // more names than a watch tracks individually
		for i := range 70 {
			many = append(many, fmt.Sprintf("+a0%02d", i))
		}
		many = append(many, "-a3")
		l.deaf(strings.Join(many, " "))
		l.hears(strings.Join(many, ", "))

		l.deaf("+a5")
		l.Disconnect("")
		l.hears("")
	})
}

func TestLimits(t *testing.T) {
	both(t, 2, func(l *lab) {
		l.watch(fuzzy.Request{Pattern: pattern}, nil)
		l.do("+a1 +a2 +a3")
		l.hears("+a1, +a2")
		l.watch(fuzzy.Request{Pattern: pattern}, fuzzy.ErrMatches, "a1", "a2")
		l.do("-a1")
		l.hears("-a1, +a3")
		l.watch(fuzzy.Request{Pattern: pattern}, nil, "a7", "a8", "a9", "a2", "a3")
		l.hears("diff 1/1 -a7 -a8")

		l.watch(fuzzy.Request{Client: "x", Pattern: "second"}, nil)
		l.watch(fuzzy.Request{Client: "y", Pattern: "second"}, nil)
		l.Disconnect("x")
		l.watch(fuzzy.Request{Pattern: "third"}, fuzzy.ErrPatterns)
		l.Disconnect("y")
		l.watch(fuzzy.Request{Pattern: "third"}, nil)
		servicetest.Refused(l.t, "a long pattern", l.Watch(fuzzy.Request{Pattern: strings.Repeat("x", 1025)}), service.BadParam)
	})
}

// No message, limit error or response to a reported name may reveal a hidden name.
func TestHiddenNames(t *testing.T) {
	both(t, 2, func(l *lab) {
		l.do("+a1 +a2 +a3")
		l.watch(fuzzy.Request{Pattern: pattern, Viewer: l.User("r", ":G:config/a1*", ":G:naming/a1*")}, nil, "a2", "a9")
		l.hears("diff 1/2 +a1 -a2, diff 2/2 -a9")
		l.do("+a4 -a3 +a11")
		l.hears("+a11")
	})
}
