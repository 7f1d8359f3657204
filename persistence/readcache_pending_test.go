package persistence_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/test/database"
	"github.com/pharos-registry/pharos/test/wait"
)

func TestPublishesNeedNoReadBack(t *testing.T) {
	t.Parallel()
	database.EachLong(t, func(t *testing.T, s database.Server) {
		t.Helper()
		o := optionsFor(s, s.Create("nacos"), "")
		o.Mirror = filepath.Join(t.TempDir(), "copy.db")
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
