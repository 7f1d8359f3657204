package policy

import (
	"context"
	"log/slog"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store/storetest"
)

// TestLockout runs scripts on two nodes, with a limit of three failures and a lockout of ten minutes.
//
//	x     a new wrong password
//	1-9   a wrong password that the digit identifies
//	R     the node restarts
//	|     the nodes cannot exchange digests, or can again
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

		"a repeat counts once":             "11/11x1/1Y",
		"guesses between repeats lock":     "1x1/1xN",
		"two applications":                 "1212/1212Y",
		"repeats outlast a success":        "11Y/1xxY",
		"repeats outlast an unlock":        "1xx1u/1xxY",
		"repeats outlast the count":        "11..1xxY",
		"single guesses count again":       "123u/123N",
		"guesses in a lockout count later": "xxx112233u123N",
		"one node restarts":                "1xR1/R1Y",
		"one restart frees no guess":       "xxRxN",
		"all nodes restart":                "1R/R1R/R1R/R1xY",
		"a full restart frees one guess":   "xxR/RxxN",
		"repeats without storage":          "!111/111!.xY",
		"repeats during a partition":       "|1/1|xY",
		"guesses during a partition":       "|xx/xxN",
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
	var down, parted atomic.Bool
	var running sync.Map // *Store → context.CancelFunc
	open := func() *Store {
		s, err := Open(ctx, records.Store{Log: slog.New(slog.DiscardHandler), Store: storetest.New(db, func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
			if down.Load() {
				return persistence.Result{}, persistence.ErrUnavailable
			}
			return db.Apply(ctx, op)
		})})
		must(err)
		ctx, stop := context.WithCancel(ctx)
		running.Store(s, stop)
		go s.Run(ctx, func(_ context.Context, g Guesses, collect func(Guesses)) {
			for peer := range running.Range {
				if peer != s && !parted.Load() {
					collect(peer.(*Store).Merge(g))
				}
			}
		}, func(string, Source) {})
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
		case '|':
			parted.Store(!parted.Load())
		case 'R':
			stop, _ := running.LoadAndDelete(s)
			stop.(context.CancelFunc)()
			s = open()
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
			login := Login{Digest: Digest{byte(step)}}
			if step == 'x' {
				login.Digest[1] = byte(i)
			}
			if got := s.Attempt("ann", step == 'Y' || step == 'N', login); got != (step == 'Y') {
				t.Errorf("%s: accepted is %v", script[:i+1], got)
			}
		}
		time.Sleep(time.Second)
	}
	down.Store(false)
	time.Sleep(11 * time.Minute)
	synctest.Wait()
	if s.failures.Len()+len(s.pending)+len(other.pending) > 0 {
		t.Error("lapsed failures were not removed")
	}
}

func TestGuessesAreBoundedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, repeated := &Store{guesses: guessTable{}}, Digest{0, 1}
		s.guesses.add("ann", repeated, newClaim())
		s.NoteUnverified("ann", repeated)
		for i := range 2 * maxGuessedAccounts {
			s.guesses.add("ann", Digest{byte(i)}, newClaim())
			s.guesses.add(strconv.Itoa(i), Digest{}, newClaim())
		}
		if len(s.guesses) != maxGuessedAccounts || len(s.guesses["ann"]) != maxGuesses {
			t.Errorf("got %d accounts, and %d guesses for one", len(s.guesses), len(s.guesses["ann"]))
		}
		for range 3 {
			time.Sleep(24 * time.Hour)
			s.NoteUnverified("ann", repeated)
			s.expireGuesses()
		}
		if len(s.guesses) != 1 || !s.guesses.isOnly("ann", repeated) {
			t.Error("after three days, exactly the repeated password must remain")
		}
	})
}
