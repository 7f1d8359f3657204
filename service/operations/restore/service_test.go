package restore_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/base/store/storetest"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/operations/restore"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func current(context.Context) error { return nil }

// rejectGated vetoes changes to the config "gated".
func rejectGated(k config.Key) error {
	if k.DataID == "gated" {
		return service.Errorf(service.Forbidden, "gated")
	}
	return nil
}

// options returns the options of a node whose configs are in rows, and the node's change set journal.
func options(c *st.Cluster, node int, rows *persistence.DB, write storetest.Commit) (restore.Options, *config.Applier) {
	embedded, main := store.Plain(c.DB).WithBarrier(current), storetest.New(rows, write)
	configs := config.New(config.Options{Store: main, Gate: gateFunc(rejectGated), Leads: func() bool { return node == 0 }, Log: slog.New(slog.DiscardHandler)})
	journal := config.NewApplier(configs, config.Journal{Store: embedded, Peers: c.Nodes[node].Peers})
	return restore.Options{
		Config: configs, Embedded: embedded, Rows: main,
		Configs: true, RetentionDays: 1, HistoryKeep: 6,
	}, journal
}

func newService(c *st.Cluster, node int, write storetest.Commit) *restore.Service {
	o, _ := options(c, node, c.DB, write)
	return restore.New(o)
}

func viewAt(t *testing.T, m *restore.Service, at time.Time) string {
	t.Helper()
	return view(t, m, restore.Query{At: at})
}

func view(t *testing.T, m *restore.Service, q restore.Query) string {
	t.Helper()
	v, err := m.View(t.Context(), &q)
	st.Must(t, err)
	return st.Join(v.Entries, func(e restore.Entry) string { return e.Name + ":" + e.Since })
}

func TestViewAtEveryPointInHistory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, ctx, k, began := st.New(t, 1), t.Context(), st.Config("", "a"), time.Now()
		m, n := newService(c, 0, c.DB.Apply), c.Nodes[0]
		c.Start()
		past := map[time.Time]string{}
		for _, content := range []string{"", "1", "2", "", "3", "4"} {
			time.Sleep(time.Second)
			if content == "" {
				st.Must(t, n.Config.Remove(ctx, k, "", config.Author{}))
			} else {
				n.Publish(k, content)
			}
			past[time.Now()], past[time.Now().Add(999*time.Millisecond)] = content, content
		}
		for at, want := range past {
			v, err := m.Item(ctx, &restore.Query{At: at, Group: k.Group, Name: "a"}, "config", "", func(_ config.Key, s string) string { return s })
			st.Must(t, err)
			if (v.Past == nil) != (want == "") || (v.Past != nil && v.Past.Content != want) {
				t.Errorf("at %v: %+v, want %q", at, v.Past, want)
			}
		}
		st.Equal(t, "since then", viewAt(t, m, began), "a:added")
		n.Publish(k, "5") // older history rows may now have been trimmed
		out, err := m.Restore(ctx, &restore.Request{At: began, Prune: true})
		st.Must(t, err)
		st.Equal(t, "restored", out, restore.Restored{Skipped: []string{"config G/a: the history does not go back to the requested time"}})
	})
}

func TestLeaderCompletesARestore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, dies := st.New(t, 2), make(chan struct{})
		var writes atomic.Int64
		o, journal := options(c, 0, c.DB, func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
			r, err := c.DB.Apply(ctx, op)
			if err == nil {
				writes.Add(1)
			}
			return r, err
		})
		leader := restore.New(o)
		follower := newService(c, 1, func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
			if p, _ := op.(persistence.PublishConfig); p.DataID == "a" {
				return c.DB.Apply(ctx, op)
			}
			<-dies
			return persistence.Result{}, persistence.ErrUnavailable
		})
		c.Start()
		publish := func(names, content string) time.Time {
			time.Sleep(time.Second)
			for name := range strings.FieldsSeq(names) {
				c.Nodes[0].Publish(st.Config("", name), content)
			}
			return time.Now()
		}
		r := &restore.Request{At: publish("a b c", "good"), Prune: true}
		publish("a b c d", "bad")
		var wg sync.WaitGroup
		wg.Go(func() {
			_, err := follower.Restore(t.Context(), r)
			st.Refused(t, "the interrupted restore", err, service.Unavailable)
		})
		st.RunFor(t, 3*time.Second, journal.Run)
		st.Equal(t, "since then", viewAt(t, leader, r.At), "a:same, b:changed, c:changed, d:added")
		_, err := leader.Restore(t.Context(), r)
		st.Refused(t, "a second restore", err, service.Conflict)
		close(dies)
		wg.Wait()
		publish("c", "newer")
		st.RunFor(t, 3*time.Second, journal.Run)
		st.Equal(t, "since then", viewAt(t, leader, r.At), "a:same, b:same, c:changed")
		publish("gated", "x")
		_, err = leader.Restore(t.Context(), r)
		st.Refused(t, "a restore of a gated config", err, service.Forbidden)
		st.Equal(t, "writes of the leader", writes.Load(), 2)
	})
}

// gateFunc adapts a function to config.Gate.
type gateFunc func(config.Key) error

func (g gateFunc) Admit(k config.Key) error { return g(k) }
