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
		// A lookup begins a transaction, reads the user, its roles and its permissions, and ends the transaction.
		awaitsResult := func(user string, isAdded bool) bool {
			key := lookupKey{user: user}
			l, _ := q.join(key, "")
			go q.run(t.Context(), key, l, func(context.Context) error {
				time.Sleep(2 * roundTrip)
				l.foundChange.Store(isAdded)
				time.Sleep(3 * roundTrip)
				return nil
			})
			l.await(t.Context())
			defer func() { <-l.done }()
			return l.isDone.Load()
		}
		if awaitsResult("stranger", false) {
			t.Error("the caller waited for a slow lookup that found no change")
		}
		if !awaitsResult("added", true) {
			t.Error("the caller did not wait for the rows of a new user")
		}
		if l, _ := q.join(lookupKey{user: "stranger"}, ""); !l.isSlow {
			t.Error("a repeated rejection waits as long as the first one")
		}
	})
}
