package changerequest_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store/storetest"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// fixture has a namespace prod that requires approval, with configs a and b, and two users who may
// write them.
type fixture struct {
	*changerequest.Service

	t          *testing.T
	c          *st.Cluster
	o          changerequest.Options
	ann, bob   changerequest.Actor
	stop       func()
	writesLeft atomic.Int64 // writes left until a simulated crash, which follows the last write's commit
	failWrites atomic.Bool  // makes writes to config b fail

	planning atomic.Pointer[func()] // runs once, when a change of b is about to be checked
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	l, log := &fixture{t: t, c: st.New(t, 0), stop: func() {}}, slog.New(slog.DiscardHandler)
	recordStore := records.Store{Store: storetest.New(l.c.DB, l.write), Log: log}
	gate, err := changerequest.NewGate(t.Context(), recordStore, false)
	st.Must(t, err)
	l.o = changerequest.Options{Store: recordStore, Gate: gate, Leads: func() bool { return true }}
	l.o.Configs = config.New(config.Options{Store: storetest.New(l.c.DB, l.write), Log: log, MaxContent: 16 << 20, Gate: gateFunc(func(k config.Key) error {
		if fn := l.planning.Load(); k.DataID == "b" && fn != nil && l.planning.CompareAndSwap(fn, nil) {
			(*fn)()
		}
		return gate.Admit(k)
	})})
	l.ann, l.bob = l.user("rw", "prod:*:*"), l.user("rw", "prod:*:*")
	l.restart()
	st.Must(t, l.publish(t.Context(), "old", "a", "b"))
	st.Must(t, gate.Require(t.Context(), l.ann, changerequest.Policy{Namespace: "prod", Approvers: []string{}}))
	return l
}

func (f *fixture) write(ctx context.Context, op persistence.Op) (res persistence.Result, err error) {
	if p, ok := op.(persistence.PublishConfig); ok && p.DataID == "b" && f.failWrites.Load() {
		return res, persistence.ErrValue
	}
	remaining := f.writesLeft.Add(-1)
	if remaining >= 0 {
		res, err = f.c.DB.Apply(ctx, op)
	}
	if remaining <= 0 {
		err = persistence.ErrUnavailable
	}
	return res, err
}

func (f *fixture) restart() {
	f.stop()
	synctest.Wait() // an abandoned write may still be running, and observers must be added before any write
	f.writesLeft.Store(1 << 30)
	ctx, cancel := context.WithCancel(f.t.Context())
	s, err := changerequest.New(ctx, f.o)
	st.Must(f.t, err)
	var loop sync.WaitGroup
	loop.Go(func() { _ = s.Run(ctx) })
	f.Service, f.stop = s, func() { cancel(); loop.Wait() }
	f.t.Cleanup(f.stop)
	time.Sleep(time.Second)
}

func (f *fixture) user(action string, resources ...string) changerequest.Actor {
	v := f.c.User(action, resources...)
	return changerequest.Actor{Viewer: v, Secrets: f.c.Masker.Viewer(v.Allows, false)}
}

func (f *fixture) publish(ctx context.Context, content string, names ...string) (err error) {
	for _, name := range names {
		err = errors.Join(err, f.o.Configs.Publish(ctx, config.Publish{Key: st.Config("prod", name), Content: content}))
	}
	return err
}

func (f *fixture) tryPropose(content string, names ...string) (*changerequest.Request, error) {
	return f.Propose(f.t.Context(), f.ann, "", "", func(ctx context.Context) error { return f.publish(ctx, content, names...) })
}

func (f *fixture) propose(content string, names ...string) string {
	d, err := f.tryPropose(content, names...)
	st.Must(f.t, err)
	return d.ID
}

func (f *fixture) decide(actor changerequest.Actor, id string, to changerequest.State) error {
	_, err := f.Decide(f.t.Context(), actor, id, to, "")
	return err
}

func (f *fixture) get(actor changerequest.Actor, id string) changerequest.View {
	v, err := f.Get(f.t.Context(), actor, id)
	st.Must(f.t, err)
	return v
}

// outcome returns the state of a change request, and the content and version count of configs a and
// b.
func (f *fixture) outcome(id string) string {
	return string(f.get(f.bob, id).State) + ": " + st.Join([]string{"a", "b"}, func(name string) string {
		row, err := f.o.Configs.Detail(f.t.Context(), st.Config("prod", name))
		st.Must(f.t, err)
		history, err := f.o.Configs.History(f.t.Context(), row.ConfigKey, 1, 1)
		st.Must(f.t, err)
		return fmt.Sprint(row.Content, " ", history.Total)
	})
}

func TestReviewerSeesActiveRollouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		st.Must(t, l.o.Configs.Publish(config.Approved(t.Context()), config.Publish{Key: st.Config("prod", "a"), Content: "trial", Tag: "blue"}))
		id := l.propose("new", "a", "b")
		st.Equal(t, "running", l.get(l.bob, id).Gray, []string{"G/a tag_blue"})
		st.Must(t, l.decide(l.bob, id, changerequest.Approved))
		_, err := l.Propose(t.Context(), l.ann, "", "", func(ctx context.Context) error {
			_, err := l.o.Configs.Promote(ctx, st.Config("prod", "a"), "tag_blue", "", config.ExpectAny, config.Author{})
			return err
		})
		st.Refused(t, "the draft of an outdated promotion", err, service.Conflict)
	})
}

func TestDecisionPermissions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		id, partial := l.propose("new", "a", "b"), l.user("rw", "prod:G:config/a")
		st.Refused(t, "the author", l.decide(l.ann, id, changerequest.Approved), service.Forbidden)
		st.Refused(t, "nobody", l.decide(changerequest.Actor{}, id, changerequest.Approved), service.BadParam)
		st.Refused(t, "a reader", l.decide(l.user("r", "prod:*:*"), id, changerequest.Rejected), service.Forbidden)
		st.Refused(t, "a writer of one config", l.decide(partial, id, changerequest.Approved), service.NotFound)
		st.Equal(t, "their list", len(l.List(partial, "prod", true)), 0)
		st.Refused(t, "withdrawn by another", l.decide(l.bob, id, changerequest.Withdrawn), service.Forbidden)
		lead := l.user("rw", "prod:*:*")
		st.Must(t, l.o.Gate.Require(t.Context(), lead, changerequest.Policy{Namespace: "prod", Approvers: []string{*lead.Viewer.User}}))
		st.Refused(t, "no approver", l.decide(l.bob, id, changerequest.Approved), service.Forbidden)
		st.Must(t, l.decide(lead, id, changerequest.Rejected))
		st.Refused(t, "after a rejection", l.decide(lead, id, changerequest.Approved), service.Conflict)
		st.Equal(t, "outcome", l.outcome(id), "rejected: old 1, old 1")
	})
}

func TestNewPolicyNamesItsCreatorAsApprover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		lead, policy := l.user("rw", "prod:*:*"), changerequest.Policy{Namespace: "prod"}
		st.Must(t, l.o.Gate.Require(t.Context(), lead, policy))
		st.Equal(t, "approvers of the stored policy", len(l.o.Gate.Policies()[0].Approvers), 0)
		st.Must(t, l.o.Gate.Lift(t.Context(), "prod"))
		st.Must(t, l.o.Gate.Require(t.Context(), lead, policy))
		id := l.propose("new", "a")
		st.Refused(t, "another writer", l.decide(l.bob, id, changerequest.Approved), service.Forbidden)
		st.Must(t, l.decide(lead, id, changerequest.Approved))
	})
}

func TestOneOfManyApprovalsWins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		ids, won := []string{l.propose("new", "a", "b"), l.propose("new", "a", "b")}, make(chan string, 6)
		var all sync.WaitGroup
		for i := range cap(won) {
			all.Go(func() {
				if l.decide(l.bob, ids[i%2], changerequest.Approved) == nil {
					won <- ids[i%2]
				}
			})
		}
		all.Wait()
		st.Equal(t, "winners", len(won), 1)
		st.Equal(t, "outcome", l.outcome(<-won), "applied: new 2, new 2")
	})
}

func TestRequestIsBoundToSubmittedVersions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		id := l.propose("new", "a", "b")
		st.Must(t, l.decide(l.bob, l.propose("other", "b"), changerequest.Approved))
		st.Must(t, l.decide(l.bob, l.propose("old", "b"), changerequest.Approved))
		st.Equal(t, "stale", l.get(l.bob, id).Stale, []string{"G/b"})
		st.Refused(t, "changed and changed back", l.decide(l.bob, id, changerequest.Approved), service.Conflict)
		st.Equal(t, "outcome", l.outcome(id), "outdated: old 1, old 3")

		id = l.propose("new", "a", "b")
		l.failWrites.Store(true)
		st.Refused(t, "refused midway", l.decide(l.bob, id, changerequest.Approved), service.Conflict)
		st.Equal(t, "outcome", l.outcome(id), "failed: new 2, old 3")
	})
}

func TestAppliedOnceAfterACrashAtEachWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		for n := int64(1); n <= 5; n++ { // the five writes: approved, applying, a, b, applied
			id := l.propose(fmt.Sprint("v", n), "a", "b")
			l.writesLeft.Store(n)
			_ = l.decide(l.bob, id, changerequest.Approved)
			st.Equal(t, "closed at the crash", l.get(l.bob, id).State.Closed(), n == 5)
			l.restart()
			st.Equal(t, "outcome", l.outcome(id), fmt.Sprintf("applied: v%d %d, v%[1]d %d", n, n+1))
		}
	})
}

// After a crash, the journal completes a request's change set while the leader plans the same
// request again.
func TestRequestDoesNotConflictWithItsOwnWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		synctest.Wait()
		journal := config.NewApplier(l.o.Configs, config.Journal{Store: storetest.New(l.c.DB, l.write)})
		resume := func(writes int64) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
			defer cancel()
			l.writesLeft.Store(writes)
			_ = journal.Run(ctx)
			l.writesLeft.Store(1 << 30)
		}
		id := l.propose("new", "b")
		l.writesLeft.Store(3) // the three writes: approved, journal entry, applying
		_ = l.decide(l.bob, id, changerequest.Approved)
		l.planning.Store(new(func() { resume(1) }))
		l.restart()
		st.Equal(t, "before the journal has ended", l.outcome(id), "applying: old 1, new 2")
		resume(1 << 30)
		st.Equal(t, "outcome", l.outcome(id), "applied: old 1, new 2")
	})
}

func TestSecretsAreEncryptedAndMasked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		use := func(secrets ...byte) {
			var keys []seal.Key
			for _, b := range secrets {
				keys = append(keys, seal.KeyOf(bytes.Repeat([]byte{b}, 32)))
			}
			ring, err := seal.NewKeyring(keys, false)
			st.Must(t, err)
			l.o.Keys = ring
			l.restart()
		}
		use(1)
		st.Must(t, l.decide(l.bob, l.propose("password: one", "a"), changerequest.Approved))
		id := l.propose("password: two", "a")
		stored, err := l.c.DB.DocumentHistory(t.Context(), "draft content", id)
		st.Must(t, err)
		st.Equal(t, "sealed", strings.HasPrefix(stored[0].Body, seal.Prefix), true)
		use(2, 1)
		use(2)
		c := l.get(l.bob, id).Changes[0]
		st.Equal(t, "masked", []any{c.Before.Content, c.After.Content, c.SecretsDiffer}, []any{"password: ___MASKED___", "password: ___MASKED___", true})
		st.Equal(t, "revealed", l.get(l.user("r", "prod:*:*", "prod:*:reveal/*"), id).Changes[0].After.Content, "password: two")
		st.Must(t, l.decide(l.bob, id, changerequest.Approved))
		st.Equal(t, "outcome", l.outcome(id), "applied: password: two 3, old 1")
	})
}

func TestLimitsAndExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		_, err := l.tryPropose("old", "a")
		st.Refused(t, "no change", err, service.BadParam)
		_, err = l.tryPropose(strings.Repeat("x", 8<<20), "a")
		st.Refused(t, "too large", err, service.TooLarge)
		for range 50 {
			l.propose("new", "a")
		}
		_, err = l.tryPropose("new", "a")
		st.Refused(t, "too many", err, service.TooLarge)
		old := *l.List(l.ann, "prod", true)[0]
		old.Created = time.Now().AddDate(0, 0, -31).UnixMilli()
		table := records.Declare(l.o.Store, records.Kind{Name: "draft", Total: 100}, records.Hooks[changerequest.Request]{})
		st.Must(t, table.Reload(t.Context()))
		st.Must(t, table.Update(t.Context(), old.ID, func(*changerequest.Request) (*changerequest.Request, error) { return &old, nil }))
		time.Sleep(time.Second)
		left, err := l.c.DB.Documents(t.Context(), "draft content")
		st.Must(t, err)
		st.Equal(t, "drafts and contents", []int{len(l.List(l.ann, "prod", true)), len(left)}, []int{49, 49})
	})
}

func TestExemptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		st.Must(t, l.o.Gate.Require(t.Context(), l.ann, changerequest.Policy{Namespace: "public", Exempt: []string{"dubbo", "JOBS/state-*"}}))
		_, err := config.WriteGated(t.Context(), l.o.Configs, persistence.RemoveConfig{ConfigKey: st.Config("prod", "a")})
		st.Refused(t, "an op of another service", err, service.Forbidden)
		for name, exempt := range map[string]bool{
			"mapping/com.shop.Orders": true, "0cc175b9c0f1b6a831c399e269772661/orders": true, "JOBS/state-1": true,
			"dubbo/com.shop.Orders:::provider:orders": true, "DEFAULT_GROUP/com.shop.Orders:1.0:eu:consumer:web": true,
			"dubbo/com.shop.Orders:provider:.condition-router": false, "dubbo/dubbo.properties": false, "JOBS/plan": false, "cafe/a": false,
		} {
			group, dataID, _ := strings.Cut(name, "/")
			st.Equal(t, name, l.o.Configs.Publish(t.Context(), config.Publish{Key: config.Key{Group: group, DataID: dataID}, Content: "x"}) == nil, exempt)
		}
	})
}

// gateFunc adapts a function to config.Gate.
type gateFunc func(config.Key) error

func (g gateFunc) Admit(k config.Key) error { return g(k) }
