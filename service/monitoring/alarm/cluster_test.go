package alarm_test

import (
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/notify"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/nodes"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// round is the evaluation interval.
const round = 5 * time.Second

// member is a cluster node with its alarm service.
type member struct {
	*fixture

	address string
}

// startCluster starts three nodes and returns at the instant of an evaluation. The inbox collects
// the notifications to the receiver "ops".
func startCluster(t *testing.T) (*inbox, []member) {
	t.Helper()
	return startClusterWith(t, func(int, string) []alarm.Finding { return nil })
}

// startClusterWith is like startCluster, but each node also reports the findings of source.
func startClusterWith(t *testing.T, source func(node int, address string) []alarm.Finding) (*inbox, []member) {
	t.Helper()
	c, log, ops := st.New(t, 3), slog.New(slog.DiscardHandler), new(fixture)
	store := records.Store{Store: store.Plain(c.DB), Log: log}
	var all []member
	for i, n := range c.Nodes {
		m := member{&fixture{t: t, dir: t.TempDir(), naming: n.Naming}, n.Address}
		var err error
		m.sla, err = sla.New(t.Context(), sla.Options{
			Naming: n.Naming, Timings: new(sla.Timings), Store: store, Peers: n.Peers, File: filepath.Join(m.dir, "sla"), Log: log,
			Exempt: func(naming.Key) bool { return false }, Majority: func() bool { return true },
		})
		st.Must(t, err)
		m.alarms, err = alarm.New(t.Context(), alarm.Options{
			SLA: m.sla, Lags: n.Config.Lags(), Send: ops.send, Store: store, Peers: n.Peers, File: filepath.Join(m.dir, "alarms"), Log: log,
			Certificates: func() []*x509.Certificate { return nil }, Owner: func(naming.Key) (string, string) { return "", "" },
			Self: func() nodes.State { return nodes.State{Raft: &nodes.Raft{Leader: c.Nodes[2].Address}} },
			Members: func() (states []nodes.State) {
				for _, x := range n.Members.View().Members {
					states = append(states, nodes.State{Address: x.Addr, State: x.State.String()})
				}
				return states
			},
		})
		st.Must(t, err)
		m.alarms.Watch(func() []alarm.Finding { return source(i, n.Address) })
		all = append(all, m)
	}
	c.Start()
	for i, m := range all {
		loops := []func(){st.Go(t, m.alarms.Run), st.Go(t, m.sla.Run)}
		m.stop = func() {
			for _, stop := range append(loops, c.Nodes[i].Stop) {
				stop()
			}
		}
	}
	all[0].saveReceiver(alarm.Receiver{Name: "ops", Language: "en"}, notify.Webhook)
	return &ops.inbox, all
}

// setOnAllNodes changes a service on every node, as replication would, and advances time by one
// round.
func setOnAllNodes(all []member, h health, name string) {
	for _, m := range all {
		m.setInstances(name, 0, 1, h)
	}
	faketime.Pass(round)
}

func TestOneNodeSendsAndItsSuccessorRepeatsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ops, all := startCluster(t)
		sentBy := func(m []message) string {
			_, node, _ := strings.Cut(m[0].Text, "Sent by ")
			return node
		}
		setOnAllNodes(all, healthy, "a")
		ops.expect(t, 30*time.Second)
		setOnAllNodes(all, deregistered, "a")
		st.Equal(t, "the sender", sentBy(ops.expect(t, time.Minute, "firing service_down a")), all[0].address)
		for _, m := range all {
			st.Equal(t, "alarms of "+m.address, m.alarms.List(false, "en", unrestricted), all[0].alarms.List(false, "en", unrestricted))
			st.Equal(t, "receivers of "+m.address, m.alarms.Receivers(), all[0].alarms.Receivers())
		}

		all[0].stop()
		ops.expect(t, time.Minute)
		setOnAllNodes(all[1:], healthy, "a")
		st.Equal(t, "the successor", sentBy(ops.expect(t, 3*time.Minute, "resolved service_down a", "firing node_lagging "+all[0].address)), all[1].address)

		all[1].stop()
		last := sentBy(ops.expect(t, 4*time.Minute, "firing node_lagging "+all[1].address))
		st.Equal(t, "the last node", last, all[2].address+", which cannot reach a quorum, so its instance data may be incomplete")
	})
}

// Users read and write on every node at the same instants at which the nodes evaluate, deliver and
// replicate alarms. Only the service's locks order these accesses, so the race detector reports a
// missing lock.
func TestConcurrentAccessDuringEvaluation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const outages, length = 4, 18 * round
		ops, all := startCluster(t)
		ctx, end := t.Context(), time.Now().Add(2*outages*length)
		var users sync.WaitGroup
		defer users.Wait()
		repeat := func(every time.Duration, use func(context.Context) error) {
			users.Go(func() {
				for time.Now().Before(end) {
					time.Sleep(every)
					if err := use(ctx); err != nil {
						t.Error(err)
					}
				}
			})
		}
		for i, m := range all {
			s, name := m.alarms, fmt.Sprint("passing", i)
			// Each reader has its own goroutine; otherwise the lock in one call would order the
			// next call.
			repeat(round, func(context.Context) error { s.List(false, "en", unrestricted); return nil })
			repeat(round, func(context.Context) error { s.Receivers(); return nil })
			repeat(round, func(context.Context) error { s.Silences(); return nil })
			// Writers skip rounds, so that the database does not order the accesses in those rounds
			// either.
			repeat(5*round, func(ctx context.Context) error {
				x, err := s.AddSilence(ctx, alarm.Silence{Name: name}, time.Hour)
				if err != nil {
					return err
				}
				return s.RemoveSilence(ctx, x.ID)
			})
			repeat(7*round, func(ctx context.Context) error {
				r := alarm.Receiver{Name: name, Language: "zh", Teams: []string{"none"}, Type: notify.Slack, URL: "http://localhost"}
				if err := s.SaveReceiver(ctx, r); err != nil {
					return err
				}
				if _, err := s.Test(ctx, name); err != nil {
					return err
				}
				return s.RemoveReceiver(ctx, name)
			})
		}
		var want []string
		for i := range outages {
			name := fmt.Sprint("s", i)
			setOnAllNodes(all, healthy, name)
			setOnAllNodes(all, deregistered, name)
			faketime.Pass(length - 2*round)
			setOnAllNodes(all, healthy, name)
			faketime.Pass(length - round)
			want = append(want, "firing service_down "+name, "resolved service_down "+name)
		}
		users.Wait()
		sent := slices.DeleteFunc(ops.drain(), func(m message) bool { return len(m.Alarms) == 0 }) // ignore test notifications
		st.Equal(t, "messages", st.Join(sent, func(m message) string { return st.Join(m.Alarms, describeAlarm) }), strings.Join(want, ", "))
		for _, m := range all {
			s := m.alarms
			st.Equal(t, "firing, ended, receivers, silences", []int{len(s.List(false, "en", unrestricted)), len(s.List(true, "en", unrestricted)), len(s.Receivers()), len(s.Silences())}, []int{0, outages, 1, 0})
		}
	})
}
