package backup

import (
	"context"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/backup"
	configs "github.com/pharos-registry/pharos/service/config"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/service/timemachine"
)

func current(context.Context) error { return nil }

// runFor runs a loop for some fake time.
func runFor(t *testing.T, d time.Duration, loop func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d+time.Millisecond)
	defer cancel()
	st.Must(t, loop(ctx))
}

// rotten is a store that does not return what it was given.
type rotten struct{ backup.Directory }

func (rotten) Get(context.Context, string) (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader("rot")), nil
}

func TestSchedule(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		db, dir := st.New(t, 0).DB, backup.Directory(t.TempDir())
		st.Must(t, os.WriteFile(string(dir)+"/pharos-20990101-235959.000-auto.zip", nil, 0o600))
		run := func(d time.Duration, store backup.Store, leads bool, want string) backup.Schedule {
			t.Helper()
			s := backup.New(backup.Options{
				Embedded: db, Rows: db, Current: current, Store: store, Temp: t.TempDir(), Log: slog.New(slog.DiscardHandler),
				Interval: time.Hour, Keep: 2, Schedules: func() bool { return leads },
			})
			runFor(t, d, s.Run)
			all, err := s.List(t.Context())
			st.Must(t, err)
			same(t, st.Join(all[1:], func(f backup.File) string { return f.Created.Format("15:04") }), want)
			return s.Schedule()
		}
		run(20*time.Minute, dir, false, "")
		run(time.Hour, dir, true, "01:00, 00:20")
		run(30*time.Minute, dir, true, "01:00, 00:20") // a restart repeats nothing
		failed := run(11*time.Minute, rotten{dir}, true, "01:00, 00:20")
		contains(t, failed.Error, "the store has changed it")
		same(t, failed.Failures, 3)
		run(time.Minute, dir, true, "02:01, 01:00")
	})
}

func machine(c *st.Cluster, node int, write configs.Writer) *timemachine.Service {
	return timemachine.New(timemachine.Options{
		Embedded: c.DB, Rows: c.DB, WriteEmbedded: c.DB.Apply, WriteRows: write, Current: current, Leads: func() bool { return node == 0 },
		Peers: c.Nodes[node].Peers, Log: slog.New(slog.DiscardHandler), Configs: true, RetentionDays: 1, HistoryKeep: 6,
		Gate: func(k configs.Key) error {
			if k.DataID == "gated" {
				return service.Errorf(service.Forbidden, "gated")
			}
			return nil
		},
	})
}

func since(t *testing.T, m *timemachine.Service, at time.Time) string {
	t.Helper()
	v, err := m.View(t.Context(), &timemachine.Query{At: at})
	st.Must(t, err)
	return st.Join(v.Entries, func(e timemachine.Entry) string { return e.Name + ":" + e.Since })
}

func TestEveryMomentOfTheHistory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, ctx, k, began := st.New(t, 1), t.Context(), st.Config("", "a"), time.Now()
		m, n := machine(c, 0, c.DB.Apply), c.Nodes[0]
		c.Start()
		past := map[time.Time]string{}
		for _, content := range []string{"", "1", "2", "", "3", "4"} {
			if time.Sleep(time.Second); content == "" {
				st.Must(t, n.Config.Remove(ctx, k, "", configs.Author{}))
			} else {
				n.Publish(k, content)
			}
			past[time.Now()], past[time.Now().Add(999*time.Millisecond)] = content, content
		}
		for at, want := range past {
			v, err := m.Item(ctx, &timemachine.Query{At: at, Group: k.Group, Name: "a"}, "config", "", func(_ configs.Key, s string) string { return s })
			if st.Must(t, err); (v.Past == nil) != (want == "") || v.Past != nil && v.Past.Content != want {
				t.Errorf("at %v: %+v, want %q", at, v.Past, want)
			}
		}
		same(t, since(t, m, began), "a:added")
		n.Publish(k, "5") // now older rows may have been trimmed
		out, err := m.Restore(ctx, &timemachine.Request{Query: timemachine.Query{At: began}, Prune: true})
		st.Must(t, err)
		same(t, out, timemachine.Restored{Skipped: []string{"config G/a: its history does not reach back to that time"}})
	})
}

func TestLeaderCompletesARestore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, dies := st.New(t, 2), make(chan struct{})
		var writes atomic.Int64
		leader := machine(c, 0, func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
			writes.Add(1)
			return c.DB.Apply(ctx, op)
		})
		follower := machine(c, 1, func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
			if op.(persistence.PublishConfig).DataID == "a" {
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
		r := &timemachine.Request{Query: timemachine.Query{At: publish("a b c", "good")}, Prune: true}
		publish("a b c d", "bad")
		var wg sync.WaitGroup
		wg.Go(func() {
			_, err := follower.Restore(t.Context(), r)
			st.Refused(t, "the interrupted restore", err, service.Unavailable)
		})
		runFor(t, 3*time.Second, leader.Run)
		same(t, since(t, leader, r.At), "a:same, b:changed, c:changed, d:added")
		_, err := leader.Restore(t.Context(), r)
		st.Refused(t, "a second restore", err, service.Conflict)
		close(dies)
		wg.Wait()
		publish("c", "newer")
		runFor(t, 3*time.Second, leader.Run)
		same(t, since(t, leader, r.At), "a:same, b:same, c:changed")
		publish("gated", "x")
		_, err = leader.Restore(t.Context(), r)
		st.Refused(t, "a restore of a gated config", err, service.Forbidden)
		same(t, writes.Load(), 2)
	})
}
