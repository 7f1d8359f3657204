package persistence_test

import (
	"errors"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
)

// Duplicate and delayed ops must not change the hold count, or two owners could hold one lock.
func TestLockRetriesAndLimits(t *testing.T) {
	t.Parallel()
	db, _ := openLog(t)
	claim := func(name, owner string, serial int64, minute int) persistence.LockClaim {
		return persistence.LockClaim{Kind: "k", Name: name, Owner: owner, Origin: owner, Serial: serial, Now: now.Add(time.Duration(minute) * time.Minute)}
	}
	acquire := func(c persistence.LockClaim) persistence.Op {
		return persistence.AcquireLock{LockClaim: c, Expires: c.Now.Add(2 * time.Minute), Reentrant: true, Rows: 1}
	}
	release := func(c persistence.LockClaim) persistence.Op { return persistence.ReleaseLock{LockClaim: c} }
	for _, step := range []struct {
		name  string
		op    persistence.Op
		holds int64
		err   error
	}{
		{"acquire", acquire(claim("a", "ann", 1, 0)), 1, nil},
		{"duplicate acquire", acquire(claim("a", "ann", 1, 0)), 1, nil},
		{"reenter", acquire(claim("a", "ann", 3, 0)), 2, nil},
		{"delayed acquire", acquire(claim("a", "ann", 2, 0)), 0, persistence.ErrConflict},
		{"delayed release", release(claim("a", "ann", 2, 0)), 0, persistence.ErrConflict},
		{"release", release(claim("a", "ann", 4, 0)), 1, nil},
		{"duplicate release", release(claim("a", "ann", 4, 0)), 1, nil},
		{"renew with an earlier expiry", persistence.RenewLock{LockClaim: claim("a", "ann", 5, 0), Expires: now}, 1, nil},
		{"release by another owner", release(claim("a", "bob", 1, 1)), 0, persistence.ErrConflict},
		{"acquire at the limit", acquire(claim("b", "bob", 2, 1)), 0, persistence.ErrTooMany},
		{"renew after expiry", persistence.RenewLock{LockClaim: claim("a", "ann", 6, 2), Expires: now.Add(time.Hour)}, 0, persistence.ErrNotFound},
		{"acquire evicts an expired lock", acquire(claim("b", "bob", 3, 2)), 1, nil},
	} {
		if res, err := db.Apply(t.Context(), step.op); !errors.Is(err, step.err) || res.N != step.holds {
			t.Fatalf("%s: %d holds and error %v, want %d and %v", step.name, res.N, err, step.holds, step.err)
		}
	}
}
