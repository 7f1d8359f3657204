package auth

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/base/store/storetest"
)

// openNodes returns n services that share one database. The users have no valid password hash,
// because session tests do not need the slow bcrypt step.
func openNodes(t *testing.T, n int, users ...string) []*Service {
	t.Helper()
	db, err := persistence.Open(filepath.Join(t.TempDir(), "auth.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	for _, u := range users {
		if _, err := db.Apply(t.Context(), persistence.CreateUser{Name: u, Password: "no hash"}); err != nil {
			t.Fatal(err)
		}
	}
	out := make([]*Service, n)
	for i := range out {
		if out[i], err = New(t.Context(), Options{Store: store.Plain(db), Signer: newTestSigner(t), Log: slog.New(slog.DiscardHandler)}); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = out[i].Close() })
	}
	return out
}

func mustOpenSession(t *testing.T, s *Service, user string) (string, ConsoleSession) {
	t.Helper()
	text, c, err := s.OpenSession(user, "")
	if err != nil {
		t.Fatal(err)
	}
	return text, c
}

// Each way of revoking sessions affects exactly the intended sessions, on all nodes that share the
// database.
func TestSessionRevocationReachesAllNodes(t *testing.T) {
	t.Parallel()
	type texts struct{ user, mine, other, third, theirs string }
	all := openNodes(t, 2, "wang", "u0", "u1", "u2", "u3", "u4", "u5")
	one, two := all[0], all[1]
	free := 0
	for name, x := range map[string]struct {
		end  func(*Service, texts, ConsoleSession, ConsoleSession) error
		over map[string]bool
	}{
		"log-out": {func(s *Service, w texts, _, _ ConsoleSession) error {
			s.CloseSession(t.Context(), w.mine)
			return nil
		}, map[string]bool{"mine": true}},
		"one": {func(s *Service, w texts, _, other ConsoleSession) error {
			return s.EndSession(t.Context(), w.user, other.ID)
		}, map[string]bool{"other": true}},
		"one, under another name": {func(s *Service, _ texts, _, other ConsoleSession) error {
			return s.EndSession(t.Context(), "wang", other.ID)
		}, nil},
		"all others": {func(s *Service, w texts, mine, _ ConsoleSession) error {
			return s.EndSessions(t.Context(), w.user, mine)
		}, map[string]bool{"other": true, "third": true}},
		"all": {func(s *Service, w texts, _, _ ConsoleSession) error {
			return s.EndSessions(t.Context(), w.user, ConsoleSession{})
		}, map[string]bool{"mine": true, "other": true, "third": true}},
		"all others, twice": {func(s *Service, w texts, mine, other ConsoleSession) error {
			return errors.Join(s.EndSessions(t.Context(), w.user, mine), s.EndSessions(t.Context(), w.user, other))
		}, map[string]bool{"mine": true, "other": true, "third": true}},
	} {
		t.Run(name, func(t *testing.T) {
			w := texts{user: "u" + strconv.Itoa(free)}
			free++
			var mine, other ConsoleSession
			w.mine, mine = mustOpenSession(t, one, w.user)
			w.other, other = mustOpenSession(t, two, w.user)
			w.third, _ = mustOpenSession(t, one, w.user)
			w.theirs, _ = mustOpenSession(t, one, "wang")
			if err := x.end(one, w, mine, other); err != nil {
				t.Fatal(err)
			}
			if err := two.Reload(t.Context()); err != nil {
				t.Fatal(err)
			}
			for node, s := range map[string]*Service{"this node": one, "another node": two} {
				for which, text := range map[string]string{"mine": w.mine, "other": w.other, "third": w.third, "theirs": w.theirs} {
					over := x.over[which]
					_, err := s.Session(text)
					if over != errors.Is(err, ErrExpired) || (!over && err != nil) {
						t.Errorf("%s on %s: %v, want it over: %v", which, node, err, over)
					}
				}
				if text, _ := mustOpenSession(t, s, w.user); text != "" {
					if _, err := s.Session(text); err != nil {
						t.Errorf("who logs in behind it, on %s: %v", node, err)
					}
				}
			}
		})
	}
}

// A renewed session has the same ID, so revoking the original also revokes it.
func TestRenewSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := openNodes(t, 2, "li")
		one, two := all[0], all[1]
		text, c := mustOpenSession(t, one, "li")
		valid := one.o.Signer.ttl
		if again, _, err := one.RenewSession(c); err != nil || again != "" {
			t.Errorf("renewed at once: %q %v", again, err)
		}
		time.Sleep(valid/2 + 2*time.Second)
		renewed, r, err := one.RenewSession(c)
		if err != nil || renewed == "" || r.ID != c.ID || !r.Issued.Equal(c.Issued) || time.Until(r.Expires) < valid-time.Second {
			t.Fatalf("%q %+v %v", renewed, r, err)
		}
		time.Sleep(valid / 2)
		if _, err := one.Session(text); !errors.Is(err, ErrExpired) {
			t.Errorf("the first text outlives its time: %v", err)
		}
		if got, err := two.Session(renewed); err != nil || got.ID != r.ID || !got.Expires.Equal(r.Expires) {
			t.Errorf("the second one: %+v %v", got, err)
		}
		if err := two.EndSession(t.Context(), "li", c.ID); err != nil {
			t.Fatal(err)
		}
		if _, err := two.Session(renewed); !errors.Is(err, ErrExpired) {
			t.Errorf("it goes on under the second text: %v", err)
		}
	})
}

// A failed revocation returns an error, but a logout still takes effect on the local node.
func TestSessionRevocationWriteFailure(t *testing.T) {
	t.Parallel()
	one := openNodes(t, 1, "li", "wang")[0]
	for cause, code := range map[error]service.Code{
		persistence.ErrUnsupported: service.Unsupported, persistence.ErrTooMany: service.TooMany, persistence.ErrUnavailable: service.Unavailable,
		persistence.ErrValue: service.BadParam, errors.New("what"): service.Internal,
	} {
		working := one.o.Store
		one.o.Store = storetest.New(working.DB, func(context.Context, persistence.Op) (persistence.Result, error) { return persistence.Result{}, cause })
		text, c := mustOpenSession(t, one, "li")
		if err := one.EndSession(t.Context(), "li", c.ID); service.CodeOf(err) != code {
			t.Errorf("%v: one: %v", cause, err)
		}
		if err := one.EndSessions(t.Context(), "li", ConsoleSession{}); service.CodeOf(err) != code {
			t.Errorf("%v: all: %v", cause, err)
		}
		if _, err := one.Session(text); err != nil {
			t.Errorf("%v: it was refused and ended: %v", cause, err)
		}
		one.CloseSession(t.Context(), text)
		if _, err := one.Session(text); !errors.Is(err, ErrExpired) {
			t.Errorf("%v: the log-out: %v", cause, err)
		}
		one.o.Store = working
	}
}

// A node tracks the last use of each session, within per-user and total limits, and omits ended
// sessions.
func TestSessionsSeen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		one := openNodes(t, 1, "li", "wang")[0]
		_, mine := mustOpenSession(t, one, "li")
		_, theirs := mustOpenSession(t, one, "wang")
		one.SeeSession(mine, "192.0.2.1", "first")
		one.SeeSession(theirs, "192.0.2.2", "browser \xff")
		time.Sleep(time.Minute)
		one.SeeSession(mine, "192.0.2.3", "second")
		li, nobody := "li", "nobody"
		got := one.SessionsSeen(&li)
		if len(got) != 1 || got[0].Address != "192.0.2.3" || got[0].Agent != "second" || !got[0].Last.Equal(time.Now()) || got[0].ConsoleSession != mine {
			t.Errorf("%+v", got)
		}
		if all, none := one.SessionsSeen(nil), one.SessionsSeen(&nobody); len(all) != 2 || len(none) != 0 {
			t.Errorf("of all %+v, of an unknown user %+v", all, none)
		}
		if err := one.EndSession(t.Context(), "li", mine.ID); err != nil {
			t.Fatal(err)
		}
		if got := one.SessionsSeen(nil); len(got) != 1 || got[0].User != "wang" || got[0].Agent != "browser " {
			t.Errorf("behind the end of one: %+v", got)
		}
		for i := range maxTrackedSessionsPerUser + 10 {
			time.Sleep(time.Millisecond)
			one.SeeSession(ConsoleSession{ID: fmt.Sprint("li", i), User: "li", Issued: time.Now(), Expires: time.Now().Add(time.Hour)}, "", "")
		}
		got = one.SessionsSeen(&li)
		for _, x := range got {
			if x.ID == "li0" || x.ID == "li5" {
				t.Errorf("%s was not used for longest and is remembered", x.ID)
			}
		}
		if len(got) != maxTrackedSessionsPerUser || len(one.SessionsSeen(nil)) != maxTrackedSessionsPerUser+1 {
			t.Errorf("%d of one user, %d of all", len(got), len(one.SessionsSeen(nil)))
		}
		time.Sleep(time.Hour)
		if got := one.SessionsSeen(&li); len(got) != 0 {
			t.Errorf("%d are over and listed", len(got))
		}
		for i := range maxTrackedSessions - 1 { // one session is already tracked
			c := ConsoleSession{ID: strconv.Itoa(i), User: strconv.Itoa(i), Issued: time.Now(), Expires: time.Now().Add(time.Hour)}
			one.sessions.recentlyUsed[c.ID] = &SeenSession{ConsoleSession: c, Last: time.Now().Add(time.Duration(i))}
		}
		for i := range 3 {
			one.SeeSession(ConsoleSession{ID: fmt.Sprint("new", i), User: strconv.Itoa(i), Issued: time.Now(), Expires: time.Now().Add(time.Hour)}, "", "")
		}
		if n := len(one.sessions.recentlyUsed); n != maxTrackedSessions {
			t.Errorf("%d sessions are remembered", n)
		}
		if one.sessions.recentlyUsed["5"] == nil || one.sessions.recentlyUsed["new2"] == nil {
			t.Error("a newer one was forgotten")
		}
	})
}
