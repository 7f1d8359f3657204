package persistence_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/persistence"
)

func openLog(tb testing.TB) (*persistence.DB, persistence.Log) {
	tb.Helper()
	db, err := persistence.OpenFile(filepath.Join(tb.TempDir(), "p.db"), persistence.Options{Replayed: true})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = db.Close() })
	return db, persistence.NewLog(db)
}

func logEntries(tb testing.TB, first uint64, ops ...persistence.Op) []persistence.Entry {
	tb.Helper()
	out := make([]persistence.Entry, len(ops))
	for i, op := range ops {
		out[i] = persistence.Entry{Index: first + uint64(i), Data: must(persistence.Marshal(op))(tb)}
	}
	return out
}

func TestLogAppliesOnce(t *testing.T) {
	db, log := openLog(t)
	var seen []string
	db.Observe(func(op persistence.Op, _ persistence.Result) {
		if p, ok := op.(persistence.PublishConfig); ok {
			seen = append(seen, p.DataID+"="+p.Content)
		}
	})
	cas := publish("a", "three")
	cas.CAS = "no such digest"
	batch := logEntries(t, 5, publish("a", "one"), publish("b", "two"), cas)
	got := log.ApplyBatch(batch)
	if got[0].Err != nil || got[1].Err != nil || !errors.Is(got[2].Err, persistence.ErrConflict) {
		t.Errorf("%+v", got)
	}
	if n := must(log.Applied())(t); n != 7 {
		t.Errorf("applied %d", n)
	}
	log.ApplyBatch(append(batch, logEntries(t, 8, publish("c", "four"))...)) // replays the first three entries
	if d := cmp.Diff([]string{"a=one", "b=two", "c=four"}, seen); d != "" {
		t.Error(d)
	}
	if h := must(db.HistoryOf(t.Context(), key("a"), 1, 10))(t); h.Total != 1 {
		t.Errorf("an entry took effect twice: %d rows", h.Total)
	}
}

// An op that the database rejects after it has written must not affect the other entries or the
// applied index.
func TestLogIsolatesLateRejection(t *testing.T) {
	// CreateUser inserts the user, and then the trigger rejects the role.
	db := openWithSQL(t, "CREATE TRIGGER fault BEFORE INSERT ON roles BEGIN SELECT RAISE(ABORT, 'rejected'); END")
	log, notified := persistence.NewLog(db), 0
	db.Observe(func(persistence.Op, persistence.Result) { notified++ })
	user := persistence.CreateUser{Name: "x", Password: "p", First: "ROLE_ADMIN"}
	got := log.ApplyBatch(logEntries(t, 1, publish("a", "one"), user, publish("b", "two")))
	for i, want := range []error{nil, persistence.ErrValue, nil} {
		if !errors.Is(got[i].Err, want) {
			t.Errorf("entry %d: got %v, want %v", i+1, got[i].Err, want)
		}
	}
	if got, want := must(db.Contents(t.Context()))(t), (persistence.Contents{Configs: 2}); got != want {
		t.Errorf("the database holds %+v, want %+v", got, want)
	}
	if h := must(db.HistoryOf(t.Context(), key("a"), 1, 10))(t); h.Total != 1 {
		t.Errorf("the entry before the rejection has %d history rows, want 1", h.Total)
	}
	if n := must(log.Applied())(t); n != 3 || notified != 2 {
		t.Errorf("applied index %d and %d notifications, want 3 and 2", n, notified)
	}
}

func TestLogSnapshot(t *testing.T) {
	db, log := openLog(t)
	log.ApplyBatch(logEntries(t, 1, publish("a", "one"), publish("b", "two")))
	snap := must(log.Snapshot())(t)
	image := must(io.ReadAll(snap))(t)
	if err := snap.Close(); err != nil {
		t.Fatal(err)
	}

	other, otherLog := openLog(t)
	notified := 0
	other.ObserveRestore(func() { notified++ })
	otherLog.ApplyBatch(logEntries(t, 1, publish("z", "gone")))
	damaged := bytes.Clone(image)
	for i := 4096; i < len(damaged); i++ {
		damaged[i] ^= 0x55
	}
	for name, b := range map[string][]byte{"empty": nil, "text": []byte("not a database at all"), "damaged": damaged} {
		if err := otherLog.Restore(bytes.NewReader(b)); err == nil {
			t.Errorf("%s: restored", name)
		}
	}
	if c := must(other.Config(t.Context(), key("z")))(t); c == nil || notified != 0 {
		t.Fatalf("a snapshot that was refused changed the database: %+v", c)
	}
	if err := otherLog.Restore(bytes.NewReader(image)); err != nil {
		t.Fatal(err)
	}
	want, got := must(db.ConfigPage(t.Context(), 0, 10, true))(t), must(other.ConfigPage(t.Context(), 0, 10, true))(t)
	if d := cmp.Diff(want, got); d != "" || notified != 1 {
		t.Errorf("told %d times; %s", notified, d)
	}
	otherLog.ApplyBatch(logEntries(t, 2, publish("b", "passed over"), publish("c", "three")))
	if c := must(other.Config(t.Context(), key("b")))(t); c.Content != "two" {
		t.Errorf("%+v", c)
	}
}

func TestAnswerJSONRoundTrip(t *testing.T) {
	for _, want := range []persistence.Answer{
		{Result: persistence.Result{ID: 7, Created: true, Time: now, Keys: []persistence.ConfigKey{key("a")}}},
		{Err: persistence.ErrConflict},
	} {
		var got persistence.Answer
		if err := json.Unmarshal(must(json.Marshal(want))(t), &got); err != nil {
			t.Fatal(err)
		}
		if !errors.Is(got.Err, want.Err) || !cmp.Equal(want.Result, got.Result) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}
