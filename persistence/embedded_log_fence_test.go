package persistence_test

import (
	"context"
	"errors"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/test/support/database"
)

func TestFencedLogEntry(t *testing.T) {
	db, log := openLog(t)
	journal := func(replaces int64, body string) persistence.Op {
		return persistence.PutDocument{Rows: 10, Kind: "set", Key: "k", Revision: replaces, Body: body}
	}
	batch := logEntries(t, 1, journal(0, "open"), publish("a", "in time"), journal(1, ""), publish("a", "after the end"), journal(0, "the next set"), publish("a", "during the next set"))
	ctx := persistence.WithFence(t.Context(), &persistence.Fence{Kind: "set", Key: "k", Revision: 1})
	for _, i := range []int{1, 3, 5} {
		batch[i].Data = must(persistence.Fenced(ctx, batch[i].Data))(t)
	}
	if v := must(db.SinceSealed(batch[1].Data))(t); v != persistence.FenceVersion {
		t.Errorf("a fenced entry needs version %d, want %d", v, persistence.FenceVersion)
	}
	got := log.ApplyBatch(batch)
	if got[1].Err != nil || !errors.Is(got[3].Err, persistence.ErrConflict) || !errors.Is(got[5].Err, persistence.ErrConflict) {
		t.Errorf("answers: %+v", got)
	}
	if c := must(db.Config(t.Context(), key("a")))(t); c.Content != "in time" {
		t.Errorf("the content is %q", c.Content)
	}
}

func testFencedExternalWrite(t *testing.T, s database.Server) {
	t.Helper()
	db := openExternal(t, optionsFor(s, s.Create("nacos"), ""))
	ctx := persistence.WithFence(t.Context(), &persistence.Fence{Check: func(context.Context) error { return persistence.ErrConflict }})
	if _, err := db.Apply(ctx, publish("a", "late")); !errors.Is(err, persistence.ErrConflict) || must(db.Config(t.Context(), key("a")))(t) != nil {
		t.Errorf("a write whose fence fails: %v; want ErrConflict and no config", err)
	}
}
