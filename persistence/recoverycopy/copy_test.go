package recoverycopy_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/recoverycopy"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// A database keeps its recovery copy after its Raft log is reset. A database restored from the copy
// has identical data and issues higher fencing tokens.
func TestRestoreFromRecoveryCopy(t *testing.T) {
	s, ctx := mariadb.Start(t), t.Context()
	to := openExternal(t, s, s.Create("nacos"))
	keep := func(c *recoverycopy.Copy) {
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
		claim := persistence.LockClaim{Kind: "k", Name: name, Owner: "o", Now: at}
		return must(db.Apply(ctx, persistence.AcquireLock{LockClaim: claim, Expires: at.Add(time.Hour), Rows: 9}))(t).ID
	}
	from := open(t)
	c := recoverycopy.New(from, to, from.Apply, nil)
	acquire(from, "copied", time.Now())
	keep(c)

	if err := recoverycopy.RenewClaim(ctx, from); err != nil {
		t.Fatal(err)
	}
	if err := persistence.NewLog(from).Forget(); err != nil {
		t.Fatal(err)
	}
	body := strings.Repeat("\t\"\x00\xff😀\n", 100_000)
	mustApply(t, from, persistence.PutDocument{Kind: "k", Key: "007", Body: body, Rows: 1})
	keep(c)
	missed := acquire(from, "missed", time.Now().Add(time.Minute))

	successor := open(t)
	if !must(recoverycopy.New(successor, to, successor.Apply, nil).Begin(ctx))(t) {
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
	to, member := openExternal(t, s, s.Create("nacos")), open(t)
	c := recoverycopy.New(member, to, member.Apply, nil)
	mustApply(t, member, persistence.PutDocument{Kind: "k", Key: "a", Body: "b", Rows: 1})
	if err := c.Keep(ctx); err != nil {
		t.Fatal(err)
	}
	other, succeeded := open(t), make(chan bool, 1)
	go func() {
		began, err := recoverycopy.New(other, to, other.Apply, nil).Begin(ctx)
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

// A follower applies a change that exceeds one op. Once it is independent, it keeps its own changes
// and receives the holder's changes to the documents that it has inherited.
func TestFollowerBecomesIndependent(t *testing.T) {
	t.Parallel()
	s, ctx := mariadb.Start(t), t.Context()
	to, holder, other := openExternal(t, s, s.Create("nacos")), open(t), open(t)
	holding, following := recoverycopy.New(holder, to, holder.Apply, nil), recoverycopy.New(other, to, other.Apply, nil)
	must(following.Begin(ctx))(t) // there is no copy yet
	clock := int64(0)
	put := func(kind, key string, revision int64, body string) persistence.PutDocument {
		clock++
		return persistence.PutDocument{Rows: 9, Kind: kind, Key: key, Revision: revision, Body: body, Modified: clock}
	}
	list := func() string {
		var all strings.Builder
		_, _ = holding.Keep(ctx), following.Keep(ctx)
		for _, kind := range []string{"token", "receiver", "large"} {
			for _, d := range must(other.Documents(ctx, kind))(t) {
				fmt.Fprintf(&all, "%s=%.3s,%t ", d.Key, d.Body, other.Standing().IsInherited(&d))
			}
		}
		return all.String()
	}
	large := strings.Repeat("x", 3<<20)
	for _, op := range []persistence.Op{put("token", "a", 0, "old"), put("token", "b", 0, "old"), put("receiver", "c", 0, "old"), put("large", "d", 0, large), put("large", "e", 0, large)} {
		mustApply(t, holder, op)
	}
	wait.Equal(t, "the follower's documents", "a=old,true b=old,true c=old,true d=xxx,true e=xxx,true ", list)
	if following.Admit(ctx, persistence.PurgeLocks{}, true) == nil {
		t.Error("a follower admits a background write")
	}

	revoke, admitted := put("token", "a", 1, ""), make(chan error, 1)
	go func() { admitted <- following.Admit(ctx, revoke, false) }()
	wait.Equal(t, "the independent server's documents", "a=old,true b=old,true c=old,true d=xxx,false e=xxx,false ", list)
	if err := <-admitted; err != nil {
		t.Fatal(err)
	}
	if following.Admit(ctx, put("token", "b", 1, "use"), true) == nil {
		t.Error("an independent server admits a background write to an inherited token")
	}
	mustApply(t, other, revoke)
	mustApply(t, other, put("receiver", "c", 1, "own"))
	for _, op := range []persistence.Op{put("token", "a", 1, "use"), put("token", "b", 1, ""), put("receiver", "c", 1, ""), put("receiver", "f", 0, "new"), put("token", "g", 0, "new")} {
		mustApply(t, holder, op)
	}
	wait.Equal(t, "the merged documents", "g=new,true c=own,false d=xxx,false e=xxx,false ", list)
}
