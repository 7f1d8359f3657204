package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store/storetest"
	"github.com/pharos-registry/pharos/service/governance/rollout"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/push"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func orders() naming.Key { return st.Service("public", "orders") }

// fixture is a two-node cluster with two instances: blue, in cluster east, and green, which is
// disabled.
type fixture struct {
	*st.Cluster

	t        *testing.T
	services []*rollout.Service
	leader   atomic.Int32
	changed  atomic.Pointer[chan struct{}] // closed by the next election
	crashes  atomic.Bool                   // makes the leader crash between writing a step and recording it
	alarms   atomic.Pointer[[]rollout.Alarm]
	pushes   inbox
}

type inbox chan push.Message

func (in inbox) Send(m push.Message) error { in <- m; return nil }
func (inbox) Close()                       {}

func runWithFixture(t *testing.T, test func(*testing.T, *fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := &fixture{Cluster: st.New(t, 2), t: t, pushes: make(inbox, 100)}
		l.changed.Store(new(make(chan struct{})))
		l.alarms.Store(new([]rollout.Alarm))
		var loops sync.WaitGroup
		t.Cleanup(loops.Wait)
		for i, n := range l.Nodes {
			hub := push.New(push.Options{
				Stats:       &push.Stats{},
				Subscribers: func(push.Topic, []push.Subscriber) []push.Subscriber { return []push.Subscriber{{ID: "web"}} },
				Followed:    func(t push.Topic) bool { return n.Naming.Followed(naming.Key(t)) },
				Render:      func(push.Topic, push.Subscriber, push.Form) (string, []byte) { return "", nil },
			})
			hub.Attach("web", l.pushes)
			s, err := rollout.New(t.Context(), rollout.Options{
				Store:  records.Store{Store: storetest.New(l.DB, l.write), Log: slog.New(slog.DiscardHandler)},
				Naming: n.Naming, Hub: hub, Peers: n.Peers, Leads: func() bool { return int(l.leader.Load()) == i },
				Elected: func() <-chan struct{} { return *l.changed.Load() },
				Alarms:  func() []rollout.Alarm { return *l.alarms.Load() },
			})
			st.Must(t, err)
			l.services = append(l.services, s)
			loops.Go(func() { _ = s.Run(t.Context()) })
			loops.Go(func() { _ = hub.Run(t.Context()) })
		}
		l.Start()
		l.register("blue", east)
		l.register("green", st.Disabled)
		test(t, l)
	})
}

func (f *fixture) elect(node int32) {
	f.leader.Store(node)
	close(*f.changed.Swap(new(make(chan struct{}))))
}

func east(r *naming.Registration) { r.Cluster, r.Metadata = "east", "version=1" }

func (f *fixture) write(ctx context.Context, op persistence.Op) (persistence.Result, error) {
	if f.crashes.Swap(false) {
		f.elect(-1)
		return persistence.Result{}, errors.New("crashed")
	}
	return f.DB.Apply(ctx, op)
}

func (f *fixture) register(host string, changes ...func(*naming.Registration)) {
	for _, n := range f.Nodes {
		n.Register(orders(), host, changes...)
	}
}

func (f *fixture) tryStart(r rollout.Request) error {
	_, err := f.services[1].Start(f.t.Context(), orders(), r, "ann")
	synctest.Wait()
	return err
}

func (f *fixture) start(r rollout.Request) { f.t.Helper(); st.Must(f.t, f.tryStart(r)) }

func (f *fixture) undo(id int64, force bool) error {
	return f.services[1].Undo(f.t.Context(), orders(), id, force, "bob")
}

// expectPlan waits for some seconds, then checks the newest plan's state and all instance weights.
func (f *fixture) expectPlan(seconds int, want string) {
	f.t.Helper()
	<-time.After(time.Duration(seconds) * time.Second)
	synctest.Wait()
	p := f.services[1].List(orders())[0]
	if p.Held != "" {
		p.State = "held " + p.Held
	}
	st.Equal(f.t, "plan", p.State+": "+st.Join(f.Nodes[1].Naming.View(orders()).Instances, func(in *naming.Instance) string {
		return fmt.Sprint(in.IP, " ", in.Weight, map[bool]string{false: " off"}[in.Enabled])
	}), want)
}

func TestRampWaitsForHealthAndYieldsToOperators(t *testing.T) {
	runWithFixture(t, func(t *testing.T, l *fixture) {
		t.Helper()
		l.start(rollout.Request{Kind: rollout.Ramp, Instances: "green:80", Weight: 8, Seconds: 3})
		l.expectPlan(0, "shifting: blue 1, green 2")
		l.register("green", st.Disabled, st.Unhealthy)
		l.expectPlan(5, "held unhealthy: blue 1, green 2")
		l.register("green", st.Disabled)
		l.expectPlan(1, "shifting: blue 1, green 4")
		l.expectPlan(2, "done: blue 1, green 8")
		st.Must(t, l.undo(1, false))
		l.expectPlan(1, "undone: blue 1, green 1 off")

		l.start(rollout.Request{Kind: rollout.Ramp, Instances: "green:80", Seconds: 3})
		st.Must(t, l.Nodes[0].Naming.Patch(t.Context(), &naming.Patch{Key: orders(), IP: "green", Port: 80, Cluster: "DEFAULT", Weight: new(7.0)}))
		l.expectPlan(4, "done: blue 1, green 7")
		st.Must(t, l.undo(2, false))
		l.expectPlan(1, "undone: blue 1, green 7")
	})
}

func TestDrainWaitsForSubscribersOfOtherNodes(t *testing.T) {
	runWithFixture(t, func(t *testing.T, l *fixture) {
		t.Helper()
		l.register("green")
		l.Nodes[1].Naming.Connect("web", "10.1.0.1")
		st.Must(t, l.Nodes[1].Naming.Follow("web", naming.Subscriber{Key: orders(), By: naming.Caller{Address: "10.1.0.1"}}))
		l.start(rollout.Request{Kind: rollout.Drain, Instances: "version=1", Grace: 2})
		l.expectPlan(3, "confirming: blue 0, green 1")
		pushed := <-l.pushes
		pushed.Acked("web")
		l.expectPlan(1, "settling: blue 0, green 1")
		l.register("green", st.Unhealthy)
		l.expectPlan(2, "held last: blue 1, green 1")
		l.register("green")
		l.expectPlan(1, "confirming: blue 0, green 1")
		(<-l.pushes).Acked("web")
		l.expectPlan(3, "done: blue 1 off, green 1")
		st.Must(t, l.undo(1, false))
		l.expectPlan(1, "undone: blue 1, green 1")

		l.start(rollout.Request{Kind: rollout.Zone, Instances: "cluster=east", Timeout: 3})
		l.expectPlan(1, "confirming: blue 1, green 0")
		pushed.Acked("web") // acknowledges only the earlier weights
		l.expectPlan(1, "confirming: blue 1, green 0")
		l.expectPlan(2, "done: blue 1, green 1 off")
		st.Equal(t, "delivery", l.services[0].List(orders())[0].Delivery, rollout.Delivery{Subscribers: 1, Pending: 1, Addresses: []string{"10.1.0.1"}})
	})
}

func TestNextLeaderFinishesOrUndoesAnUnrecordedStep(t *testing.T) {
	runWithFixture(t, func(t *testing.T, l *fixture) {
		t.Helper()
		crash := func() {
			l.elect(0)
			l.start(rollout.Request{Kind: rollout.Swap, Instances: "green:80", Seconds: 3})
			l.crashes.Store(true)
			l.expectPlan(3, "shifting: blue 0.5, green 0.5")
		}
		crash()
		st.Must(t, l.undo(1, false))
		l.elect(1)
		l.expectPlan(1, "undone: blue 1, green 1 off")
		crash()
		l.elect(1)
		l.expectPlan(4, "done: blue 1 off, green 1")

		l.register("blue", east, st.Unhealthy)
		st.Refused(t, "going back to a dead instance", l.undo(2, false), service.BadParam)
		st.Must(t, l.undo(2, true))
		l.expectPlan(1, "undone: blue 1, green 1 off")
	})
}

func TestSwapRestoresTrafficThroughALeaderCrash(t *testing.T) {
	runWithFixture(t, func(t *testing.T, l *fixture) {
		t.Helper()
		l.start(rollout.Request{Kind: rollout.Swap, Instances: "green:80", Grace: 4})
		l.expectPlan(1, "settling: blue 0, green 1")
		l.register("green", st.Disabled, st.Unhealthy)
		<-time.After(300 * time.Millisecond) // the leader records its decision
		l.crashes.Store(true)
		l.expectPlan(1, "held last: blue 1, green 1")
		l.register("green", st.Disabled)
		l.elect(1)
		l.expectPlan(2, "settling: blue 0, green 1")
		l.expectPlan(4, "done: blue 1 off, green 1")
	})
}

func TestPlanValidationAndLimits(t *testing.T) {
	runWithFixture(t, func(t *testing.T, l *fixture) {
		t.Helper()
		for what, r := range map[string]rollout.Request{
			"an unknown kind":   {Kind: "x", Instances: "blue:80"},
			"no instances":      {Kind: rollout.Zone, Instances: ",", Force: true},
			"a typing error":    {Kind: rollout.Swap, Instances: "green:80,bleu:80"},
			"a negative time":   {Kind: rollout.Ramp, Instances: "green:80", Seconds: -1},
			"no number":         {Kind: rollout.Ramp, Instances: "green:80", Weight: math.NaN()},
			"the last instance": {Kind: rollout.Drain, Instances: "blue:80"},
			"nothing to do":     {Kind: rollout.Drain, Instances: "green:80"},
		} {
			st.Refused(t, what, l.tryStart(r), service.BadParam)
		}
		l.register("green")
		l.start(rollout.Request{Kind: rollout.Drain, Instances: "blue:80", Seconds: 1000})
		st.Refused(t, "draining the other one too", l.tryStart(rollout.Request{Kind: rollout.Drain, Instances: "green:80"}), service.BadParam)
		st.Refused(t, "a second plan", l.tryStart(rollout.Request{Kind: rollout.Ramp, Instances: "blue:80"}), service.Conflict)
		for range 20 {
			l.register("green") // acts as a heartbeat
			l.start(rollout.Request{Kind: rollout.Ramp, Instances: "green:80"})
			l.expectPlan(1, "done: blue 0.95, green 1")
		}
		st.Refused(t, "a plan that has made room", l.undo(2, false), service.NotFound)
		st.Refused(t, "a superseded plan", l.undo(3, false), service.Conflict)
		st.Must(t, l.undo(1, false))
	})
}

func TestPlansSkipMirroredInstances(t *testing.T) {
	runWithFixture(t, func(t *testing.T, l *fixture) {
		t.Helper()
		l.register("green")
		l.register("west", func(r *naming.Registration) { r.Metadata = naming.MetaOrigin + "=west" })
		hidden := `{"pharos.origin":null}` // removing the label by an override does not make the instance an original
		st.Must(t, l.Nodes[1].Naming.Patch(t.Context(), &naming.Patch{Key: orders(), IP: "west", Port: 80, Cluster: naming.DefaultCluster, Metadata: &hidden}))
		st.Refused(t, "a drain of a mirror", l.tryStart(rollout.Request{Kind: rollout.Drain, Instances: "west:80"}), service.BadParam)
		l.start(rollout.Request{Kind: rollout.Zone, Instances: "cluster=east"})
		l.expectPlan(2, "done: blue 1, green 1 off, west 1")
	})
}
