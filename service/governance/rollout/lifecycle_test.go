package rollout_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/governance/rollout"
	"github.com/pharos-registry/pharos/service/naming"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func warningKeys(all []service.Warning) string {
	return st.Join(all, func(w service.Warning) string { return w.Key })
}

func (f *fixture) expectWarnings(want string) {
	f.t.Helper()
	st.Equal(f.t, "warnings", warningKeys(f.services[1].Traffic(f.t.Context(), orders()).Warnings), want)
}

func (f *fixture) rollBack() {
	f.t.Helper()
	_, err := f.services[0].RollBackRollout(f.t.Context(), ref())
	st.Must(f.t, err)
}

func (f *fixture) subscribe() {
	f.t.Helper()
	f.Nodes[0].Naming.Connect("web", "10.1.0.1")
	st.Must(f.t, f.Nodes[0].Naming.Follow("web", naming.Subscriber{Key: orders(), By: naming.Caller{Address: "10.1.0.1", App: "web"}}))
}

// checkDryRun runs a write as a dry run and then for real. It checks the effect, that the dry run
// changes nothing, and that the write leads to the previewed percentage of version 2.
func (f *fixture) checkDryRun(want string, write func(context.Context) error) {
	f.t.Helper()
	state := func() string {
		traffic := f.services[1].Traffic(f.t.Context(), orders())
		return fmt.Sprint(traffic.Revision, traffic.Instances, len(f.services[1].List(orders())), len(traffic.Plans))
	}
	before := state()
	ctx, dry := service.WithPlan(f.t.Context(), service.ForPreview, nil)
	st.Must(f.t, write(ctx))
	<-time.After(2 * time.Second)
	st.Equal(f.t, "state after the dry run", state(), before)
	st.Equal(f.t, "effects", len(dry.Effects()), 1)
	e := dry.Effects()[0]
	st.Equal(f.t, "effect", fmt.Sprintf("%s %v to %v [%s]", e.Action, e.Traffic[0].Before, e.Traffic[0].After, warningKeys(e.Warnings)), want)

	st.Must(f.t, write(f.t.Context()))
	<-time.After(10 * time.Second)
	st.Equal(f.t, "percentage after the write", f.services[1].Traffic(f.t.Context(), orders()).Versions[1].Share, e.Traffic[0].After)
}

func TestDryRunsMatchTheWrites(t *testing.T) {
	runWithVersions(t, func(l *fixture) {
		l.deregister("green")
		l.register("green", east, version("2"))
		s := l.services[1]
		set := func(r rollout.ServiceRequest) func(context.Context) error {
			return func(ctx context.Context) error { _, err := s.SetRollout(ctx, ref(), r); return err }
		}
		start := func(kind string) func(context.Context) error {
			return func(ctx context.Context) error {
				_, err := s.Start(ctx, orders(), rollout.Request{Kind: kind, Instances: "version=2", Seconds: 2}, "ann")
				return err
			}
		}
		back := func(ctx context.Context) error { _, err := s.RollBackRollout(ctx, ref()); return err }
		l.checkDryRun("update 50 to 0 []", start(rollout.Drain))
		l.checkDryRun("update 0 to 50 []", func(ctx context.Context) error { return s.Undo(ctx, orders(), 1, false, "ann") })
		l.checkDryRun("update 50 to 100 []", start(rollout.Swap))
		l.checkDryRun("rollout-abort 100 to 50 []", back)
		l.checkDryRun("rollout-start 50 to 10 []", set(rollout.ServiceRequest{Instances: new("version=2"), Share: new(10.0)}))
		l.checkDryRun("rollout-update 10 to 30 []", set(rollout.ServiceRequest{Share: new(30.0), Seconds: 3}))
		l.checkDryRun("rollout-promote 30 to 100 [rollout_excludes_instances]", set(rollout.ServiceRequest{Share: new(100.0)}))
		l.subscribe()
		l.checkDryRun("rollout-abort 100 to 0 [caller_cache]", back)

		e, err := s.PreviewRecord(l.t.Context(), orders(), nil)
		st.Must(l.t, err)
		st.Equal(l.t, "warnings of removing the record", warningKeys(e.Warnings), "rolled_back_gets_traffic")
		st.Equal(l.t, "subscribers on both nodes", *e.Clients, service.AffectedClients{Affected: 1, Total: 1})
		l.checkDryRun("rollout-end 0 to 50 [rolled_back_gets_traffic]", func(ctx context.Context) error { return s.EndRollout(ctx, ref(), true) })
	})
}

func TestEndIsRejectedWhileRolledBackInstancesAreRegistered(t *testing.T) {
	runWithVersions(t, func(l *fixture) {
		l.register("green", version("2"), st.Unhealthy)
		l.setRollout(rollout.ServiceRequest{Instances: new("version=2"), Share: new(10.0)})
		l.rollBack()
		st.Refused(l.t, "ending before the instance is stopped", l.services[0].EndRollout(l.t.Context(), ref(), false), service.BadParam)
		l.deregister("green")
		st.Must(l.t, l.services[0].EndRollout(l.t.Context(), ref(), false))
	})
}

func TestFinishedRolloutAdmitsOnlyLaterReleases(t *testing.T) {
	runWithVersions(t, func(l *fixture) {
		l.setRollout(rollout.ServiceRequest{Instances: new("version=2"), Share: new(10.0)})
		l.setRollout(rollout.ServiceRequest{Share: new(100.0)})
		l.register("red", version("3"))
		l.register("teal", version("1")) // the old version restarts at another address
		l.expectRollout(0, "all: green 1, red 1")
		l.expectWarnings("rollout_excludes_instances, cluster_affinity")
		l.setRollout(rollout.ServiceRequest{Share: new(100.0)})
		l.expectRollout(0, "all: green 1, red 1")

		l.deregister("green") // version 3 has replaced version 2, and is the stable side of the next rollout
		l.register("white", version("4"))
		l.setRollout(rollout.ServiceRequest{Instances: new("version=4"), Share: new(10.0)})
		l.expectRollout(0, "steady: red 9, white 1")
		l.rollBack()
		l.register("yellow", version("5"))
		l.expectRollout(0, "back: red 1, yellow 1")
	})
}

func TestRolloutWithoutBaselineWarnsAboutExcludedInstances(t *testing.T) {
	runWithVersions(t, func(l *fixture) {
		l.register("red", version("3"))
		e, err := l.services[0].PreviewRecord(l.t.Context(), orders(), []byte(`{"instances":"version=2","share":100}`)) // as 0.3.0 stores it
		st.Must(l.t, err)
		st.Equal(l.t, "percentage", e.Traffic[0].After, 100.0)
		st.Equal(l.t, "excluded instances", e.Warnings[0].Params["count"], "2")
	})
}

func TestStatusWarnsUntilEveryClusterHasBothVersions(t *testing.T) {
	runWithVersions(t, func(l *fixture) {
		l.setRollout(rollout.ServiceRequest{Instances: new("version=2"), Share: new(10.0)})
		l.expectWarnings("cluster_affinity")
		l.register("lime", east, version("2"))
		l.register("navy", version("1"))
		l.register("teal", version("1"))
		l.expectWarnings("")
	})
}

func TestDrainAllowsForTheCacheOfSubscribers(t *testing.T) {
	runWithVersions(t, func(l *fixture) {
		l.register("green", version("2"))
		drain := rollout.Request{Kind: rollout.Drain, Instances: "version=1", Seconds: 2, Timeout: 1, Grace: 10, AutoGrace: true}
		preview := func(r rollout.Request) string {
			p, err := l.services[1].Preview(l.t.Context(), orders(), r)
			st.Must(l.t, err)
			return fmt.Sprintf("%d [%s]", p.Grace, warningKeys(p.Warnings))
		}
		st.Equal(l.t, "without subscribers", preview(drain), "10 []")
		l.start(drain)
		l.subscribe()
		l.expectPlan(45, "settling: blue 0, green 1")
		l.expectPlan(5, "done: blue 1 off, green 1")
		st.Must(l.t, l.undo(1, false))
		l.expectPlan(1, "undone: blue 1, green 1")
		st.Equal(l.t, "with a subscriber", preview(drain), "45 [caller_cache]")
		drain.AutoGrace = false
		st.Equal(l.t, "with an explicit grace period", preview(drain), "10 [caller_cache]")
	})
}
