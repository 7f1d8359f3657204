package rollout_test

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/governance/rollout"
	"github.com/pharos-registry/pharos/service/naming"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func ref() rollout.ServiceRef { return rollout.ServiceRef{Key: orders(), By: "ann"} }

func version(n string) func(*naming.Registration) {
	return func(r *naming.Registration) {
		r.Metadata = "preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000,version=" + n
	}
}

// runWithVersions runs a test with blue as version 1 and green, which is disabled, as version 2.
func runWithVersions(t *testing.T, test func(*fixture)) {
	t.Helper()
	runWithFixture(t, func(t *testing.T, l *fixture) {
		t.Helper()
		l.register("blue", east, version("1"))
		l.register("green", st.Disabled, version("2"))
		test(l)
	})
}

func (f *fixture) setRollout(r rollout.ServiceRequest) {
	f.t.Helper()
	_, err := f.services[1].SetRollout(f.t.Context(), ref(), r)
	st.Must(f.t, err)
}

func (f *fixture) deregister(host string) {
	for _, n := range f.Nodes {
		st.Must(f.t, n.Naming.Deregister(f.t.Context(), &naming.Registration{Key: orders(), IP: host, Port: 80, Cluster: naming.DefaultCluster, Ephemeral: true}))
	}
}

// expectRollout waits for some seconds, then checks the rollout's state and the instance list that a
// caller receives.
func (f *fixture) expectRollout(seconds int, want string) {
	f.t.Helper()
	<-time.After(time.Duration(seconds) * time.Second)
	synctest.Wait()
	traffic := f.services[1].Traffic(f.t.Context(), orders())
	if x := traffic.Rollout; x != nil && x.Stopped != nil {
		traffic.State = strings.TrimSpace(traffic.State + " " + x.Stopped.Reason)
	}
	hosts, _ := f.Nodes[1].Naming.View(orders()).Select("", true, "", nil)
	st.Equal(f.t, "split", traffic.State+": "+st.Join(hosts, func(in *naming.Instance) string { return fmt.Sprint(in.IP, " ", in.Weight) }), want)
}

func TestRolloutFollowsInstancesAndOperators(t *testing.T) {
	runWithVersions(t, func(l *fixture) {
		t := l.t
		l.setRollout(rollout.ServiceRequest{Instances: new("version=2"), Share: new(10.0)})
		l.expectRollout(0, "steady: blue 9, green 1")
		l.register("lime", st.Disabled, version("2"))
		l.expectRollout(0, "steady: blue 18, green 1, lime 1")
		st.Must(t, l.Nodes[0].Naming.Patch(t.Context(), &naming.Patch{Key: orders(), IP: "lime", Port: 80, Cluster: naming.DefaultCluster, Enabled: new(false)}))
		l.expectRollout(0, "steady: blue 9, green 1")
		st.Equal(t, "own weight", l.Nodes[1].Naming.View(orders()).Instances[0].Weight, 1.0)

		l.setRollout(rollout.ServiceRequest{Share: new(100.0)})
		l.expectRollout(0, "all: green 1")
		pinned, _ := l.Nodes[1].Naming.View(orders()).Select("east", true, "", nil)
		st.Equal(t, "instances for a caller of the cluster east", len(pinned), 1)
		l.register("red", version("3"))
		l.setRollout(rollout.ServiceRequest{Instances: new("version=3"), Share: new(50.0)})
		l.expectRollout(0, "steady: green 1, red 1")
		_, err := l.services[0].RollBackRollout(t.Context(), ref())
		st.Must(t, err)
		l.expectRollout(0, "back: green 1")

		l.deregister("red")
		l.register("blue", east, version("1"), st.Unhealthy)
		st.Refused(t, "ending the split that enables the last instance", l.services[0].EndRollout(t.Context(), ref(), false), service.BadParam)
		l.register("blue", east, version("1"))
		st.Must(t, l.services[0].EndRollout(t.Context(), ref(), false))
		l.expectRollout(0, "none: blue 1")
	})
}

func TestRolloutIncreasePauseAndGuard(t *testing.T) {
	runWithVersions(t, func(l *fixture) {
		l.alarms.Store(&[]rollout.Alarm{{Key: orders(), Condition: "known", Fired: time.Now().UnixMilli() - 1}})
		l.setRollout(rollout.ServiceRequest{Instances: new("version=2"), Share: new(50.0), Seconds: 5, Guard: new("back")})
		l.expectRollout(1, "rising: blue 9, green 1")
		l.elect(1)
		l.expectRollout(1, "rising: blue 4, green 1")
		_, err := l.services[0].PauseRollout(l.t.Context(), ref())
		st.Must(l.t, err)
		l.expectRollout(5, "held: blue 4, green 1")
		l.alarms.Store(&[]rollout.Alarm{{Key: orders(), Condition: "service_shrunk", Fired: time.Now().UnixMilli()}})
		l.expectRollout(2, "back service_shrunk: blue 1")

		l.setRollout(rollout.ServiceRequest{Share: new(50.0), Seconds: 5, Guard: new("hold")})
		l.expectRollout(1, "rising: blue 9, green 1")
		l.deregister("green")
		l.expectRollout(30, "rising: blue 1")
		l.elect(0)
		l.expectRollout(30, "rising: blue 1")
		l.register("green", st.Disabled, version("2"), st.Unhealthy)
		<-time.After(12 * time.Second)
		l.deregister("green")
		l.expectRollout(0, "held unhealthy: blue 1")
		l.register("green", st.Disabled, version("2"))
		l.setRollout(rollout.ServiceRequest{Share: new(100.0), Seconds: 3})
		l.expectRollout(4, "all: green 1")
	})
}

func TestInvalidRolloutsAreRejected(t *testing.T) {
	runWithVersions(t, func(l *fixture) {
		for what, r := range map[string]rollout.ServiceRequest{
			"no instances":    {Share: new(10.0)},
			"no share":        {Instances: new("version=2")},
			"a typing error":  {Instances: new("versio=2"), Share: new(10.0)},
			"no number":       {Instances: new("version=2"), Share: new(math.NaN())},
			"too much":        {Instances: new("version=2"), Share: new(101.0), Seconds: 5},
			"a negative time": {Instances: new("version=2"), Share: new(10.0), Seconds: -1},
			"a strange guard": {Instances: new("version=2"), Share: new(10.0), Guard: new("x")},
		} {
			_, err := l.services[0].SetRollout(l.t.Context(), ref(), r)
			st.Refused(l.t, what, err, service.BadParam)
		}
		l.setRollout(rollout.ServiceRequest{Instances: new("version=2"), Share: new(10.0)})
		st.Refused(l.t, "a swap under a split", l.tryStart(rollout.Request{Kind: rollout.Swap, Instances: "version=2"}), service.Conflict)
		_, err := l.services[0].PauseRollout(l.t.Context(), rollout.ServiceRef{Key: orders(), Revision: new(int64(0))})
		st.Refused(l.t, "an old revision", err, service.Conflict)
	})
}

func TestPlansSurviveInstanceRestarts(t *testing.T) {
	runWithVersions(t, func(l *fixture) {
		restart := func(from, to string) {
			l.deregister(from)
			<-time.After(3 * time.Second)
			l.register(to, st.Disabled, version("2"))
		}
		l.start(rollout.Request{Kind: rollout.Ramp, Instances: "version=2"})
		restart("green", "green")
		l.expectRollout(1, "none: blue 1, green 1")
		st.Must(l.t, l.undo(1, false))
		l.expectRollout(1, "none: blue 1")

		l.start(rollout.Request{Kind: rollout.Swap, Instances: "version=2", Seconds: 3})
		restart("green", "lime")
		l.expectRollout(6, "all: lime 1")
		restart("lime", "lime")
		l.register("navy", version("1"))
		l.expectRollout(1, "all: lime 1")

		l.start(rollout.Request{Kind: rollout.Swap, Instances: "version=1"})
		l.expectRollout(2, "all: blue 1, navy 1")
		st.Must(l.t, l.undo(3, false))
		l.expectRollout(1, "all: lime 1")
		_, err := l.services[0].RollBackRollout(l.t.Context(), ref())
		st.Must(l.t, err)
		l.expectRollout(1, "none: blue 1, navy 1")
	})
}

func TestExcludedInstancesStayExcluded(t *testing.T) {
	runWithVersions(t, func(l *fixture) {
		l.register("green", version("2"))
		l.register("red", version("3"))
		l.setRollout(rollout.ServiceRequest{Instances: new("version=2"), Share: new(0.0)})
		l.setRollout(rollout.ServiceRequest{Instances: new("version=3"), Share: new(10.0)})
		l.expectRollout(0, "steady: blue 9, red 1")

		l.register("red", st.Disabled, version("3")) // as an application does before it shuts down
		l.expectRollout(0, "steady: blue 1")
		l.deregister("blue")
		l.deregister("green")
		l.expectRollout(0, "steady: red 1")
		st.Must(l.t, l.Nodes[0].Naming.Patch(l.t.Context(), &naming.Patch{Key: orders(), IP: "red", Port: 80, Cluster: naming.DefaultCluster, Enabled: new(false)}))
		l.expectRollout(0, "steady: ")
	})
}
