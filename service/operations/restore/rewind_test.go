package restore_test

import (
	"log/slog"
	"path/filepath"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/persistence/tracker"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/operations/restore"
	"github.com/pharos-registry/pharos/service/operations/transfer"

	"github.com/pharos-registry/pharos/service/base/store"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/mariadb"
)

func TestMigrationIsNotACreation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, began := st.New(t, 1), time.Now()
		m := newService(c, 0, c.DB.Apply)
		time.Sleep(time.Hour)
		row := func(op string, minute int) transfer.Version {
			return transfer.Version{Op: op, Content: "v1", Modified: began.Add(time.Duration(minute) * time.Minute)}
		}
		server := transfer.Server{Store: store.Plain(c.DB), Embedded: store.Plain(c.DB), Config: c.Nodes[0].Config, Gate: func(config.Key) error { return nil }}
		for name, history := range map[string][]transfer.Version{"bare": nil, "cut": {row("U", 20)}, "whole": {row("I", 10), row("U", 20)}} {
			change := transfer.Change{Key: transfer.ConfigKey(st.Config("", name)), Record: transfer.Record{"content": "v2"}, Origin: "old", History: history}
			st.Must(t, server.Put(t.Context(), change, config.Author{}))
		}
		st.Equal(t, "before its creation", viewAt(t, m, began), "bare:unknown, cut:unknown, whole:added")
		st.Equal(t, "within the moved history", viewAt(t, m, began.Add(15*time.Minute)), "bare:unknown, cut:unknown, whole:changed")
		out, err := m.Restore(t.Context(), &restore.Request{At: began.Add(30 * time.Minute), Prune: true})
		st.Must(t, err)
		st.Equal(t, "restored and skipped", [2]int{out.Done, len(out.Skipped)}, [2]int{0, 3})

		_, err = c.DB.Apply(t.Context(), persistence.ImportHistory{ConfigKey: st.Config("", "zone"), Rows: []transfer.Version{row("I", 480)}})
		st.Must(t, err)
		_, err = m.View(t.Context(), &restore.Query{At: began})
		st.Refused(t, "a history in the future", err, service.BadParam)
	})
}

// The Nacos 2.0 history table lacks the note column, which distinguishes a migration from a
// creation.
func TestMigrationIntoOldSchemaIsNotACreation(t *testing.T) {
	t.Parallel()
	s, ctx, log := mariadb.Start(t), t.Context(), slog.New(slog.DiscardHandler)
	s.Load(s.Create("nacos"), filepath.Join("..", "..", "..", "persistence", "testdata", "mysql", "nacos-2.0.3.sql"))
	set := s.Settings("nacos")
	rows, _, err := tracker.Open(ctx, persistence.ExternalOptions{Sources: []jdbc.Source{{URL: set["db.url.0"], User: set["db.user.0"], Password: set["db.password.0"]}}})
	st.Must(t, err)
	t.Cleanup(func() { st.Must(t, rows.Close()) })
	configs := config.New(config.Options{Store: store.Plain(rows.DB), Log: log, MaxContent: 1 << 20, SearchQueue: 1, SearchThreads: 1})
	st.Must(t, configs.Load(ctx))
	o, _ := options(st.New(t, 1), 0, rows.DB, rows.Apply)
	m, q := restore.New(o), restore.Query{At: time.Now().Add(-time.Hour), Group: "G"}

	server := transfer.Server{Store: store.Plain(rows.DB), Embedded: store.Plain(rows.DB), Config: configs, Gate: rejectGated}
	change := transfer.Change{Key: transfer.ConfigKey(st.Config("", "moved")), Record: transfer.Record{"content": "v"}, Origin: "old"}
	st.Must(t, server.Put(ctx, change, config.Author{}))
	st.Must(t, configs.Publish(ctx, config.Publish{Key: st.Config("", "made"), Content: "v"}))
	st.Equal(t, "before both", view(t, m, q), "made:added, moved:unknown")
	out, err := m.Restore(ctx, &restore.Request{Query: q, Prune: true})
	st.Must(t, err)
	st.Equal(t, "restored and skipped", [2]int{out.Done, len(out.Skipped)}, [2]int{1, 1})
	st.Equal(t, "after the restore", view(t, m, q), "moved:unknown")
}

func TestPrunedHistoryStaysUnknown(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		rule     persistence.Retention
		recorded bool
		age      time.Duration // age of the config at the queried time
		want     string
	}{
		"trimmed":               {persistence.Retention{Days: 30, Keep: 2}, true, 40 * day, "a:unknown"},
		"trimmed by an older":   {persistence.Retention{Days: 30, Keep: 2}, false, time.Hour, "a:unknown"},
		"expired":               {persistence.Retention{Days: 1}, true, 40 * day, "a:unknown"},
		"only earlier are gone": {persistence.Retention{Days: 30}, true, 40 * day, "a:changed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				lab, ctx, k := st.New(t, 1), t.Context(), st.Config("", "a")
				at := time.Now().Add(-3 * day)
				for i, after := range []time.Duration{-c.age, day, 2 * day, 3 * day} {
					r := transfer.Record{"content": strconv.Itoa(i)}
					_, err := lab.DB.Apply(ctx, persistence.PublishConfig{ConfigKey: k, Time: at.Add(after), Content: r["content"], MD5: r.MD5()})
					st.Must(t, err)
				}
				if c.recorded {
					st.Must(t, lab.DB.RecordRetention(ctx, lab.DB.Apply, c.rule))
				}
				_, err := lab.DB.Apply(ctx, persistence.PurgeHistory{Before: c.rule.Horizon(), Keep: c.rule.Keep, Limit: 100})
				st.Must(t, err)
				st.Must(t, lab.DB.RecordRetention(ctx, lab.DB.Apply, persistence.Retention{Days: 30}))
				o, _ := options(lab, 0, lab.DB, lab.DB.Apply)
				o.RetentionDays, o.HistoryKeep = 30, 0
				st.Equal(t, "with the limit lifted", viewAt(t, restore.New(o), at), c.want)
			})
		})
	}
}

func TestWrongClockAffectsOnlyItsOwnChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const year = 365 * 24 * 60
		c, began := st.New(t, 1), time.Now()
		m := newService(c, 0, c.DB.Apply)
		time.Sleep(time.Hour)
		for name, minutes := range map[string][]int{"correct": {10, 20, 50}, "corrected": {10, 40, 20, 50}, "future": {10, year}} {
			for _, minute := range minutes {
				content := strconv.Itoa(minute)
				_, err := c.DB.Apply(t.Context(), persistence.PublishConfig{
					ConfigKey: st.Config("", name), Content: content, MD5: config.Digest(content),
					Time: began.Add(time.Duration(minute) * time.Minute),
				})
				st.Must(t, err)
			}
		}
		st.Equal(t, "the view", viewAt(t, m, began.Add(30*time.Minute)), "correct:changed, corrected:unknown, future:unknown")
	})
}
