package alarm_test

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/notify"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/nodes"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

var unrestricted auth.Viewer

func (l *fixture) setObjective(name string, o sla.Objective) error {
	return l.sla.SetObjective(l.t.Context(), key(name), func(old *sla.Objective) error { *old = o; return nil })
}

func TestBudgetAndRanking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		for _, bad := range []sla.Objective{{Target: 100, Days: 1}, {Target: math.NaN(), Days: 1}, {Target: 99, Days: 91}, {Target: 99}, {Target: 99, Days: 1, MinShare: -1}} {
			st.Refused(t, fmt.Sprint(bad), l.setObjective("a", bad), service.BadParam)
		}
		st.Must(t, l.setObjective("burning", sla.Objective{Target: 99, Days: 1}))
		st.Must(t, l.setObjective("shrunk", sla.Objective{Target: 99, Days: 1, MinShare: 80}))
		l.setInstances("shrunk", 0, 4, healthy)
		l.setInstances("never-served", 0, 1, unhealthy)
		l.setFirstInstance(healthy, "a", "burning", "down")
		l.setFirstInstance(disabled, "burning", "shrunk")
		faketime.Pass(215 * time.Second)
		l.setFirstInstance(healthy, "burning")
		faketime.Pass(782 * time.Second)
		l.setFirstInstance(deregistered, "down")
		r := l.report("burning")
		st.Equal(t, "figures", fmt.Sprint(r.Observed, r.Down, *r.Availability, r.Budget, r.BudgetLeft, r.BurnRate), "1000 216 78.4 864 75 6")
		b := l.sla.Board(t.Context(), "public", service.Search{}, unrestricted)
		st.Equal(t, "ranking", st.Join(b.Keys, func(k naming.Key) string { return k.Service }), "down, shrunk, burning, a")
		st.Equal(t, "counts", b.Counts, sla.Counts{Down: 1, Degraded: 1, Burning: 1, Fine: 1})

		faketime.Pass(time.Hour)
		st.Equal(t, "an hour later", fmt.Sprintln(l.report("burning").BurnRate, l.report("shrunk").State), "0 up\n")
		c := st.New(t, 0)
		for resource, want := range map[string]int{"public:G:naming/down": 1, "dev:*:*": 0} {
			who := c.User("r", resource)
			st.Equal(t, "services for "+resource, len(l.sla.Board(t.Context(), "public", service.Search{}, who).Keys), want)
			st.Equal(t, "alarms for "+resource, len(l.alarms.List(false, "en", who)), want)
		}
	})
}

func TestAlarmsAndOutagesSurviveRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		l.setFirstInstance(healthy, "down", "recovers", "vanishes")
		l.setFirstInstance(deregistered, "down", "recovers")
		l.expect(t, 20*time.Second, "firing service_down down, firing service_down recovers")
		l.stop()
		faketime.Pass(time.Hour)
		l.naming, _ = naming.New(naming.Options{})
		l.start()
		l.setFirstInstance(healthy, "recovers")
		l.expect(t, time.Minute, "resolved service_down recovers")
		l.expect(t, time.Minute, "firing service_down vanishes")
		r := l.report("down")
		st.Equal(t, "outages, downtime", fmt.Sprint(r.Outages, r.Down), fmt.Sprint(1, 20+62))
	})
}

// After a restart, only a service that has enough instances again counts as recovered.
func TestGracePeriodSuppressesOnlyBadStates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		l.setInstances("a", 0, 3, healthy)
		l.setInstances("a", 1, 3, unhealthy)
		l.expect(t, 2*time.Minute, "firing service_shrunk a")
		restartWith := func(instances int, state string, want ...string) {
			l.stop()
			l.naming, _ = naming.New(naming.Options{})
			l.start()
			l.setInstances("a", 0, instances, healthy)
			l.expect(t, 45*time.Second, want...)
			st.Equal(t, "state", l.report("a").State, state)
		}
		restartWith(0, sla.Unknown)
		restartWith(1, sla.Unknown)
		restartWith(2, sla.Up, "resolved service_shrunk a")
		restartWith(0, sla.Unknown)
	})
}

func TestAlarmsOfUnusedServicesAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		st.Must(t, l.setObjective("promised", sla.Objective{Target: 99, Days: 1}))
		l.closeDatabase()
		l.setFirstInstance(healthy, "abandoned", "promised", "retired")
		l.setFirstInstance(deregistered, "abandoned", "promised")
		const both = "firing service_down abandoned, firing service_down promised"
		l.expect(t, 25*time.Hour, both, both, both, both, both, both, "firing service_down promised")
		st.Equal(t, "downtime since midnight", l.report("promised").Down, 3602)
		l.retired.Store(true)
		l.setFirstInstance(deregistered, "retired")
		l.expect(t, time.Minute)
		st.Equal(t, "ended", st.Join(l.alarms.List(true, "en", unrestricted), describeAlarm), "dropped service_down promised, dropped service_down abandoned")
		r := l.report("retired")
		st.Equal(t, "retired", fmt.Sprintln(r.State, r.Outages, r.Down), "gone 0 0\n")
		l.setFirstInstance(healthy, "abandoned")
		st.Equal(t, "back", l.report("abandoned").State, sla.Up)
	})
}

func TestShrunkAlarmKeepsFiringWhileServiceIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		l.setInstances("a", 0, 3, healthy)
		l.setInstances("a", 1, 3, unhealthy)
		l.expect(t, 2*time.Minute, "firing service_shrunk a")
		l.setFirstInstance(deregistered, "a")
		l.expect(t, 2*time.Minute, "firing service_down a")
		l.setInstances("a", 0, 3, healthy)
		l.expect(t, time.Minute, "resolved service_down a, resolved service_shrunk a")
	})
}

func TestShrunkAtExactlyHalfRequiresInstanceLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		st.Must(t, l.setObjective("stored", sla.Objective{Target: 99, Days: 1, MinShare: 50}))
		for _, name := range []string{"half", "stored", "switched"} {
			l.setInstances(name, 0, 10, healthy)
		}
		l.setInstances("deployed", 0, 5, healthy)
		faketime.Pass(5 * time.Minute)
		l.setInstances("deployed", 5, 10, healthy)
		faketime.Pass(time.Minute)
		for _, name := range []string{"half", "stored", "deployed"} {
			l.setInstances(name, 0, 5, deregistered)
		}
		l.setInstances("switched", 0, 5, disabled)
		l.expect(t, 2*time.Minute, "firing service_shrunk half")
		st.Equal(t, "summary", l.alarms.List(false, "en", unrestricted)[0].Summary, "public/G/half is down to 5 of 10 instances (threshold: half or less)")
	})
}

func TestSurgeDeploymentIsNotALoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		names := []string{"replaced", "reverted", "alternating", "scaled", "pair"}
		for _, name := range names {
			l.setInstances(name, 0, 1, healthy)
		}
		faketime.Pass(20 * time.Second)
		l.setInstances("pair", 1, 2, healthy) // the second replica starts a little later
		faketime.Pass(5 * time.Minute)
		for _, name := range names[:4] {
			l.setInstances(name, 1, 2, healthy)
		}
		faketime.Pass(3 * time.Minute)
		l.setInstances("replaced", 0, 1, deregistered)
		l.setInstances("reverted", 1, 2, deregistered)
		l.setInstances("alternating", 0, 1, deregistered)
		l.setInstances("pair", 1, 2, deregistered)
		l.expect(t, 20*time.Minute, "firing service_shrunk pair")

		l.setInstances("alternating", 0, 1, healthy) // the next deployment reuses the first address
		faketime.Pass(3 * time.Minute)
		l.setInstances("alternating", 1, 2, deregistered)
		l.setInstances("scaled", 1, 2, deregistered) // by now, two instances are usual
		l.expect(t, 5*time.Minute, "firing service_shrunk scaled")
	})
}

func TestSilenceAndRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		for _, bad := range []alarm.Silence{{}, {Condition: "fire"}, {Name: strings.Repeat("a", 513)}} {
			_, err := l.alarms.AddSilence(t.Context(), bad, time.Hour)
			st.Refused(t, fmt.Sprint(bad), err, service.BadParam)
		}
		for _, x := range []alarm.Silence{{Name: "pay*"}, {Name: "order"}, {Namespace: "dev"}, {Group: "H"}, {Condition: alarm.ServiceShrunk}} {
			_, err := l.alarms.AddSilence(t.Context(), x, 5*time.Minute)
			st.Must(t, err)
		}
		l.setFirstInstance(healthy, "orders", "pay-1", "pay-2")
		l.setFirstInstance(deregistered, "orders", "pay-1", "pay-2")
		l.expect(t, time.Minute, "firing service_down orders")
		l.setFirstInstance(healthy, "pay-1")
		l.expect(t, 3*time.Minute)
		l.expect(t, 2*time.Minute, "firing service_down pay-2")

		l.unreachable.Store(true)
		l.setFirstInstance(deregistered, "pay-1")
		l.expect(t, time.Minute)
		l.setFirstInstance(healthy, "pay-1", "new")
		l.setFirstInstance(deregistered, "new")
		l.expect(t, time.Minute)
		st.Equal(t, "last delivery", l.alarms.Receivers()[0].Last.Error, "unreachable")
		l.unreachable.Store(false)
		l.expect(t, 2*time.Minute, "firing service_down new, resolved service_down pay-1")
	})
}

func TestPartiallyDeliveredMailIsNotResent(t *testing.T) { checkNotResent(t, notify.ErrPartial) }

func TestUnconfirmedMailIsNotResent(t *testing.T) { checkNotResent(t, notify.ErrUnconfirmed) }

func checkNotResent(t *testing.T, result error) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		l.stop()
		l.configure = func(o *alarm.Options) {
			o.Send = func(ctx context.Context, to *notify.Target, m notify.Message) error {
				return errors.Join(l.send(ctx, to, m), result)
			}
		}
		l.start()
		l.expect(t, 5*time.Minute)
		l.setFirstInstance(healthy, "orders")
		l.setFirstInstance(deregistered, "orders")
		l.expect(t, 5*time.Minute, "firing service_down orders")
		st.Equal(t, "last delivery", l.alarms.Receivers()[0].Last.Error, result.Error())
	})
}

func TestGroupingAndRouting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		l.saveReceiver(alarm.Receiver{Name: "ops", Language: "zh"}, notify.WeCom)
		l.saveReceiver(alarm.Receiver{Name: "team", Language: "en", Teams: []string{"team-s7"}}, notify.Slack)
		l.saveReceiver(alarm.Receiver{Name: "dev", Language: "en", Namespaces: []string{"dev"}}, notify.Slack)
		l.saveReceiver(alarm.Receiver{Name: "nodes", Language: "en", Conditions: []string{alarm.NoLeader}}, notify.Slack)
		var names []string
		for i := range 100 {
			names = append(names, fmt.Sprint("s", i))
		}
		l.setFirstInstance(healthy, names...)
		l.setFirstInstance(deregistered, names[:50]...)
		faketime.Pass(4 * time.Second)
		l.setFirstInstance(deregistered, names[50:]...)
		faketime.Pass(2 * time.Minute)
		all, texts := l.drain(), map[string]string{}
		for _, m := range all {
			texts[m.Title] = m.Text
		}
		st.Equal(t, "messages", len(all), 2)
		st.Equal(t, "the team's", texts["[Pharos] 1 firing, 0 resolved"], "public/G/s7 has no serving instance, since 2000-01-01 00:00 UTC (ann, team-s7)\n"+
			"→ Start or enable an instance. `pharos explain instance s7 -n public -g G` shows why callers get no instance. If the service is no longer needed, see `pharos help service delete`.\nSent by node")
		text := texts["[Pharos] 100 条告警，0 条恢复"]
		if len(text) > 1900 || strings.Count(text, "→") != 1 || !strings.Contains(text, fmt.Sprintf("另有 %d 条", 100-strings.Count(text, "没有可用实例"))) {
			t.Errorf("%d bytes: %s", len(text), texts)
		}
	})
}

func TestStoredSecretStaysWithItsURL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		for _, c := range []struct{ url, secret, want string }{
			{"http://localhost:1/token", "s", "http://localhost:1 true"}, {"", "", "http://localhost:1 true"}, {"http://localhost:2", "", "http://localhost:2 false"},
		} {
			st.Must(t, l.alarms.SaveReceiver(t.Context(), alarm.Receiver{Name: "ops", Language: "en", Type: notify.Webhook, URL: c.url, Secret: c.secret}))
			r := l.alarms.Receivers()[0]
			st.Equal(t, "shown", fmt.Sprint(r.URL, r.Secret, r.Origin, " ", r.HasSecret), c.want)
		}
	})
}

func TestOutdatedClientAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		n := st.New(t, 1).Nodes[0]
		l.stop()
		l.lags = n.Config.Lags()
		l.start()
		k := st.Config("", "app.yaml")
		quick, stuck := n.Listen(k, ip(1)), n.Listen(k, ip(2))
		n.Publish(k, "a: 1")
		l.lags.Told(config.Client{Address: ip(3) + ":1", Transport: "grpc"}, k, "")
		l.lags.Closed(ip(3) + ":1")
		l.expect(t, 110*time.Second)
		l.lags.Caught(*quick.Client(), k)
		m := l.expect(t, time.Minute, "firing config_behind app.yaml")
		st.Equal(t, "summary", m[0].Alarms[0].Summary, "1 of the clients listening to public/G/app.yaml did not fetch its latest version")
		l.lags.Caught(*stuck.Client(), k)
		l.expect(t, time.Minute, "resolved config_behind app.yaml")
	})
}

func TestRaftLagAndCertificateAlarms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		var behind atomic.Uint64
		var cert atomic.Pointer[x509.Certificate]
		cert.Store(&x509.Certificate{NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().AddDate(0, 0, 21).Add(10 * time.Minute)})
		l.stop()
		l.configure = func(o *alarm.Options) {
			o.Certificates = func() []*x509.Certificate { return []*x509.Certificate{cert.Load()} }
			o.Members = func() []nodes.State { return []nodes.State{{Address: "node"}} }
			o.Self = func() nodes.State { // 1,000 writes a second
				commit := uint64(time.Now().UnixMilli())
				return nodes.State{Raft: &nodes.Raft{Leader: "node", Commit: commit, Applied: commit - behind.Load()}}
			}
		}
		l.start()
		behind.Store(3000)
		l.expect(t, 5*time.Minute)
		behind.Store(6000)
		l.expect(t, 3*time.Minute, "firing node_lagging node")
		l.expect(t, 3*time.Minute, "firing certificate_expiring node")
		behind.Store(0)
		cert.Store(&x509.Certificate{NotBefore: time.Now(), NotAfter: time.Now().AddDate(0, 0, 1)}) // short-lived, but newly issued
		l.expect(t, time.Minute, "resolved node_lagging node, resolved certificate_expiring node")
	})
}
