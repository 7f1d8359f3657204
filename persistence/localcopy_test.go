package persistence_test

import (
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func TestPublishesNeedNoReadBack(t *testing.T) {
	t.Parallel()
	database.EachLong(t, func(t *testing.T, s database.Server) {
		t.Helper()
		o := optionsFor(s, s.Create("nacos"), "")
		o.LocalCopy = filepath.Join(t.TempDir(), "copy.db")
		db, ctx := openExternal(t, o), t.Context()
		created, updated := publish("a", "1"), publish("a", "2")
		created.Tags, created.Desc, created.Use, created.AppName, created.NewType = new("y,x,"), new("d"), new("u"), new("app"), "yaml"
		updated.Keep, updated.Effect, updated.EncryptedDataKey, updated.Time = true, new("e"), "k", now.Add(time.Hour)
		retagged, untagged := publish("a", "4"), publish("a", "5")
		retagged.Tags, untagged.Tags = new("x,y"), new("")
		for _, op := range []persistence.PublishConfig{created, updated, publish("a", "3"), retagged, untagged, publish("a", "6")} {
			mustApply(t, db, op)
			stored := must(db.LiveConfig(ctx, key("a")))(t)
			wait.Equal(t, "difference in the read cache", "", func() string { return cmp.Diff(stored, must(persistence.CacheOf(db).Config(ctx, key("a")))(t)) })
		}
	})
}

// An SQL edit reaches the watchers while the disk is stalled, and is recorded afterward.
func TestDeliveryDoesNotWaitForTheDisk(t *testing.T) {
	t.Parallel()
	database.EachLong(t, func(t *testing.T, s database.Server) {
		t.Helper()
		name := s.Create("nacos")
		o := optionsFor(s, name, "")
		o.LocalCopy = filepath.Join(t.TempDir(), "copy.db")
		db, ctx := openExternal(t, o), t.Context()
		mustApply(t, db, publish("a", "old"))
		var last atomic.Pointer[persistence.Event]
		db.Watch(last.Store)
		persistence.WithStalledCache(db, func() {
			must(s.DB(name).ExecContext(ctx, "UPDATE config_info SET content = 'new'"))(t)
			if err := db.Sync(ctx, persistence.SyncScope{All: true}); err != nil || last.Load().Main.Content != "new" {
				t.Errorf("the last event is %+v: %v", last.Load(), err)
			}
		})
		wait.True(t, "the record", func() bool { return must(db.HistoryOf(ctx, key("a"), 1, 1))(t).Items[0].IsDirect() })
	})
}

func TestUnrecordedEditsAreLimited(t *testing.T) {
	t.Parallel()
	database.EachLong(t, func(t *testing.T, s database.Server) {
		t.Helper()
		name := s.Create("nacos")
		o := optionsFor(s, name, "")
		o.LocalCopy = filepath.Join(t.TempDir(), "copy.db")
		db, direct, ctx := openExternal(t, o), s.DB(name), t.Context()
		edit := func() {
			must(direct.ExecContext(ctx, "UPDATE config_info SET content = CONCAT(content, 'x')"))(t)
			if err := db.Sync(ctx, persistence.SyncScope{All: true}); err != nil {
				t.Fatal(err)
			}
		}
		mustApply(t, db, publish("a", "old"))
		persistence.WithStalledCache(db, func() {
			for range 105 {
				edit()
			}
		})
		wait.Equal(t, "history rows, including the creation", 101, func() int { return len(must(db.HistoryOf(ctx, key("a"), 1, 200))(t).Items) })
	})
}
