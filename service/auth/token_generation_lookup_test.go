package auth

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/persistence"
)

func TestLoginsShareCutoffLookups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const users = 100
		var q cutoffQueue
		begun, respond := make(chan []string, users), make(chan struct{})
		caller, cancel := context.WithCancel(t.Context())
		cancel()
		for i := range users {
			if b, isNew := q.join(strconv.Itoa(i), false); isNew {
				go q.run(caller, b, func(_ context.Context, keys persistence.AccountKeys) {
					begun <- slices.Clone(keys.Tokens)
					<-respond
				})
			}
			synctest.Wait()
		}
		close(respond)
		synctest.Wait()
		close(begun)
		lookups, names := 0, 0
		for tokens := range begun {
			lookups, names = lookups+1, names+len(tokens)-1 // without the empty name
		}
		if lookups != maxRunningCutoffLookups+1 || names != users {
			t.Errorf("%d lookups read %d users, want %d and %d", lookups, names, maxRunningCutoffLookups+1, users)
		}
	})
}
