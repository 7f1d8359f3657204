package persistence_test

import (
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/test/mariadb"
	"github.com/pharos-registry/pharos/test/wait"
)

// A database keeps its recovery copy after its Raft log is reset. A database restored from the copy
// has identical data and issues higher fencing tokens.
func TestRestoreFromRecoveryCopy(t *testing.T) {
	s, ctx := mariadb.Start(t), t.Context()
	to := openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{jdbcSource(s, s.Create("nacos"))}})
	keep := func(c *persistence.Copy) {
		t.Helper()
		if err := c.Keep(ctx); err != nil {
			t.Fatal(err)
		}
		if err := c.Release(ctx); err != nil {
			t.Fatal(err)
		}
	}
	acquire := func(db *persistence.DB, name string, at time.Time) int64 {
		t.Helper()
		claim := persistence.LockClaim{LockKey: persistence.LockKey{Kind: "k", Name: name}, Owner: "o", Now: at}
		return must(db.Apply(ctx, persistence.AcquireLock{LockClaim: claim, Expires: at.Add(time.Hour), Rows: 9}))(t).ID
	}
	from := open(t)
	c := persistence.NewCopy(from, to, from.Apply)
	acquire(from, "copied", time.Now())
	keep(c)

	if err := from.RenewClaim(ctx); err != nil {
		t.Fatal(err)
	}
	if err := persistence.NewLog(from).Forget(); err != nil {
		t.Fatal(err)
	}
	body := strings.Repeat("\t\"\x00\xff😀\n", 100_000)
	mustApply(t, from, persistence.PutDocument{Document: persistence.Document{Kind: "k", Key: "007", Body: body}, Rows: 1})
	keep(c)
	missed := acquire(from, "missed", time.Now().Add(time.Minute))

	successor := open(t)
	if !must(persistence.NewCopy(successor, to, successor.Apply).Begin(ctx))(t) {
		t.Fatal("it did not begin from the copy")
	}
	if docs := must(successor.Documents(ctx, "k"))(t); len(docs) != 1 || docs[0].Key != "007" || docs[0].Body != body {
		t.Errorf("the document differs, of %d", len(docs))
	}
	if a, b := must(from.Identity(ctx, from.Apply))(t), must(successor.Identity(ctx, successor.Apply))(t); a != b {
		t.Errorf("identity %s, want %s", b, a)
	}
	if token := acquire(successor, "missed", time.Now()); token <= missed {
		t.Errorf("token %d after %d", token, missed)
	}
}

// Heartbeats from a leaderless cluster prevent a new, empty server from taking over its recovery
// copy.
func TestLeaderlessClusterKeepsRecoveryCopy(t *testing.T) {
	t.Parallel()
	s, ctx := mariadb.Start(t), t.Context()
	to, member := openExternal(t, optionsFor(s, s.Create("nacos"), "")), open(t)
	c := persistence.NewCopy(member, to, member.Apply)
	mustApply(t, member, persistence.PutDocument{Document: persistence.Document{Kind: "k", Key: "a", Body: "b"}, Rows: 1})
	if err := c.Keep(ctx); err != nil {
		t.Fatal(err)
	}
	other, succeeded := open(t), make(chan bool, 1)
	go func() {
		began, err := persistence.NewCopy(other, to, other.Apply).Begin(ctx)
		succeeded <- began || err != nil
	}()
	wait.True(t, "the other server has decided", func() bool {
		if err := c.ShowAlive(ctx); err != nil {
			t.Error(err)
		}
		return len(succeeded) > 0
	})
	if <-succeeded {
		t.Error("the other server took the copy, or failed")
	}
}
