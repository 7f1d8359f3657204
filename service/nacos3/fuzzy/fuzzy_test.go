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
	"github.com/pharos-registry/pharos/service/nacos3/fuzzy"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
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
type fixture struct {
	*servicetest.Cluster
	*fuzzy.Hub

	t   *testing.T
	set func(name string, exists bool)

	mu       sync.Mutex // guards the following fields
	received []string
	fail     error
}

// forEachSource runs a test once on configs and once on services.
func forEachSource(t *testing.T, matches int, test func(*fixture)) {
	t.Helper()
	for name, open := range map[string]func(*fixture, fuzzy.Limits){"configs": (*fixture).watchConfigs, "services": (*fixture).watchServices} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &fixture{Cluster: servicetest.New(t, 1), t: t}
				open(l, fuzzy.Limits{Patterns: 2, Matches: matches, Batch: 2})
				go func() { _ = l.Run(t.Context()) }()
				defer l.Disconnect("")
				test(l)
			})
		})
	}
}

func (f *fixture) watchConfigs(limits fuzzy.Limits) {
	n, version := f.Nodes[0], 0
	f.Hub = fuzzy.Configs(n.Config.Cache(), limits)
	f.set = func(name string, exists bool) {
		k := servicetest.Config("", name)
		version++
		if exists {
			n.Publish(k, strconv.Itoa(version))
		} else {
			servicetest.Must(f.t, n.Config.Remove(f.t.Context(), k, "", config.Author{}))
		}
	}
}

func (f *fixture) watchServices(limits fuzzy.Limits) {
	n, weight := f.Nodes[0], 0.0
	f.Hub = fuzzy.Services(n.Naming, limits)
	f.set = func(name string, exists bool) {
		weight++
		r := &naming.Registration{Key: servicetest.Service("public", name), IP: "10.2.0.1", Port: 80, Cluster: naming.DefaultCluster, Weight: weight, Ephemeral: true}
		if exists {
			servicetest.Must(f.t, n.Naming.Register(f.t.Context(), r))
		} else {
			servicetest.Must(f.t, n.Naming.Deregister(f.t.Context(), r))
		}
	}
}

// apply creates and deletes names in order, as in "+a1 -a2".
func (f *fixture) apply(changes string) {
	for c := range strings.FieldsSeq(changes) {
		f.set(c[1:], c[0] == '+')
		synctest.Wait()
	}
}

func (f *fixture) watch(r fuzzy.Request, want error, known ...string) {
	f.t.Helper()
	for _, name := range known {
		r.Known = append(r.Known, fuzzy.Name{Namespace: "public", Group: "G", Name: name})
	}
	r.Send = f.send
	if err := f.Watch(r); !errors.Is(err, want) {
		f.t.Fatalf("watch %s: %v, want %v", r.Pattern, err, want)
	}
	synctest.Wait()
}

func (f *fixture) send(m fuzzy.Message) error {
	of := fmt.Sprintf("%d/%d", m.Batch, m.Batches)
	words := map[fuzzy.Kind][]string{fuzzy.Initial: {"init", of}, fuzzy.Difference: {"diff", of}, fuzzy.Finished: {"finished"}}[m.Kind]
	for _, c := range m.Changes {
		words = append(words, map[bool]string{false: "+", true: "-"}[c.Gone]+c.Name.Name)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.fail == nil {
		f.received = append(f.received, strings.Join(words, " "))
	}
	return f.fail
}

// applyUnacked applies changes while the client acknowledges no messages.
func (f *fixture) applyUnacked(changes string) {
	f.mu.Lock()
	f.fail = errors.New("no acknowledgement")
	f.mu.Unlock()
	f.apply(changes)
	f.mu.Lock()
	f.fail = nil
	f.mu.Unlock()
}

func (f *fixture) expectMessages(want string) {
	f.t.Helper()
	faketime.Pass(2 * time.Second)
	f.mu.Lock()
	defer f.mu.Unlock()
	servicetest.Equal(f.t, "messages", strings.Join(f.received, ", "), want)
	f.received = nil
}

func TestWatch(t *testing.T) {
	forEachSource(t, 10, func(l *fixture) {
		l.apply("+a1 +a2 +a3 +b1 +a0 -a0")
		l.watch(fuzzy.Request{Pattern: pattern, Initial: true}, nil)
		l.expectMessages("init 1/2 +a1 +a2, init 2/2 +a3, finished")
		l.apply("+a4 +a4 +b2 -a1 -b1")
		l.expectMessages("+a4, -a1")
		l.watch(fuzzy.Request{Pattern: pattern}, nil, "a2", "a3", "a4")
		l.expectMessages("")
		l.Cancel("", pattern)
		l.apply("-a2 +a5")
		l.expectMessages("")
		l.watch(fuzzy.Request{Pattern: pattern}, nil, "a2", "a3", "a4", "b1")
		l.expectMessages("diff 1/1 -a2 +a5")
	})
}

func TestSlowClient(t *testing.T) {
	forEachSource(t, 100, func(l *fixture) {
		l.watch(fuzzy.Request{Pattern: pattern}, nil)
		l.applyUnacked("+a1 +a2 -a1 -a2 +a3")
		l.expectMessages("+a1, -a1, +a3")

		l.applyUnacked("+a4 -a4")
		l.watch(fuzzy.Request{Pattern: pattern}, nil, "a3") // races with the message for +a4
		l.expectMessages("+a4, diff 1/1 -a4")

		var many []string // more names than a watch tracks individually
		for i := range 70 {
			many = append(many, fmt.Sprintf("+a0%02d", i))
		}
		many = append(many, "-a3")
		l.applyUnacked(strings.Join(many, " "))
		l.expectMessages(strings.Join(many, ", "))

		l.applyUnacked("+a5")
		l.Disconnect("")
		l.expectMessages("")
	})
}

func TestLimits(t *testing.T) {
	forEachSource(t, 2, func(l *fixture) {
		l.watch(fuzzy.Request{Pattern: pattern}, nil)
		l.apply("+a1 +a2 +a3")
		l.expectMessages("+a1, +a2")
		l.watch(fuzzy.Request{Pattern: pattern}, fuzzy.ErrMatches, "a1", "a2")
		l.apply("-a1")
		l.expectMessages("-a1, +a3")
		l.watch(fuzzy.Request{Pattern: pattern}, nil, "a7", "a8", "a9", "a2", "a3")
		l.expectMessages("diff 1/1 -a7 -a8")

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
	forEachSource(t, 2, func(l *fixture) {
		l.apply("+a1 +a2 +a3")
		l.watch(fuzzy.Request{Pattern: pattern, Viewer: l.User("r", ":G:config/a1*", ":G:naming/a1*")}, nil, "a2", "a9")
		l.expectMessages("diff 1/2 +a1 -a2, diff 2/2 -a9")
		l.apply("+a4 -a3 +a11")
		l.expectMessages("+a11")
	})
}
