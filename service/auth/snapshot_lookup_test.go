package auth

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowLookupShortensOnlyTheWaitOfItsAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 400 * time.Millisecond
		var q lookupQueue
		// A lookup sets a timeout, begins a transaction, and reads the user, its roles and its permissions.
		findsChange := func(user string, isAdded bool) bool {
			key := lookupKey{user: user}
			l, _ := q.join(key, "")
			go q.run(t.Context(), key, l, func(context.Context) error {
				time.Sleep(5 * roundTrip)
				if isAdded {
					l.noteChange()
				}
				time.Sleep(2 * roundTrip) // the end of the transaction is slow
				return nil
			})
			defer func() { <-l.done }()
			return l.await(t.Context())
		}
		if findsChange("unknown", false) {
			t.Error("the lookup of an unknown name found a change")
		}
		if !findsChange("added", true) {
			t.Error("the caller did not wait for the rows of a new user")
		}
		if l, _ := q.join(lookupKey{user: "unknown"}, ""); !l.isSlow {
			t.Error("a repeated rejection waits as long as the first one")
		}
	})
}
