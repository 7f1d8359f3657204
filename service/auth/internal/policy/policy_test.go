package policy

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/doctable"
)

// TestLockout runs scripts on two nodes, with a limit of three failures and a lockout of ten minutes.
//
//	x     a wrong password
//	Y, N  the correct password, which must be accepted or rejected
//	/     continue on the other node
//	.     six minutes pass
//	!     storage fails, or works again
//	u, a, p, r, d  unlock, mark as an application or a person, reset offline, delete
func TestLockout(t *testing.T) {
	for name, script := range map[string]string{
		"nodes count together":      "x/x/xN/N",
		"success resets the count":  "xx/Y/xxY",
		"failures lapse":            "xx..xxY",
		"attempts do not extend":    "xxx.xN.Y/Y",
		"unlock":                    "xxx/u/xxY",
		"application":               "xxxaYxxxYpY",
		"recovery lasts an hour":    "xxxrYxxxY..........xxxN",
		"deletion clears all state": "adxxxNdY",
		"locks without storage":     "x!xxN/!.N",
		"ends without storage":      "!xxxN..xY",
		"resets without storage":    "xx!Yx!./xY",
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { runScript(t, script) }) })
	}
}

func runScript(t *testing.T, script string) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	db, err := persistence.Open(filepath.Join(t.TempDir(), "policy.db"))
	must(err)
	t.Cleanup(func() { _ = db.Close() })
	var down atomic.Bool
	open := func() *Store {
		s, err := Open(ctx, doctable.Store{DB: db, Log: slog.New(slog.DiscardHandler), Write: func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
			if down.Load() {
				return persistence.Result{}, persistence.ErrUnavailable
			}
			return db.Apply(ctx, op)
		}})
		must(err)
		go s.Run(ctx, func(string) {})
		return s
	}
	s, other := open(), open()
	must(s.SetRules(ctx, Rules{}, Rules{MaxFailures: 3, LockoutSeconds: 600}))
	for i, step := range script {
		switch step {
		case '/':
			s, other = other, s
		case '.':
			time.Sleep(6 * time.Minute)
		case '!':
			down.Store(!down.Load())
		case 'u':
			must(s.Unlock(ctx, "ann"))
		case 'a':
			must(s.Mark(ctx, "ann", Application))
		case 'p':
			must(s.Mark(ctx, "ann", Person))
		case 'r':
			must(s.Recover(ctx, "ann"))
		case 'd':
			must(s.Forget(ctx, "ann"))
		default:
			if got := s.Attempt("ann", step != 'x'); got != (step == 'Y') {
				t.Errorf("%s: accepted is %v", script[:i+1], got)
			}
		}
		time.Sleep(time.Second)
	}
	down.Store(false)
	time.Sleep(11 * time.Minute)
	if synctest.Wait(); s.failures.Len()+len(s.pending)+len(other.pending) > 0 {
		t.Error("lapsed failures were not removed")
	}
}
