package lock_test

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store/storetest"
	"github.com/pharos-registry/pharos/service/nacos3/lock"
	"github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

type fixture struct {
	*lock.Service

	t             *testing.T
	db            *persistence.DB
	dropResponses int            // the number of write responses to drop
	droppedOp     persistence.Op // the last op whose response was dropped
	notified      chan string
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	db, err := persistence.Open(filepath.Join(t.TempDir(), "p.db"))
	servicetest.Must(t, err)
	l := &fixture{t: t, db: db, notified: make(chan string, 1000)}
	l.Service = lock.New(lock.Options{
		Store: storetest.New(db, l.write), Leads: func() bool { return true }, Log: slog.New(slog.DiscardHandler), Lease: 10 * time.Second, MaxLease: 20 * time.Second, Max: 2,
	})
	done := make(chan error)
	go func() { done <- l.Run(t.Context()) }()
	t.Cleanup(func() {
		servicetest.Must(t, <-done)
		servicetest.Must(t, db.Close())
	})
	return l
}

func (f *fixture) write(ctx context.Context, op persistence.Op) (persistence.Result, error) {
	res, err := f.db.Apply(ctx, op)
	if f.dropResponses > 0 {
		f.dropResponses, f.droppedOp = f.dropResponses-1, op
		return persistence.Result{}, lock.ErrUnknown
	}
	return res, err
}

func request(kind, name, owner string) lock.Request {
	return lock.Request{Kind: kind, Name: name, Owner: owner, Client: owner, Lease: -1}
}

func (f *fixture) must(out lock.Outcome, err error) lock.Outcome {
	f.t.Helper()
	servicetest.Must(f.t, err)
	return out
}

// step runs one word of a script and returns the word that describes its result.
//
//   - "a+", "a~" and "a-" acquire, renew and release as owner a. They are followed by the resulting
//     hold count, or by "!" for a rejection.
//   - "a?" waits, and is followed by the position in the queue.
//   - "=ab" lists the waiters notified since the last "=".
func (f *fixture) step(kind, word string) (got string) {
	if d, err := time.ParseDuration(word); err == nil {
		faketime.Pass(d)
		return word
	}
	ctx, r := f.t.Context(), request(kind, "k", word[:1])
	switch {
	case word == "lose":
		f.dropResponses++
	case word == "again":
		_, _ = f.db.Apply(ctx, f.droppedOp)
	case word[0] == '=':
		all := []string{"="}
		for len(f.notified) > 0 {
			all = append(all, <-f.notified)
		}
		return strings.Join(all, "")
	case word[1:] == ".cancel":
		f.CancelWait(r)
	case word[1:] == ".leave":
		f.Disconnect(r.Client)
	case word[1] == '?':
		r.Wait, r.Notify = 5*time.Second, func() { f.notified <- r.Owner }
		return fmt.Sprint(word[:2], f.must(f.Acquire(ctx, r)).Place)
	default:
		do := map[byte]func(context.Context, lock.Request) (lock.Outcome, error){'+': f.Acquire, '~': f.Renew, '-': f.Release}[word[1]]
		if out := f.must(do(ctx, r)); out.Done {
			return fmt.Sprint(word[:2], out.Holds)
		}
		return word[:2] + "!"
	}
	return word
}

func TestScripts(t *testing.T) {
	for _, c := range []struct{ name, kind, script string }{
		{"one owner", lock.Simple, "a-! a+1 a+! b+! b-! b~! a-0 a-! b+1"},
		{"not reentrant", lock.NonReentrant, "a+1 a+! a-0"},
		{"reentrant", lock.Reentrant, "a+1 a+2 b+! a-1 b+! a-0 b+1"},
		{"expiry", lock.Reentrant, "a+1 a+2 9999ms b+! 1ms a~! b+1 a-!"},
		{"renewal", lock.Simple, "a+1 9s a~1 9s b+! 1s b+1"},
		{"outlives the connection", lock.Simple, "a+1 a.leave b+!"},
		{"lost answers", lock.Reentrant, "lose a+1 lose a+2 lose a-1 b+! lose a-0 b+1"},
		{"a delayed release", lock.Simple, "a+1 lose a-0 a+1 again b+!"},
		{"a delayed acquisition", lock.Reentrant, "a+1 lose a+2 a-1 again a-0"},
		{"waiters in order", lock.Reentrant, "a+1 a+2 b?1 c?2 b?1 a-1 1100ms = a-0 =b b+1 1s = b-0 =c"},
		{"a waiter that does not ask", lock.Simple, "a+1 b?1 c?2 a-0 =b 300ms =bc"},
		{"waiting for expiry", lock.Simple, "a+1 8s b?1 1900ms = 200ms =b"},
		{"waits end", lock.Simple, "a+1 b?1 c?2 b.cancel c.leave d?1 6s a-0 1s ="},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newFixture(t)
				for i, word := range strings.Fields(c.script) {
					servicetest.Equal(t, fmt.Sprint("step ", i+1), l.step(c.kind, word), word)
				}
			})
		})
	}
}

func TestLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, ctx, long := newFixture(t), t.Context(), strings.Repeat("x", 513)
		for what, r := range map[string]lock.Request{
			"unknown kind": request("X", "k", "a"), "no key": request(lock.Simple, "", "a"), "long key": request(lock.Simple, long, "a"),
			"long owner": request(lock.Simple, "k", long), "no lease": {Key: lock.Key{Kind: lock.Simple, Name: "k"}, Owner: "a"},
		} {
			_, err := l.Acquire(ctx, r)
			servicetest.Refused(t, what, err, service.BadParam)
		}
		take := func(name, owner string) (lock.Outcome, error) {
			r := request(lock.Simple, name, owner)
			r.Lease, r.Wait, r.Notify = time.Hour, time.Second, func() {}
			return l.Acquire(ctx, r)
		}
		for _, owner := range []string{"a", "b"} {
			l.must(take("1", owner))
			l.must(take("2", owner))
		}
		_, err := take("3", "a")
		servicetest.Refused(t, "a third lock", err, service.TooMany)
		_, err = take("1", "c")
		servicetest.Refused(t, "a third waiter", err, service.TooMany)
		faketime.Pass(20 * time.Second)
		servicetest.Equal(t, "a third lock after the longest lease", l.must(take("3", "a")).Done, true)
		for _, want := range []bool{false, true} {
			blank, err := l.db.Blank(ctx)
			servicetest.Must(t, err)
			servicetest.Equal(t, "purged", blank, want)
			faketime.Pass(time.Minute)
		}
	})
}

func TestFencingTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, ctx, r := newFixture(t), t.Context(), request(lock.Reentrant, "k", "a")
		first := l.must(l.Acquire(ctx, r)).Token
		servicetest.Equal(t, "on reentry", l.must(l.Acquire(ctx, r)).Token, first)
		faketime.Pass(2 * time.Minute)
		early := time.Now().Add(-time.Hour)
		res, err := l.db.Apply(ctx, persistence.AcquireLock{LockKey: r.Key, Now: early, Expires: early, Rows: 1})
		servicetest.Must(t, err)
		servicetest.Equal(t, "after a purge, by a clock that is behind", res.ID, first+1)
		servicetest.Equal(t, "greater in an empty database", l.must(newFixture(t).Acquire(ctx, r)).Token > res.ID, true)
	})
}

func TestLockFromAFastClockExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, a, b := newFixture(t), request(lock.Simple, "k", "a"), request(lock.Simple, "k", "b")
		ahead := time.Now().AddDate(1, 0, 0)
		f.must(f.Acquire(t.Context(), a))
		claim := persistence.LockClaim{LockKey: a.Key, Owner: `""a`, Now: ahead}
		_, err := f.db.Apply(t.Context(), persistence.AcquireLock{LockClaim: claim, Expires: ahead.Add(10 * time.Second), Rows: 2})
		servicetest.Must(t, err)
		for range 20 {
			faketime.Pass(7 * time.Second)
			servicetest.Equal(t, "renewed", f.must(f.Renew(t.Context(), a)).Done, true)
		}
		faketime.Pass(80 * time.Second)
		servicetest.Equal(t, "acquired by another owner", f.must(f.Acquire(t.Context(), b)).Done, true)
	})
}
