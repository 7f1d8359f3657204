package auth

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
)

// busyChecker returns a checker whose slots for expensive hashes are all taken. It has verified the given password.
func busyChecker(t *testing.T, cached string) (p *passwordChecker, cachedHash string) {
	t.Helper()
	p, err := newPasswordChecker()
	requireNoError(t, err)
	t.Cleanup(func() {
		p.verified.StopAllGoroutines()
		p.rejected.StopAllGoroutines()
	})
	cachedHash, err = hashPassword(cached)
	requireNoError(t, err)
	_, err = p.check(t.Context(), "cached", cachedHash, cached)
	requireNoError(t, err)
	fillSlots(p.slots)
	return p, cachedHash
}

func fillSlots(slots chan struct{}) {
	for range cap(slots) {
		slots <- struct{}{}
	}
}

// startCheck starts a check, and returns a function that describes its state.
func startCheck(ctx context.Context, p *passwordChecker, user, hash, password string) (state func() string) {
	result := make(chan string, 1)
	go func() {
		switch matches, err := p.check(ctx, user, hash, password); {
		case err != nil:
			result <- "canceled"
		case matches:
			result <- "accepted"
		default:
			result <- "rejected"
		}
	}()
	synctest.Wait()
	return func() string {
		synctest.Wait()
		if len(result) == 0 {
			return "waiting"
		}
		return <-result
	}
}

func TestWhichPasswordChecksWaitForExpensiveHashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, cachedHash := busyChecker(t, "secret")
		generated, generatedHash, err := generatePassword()
		requireNoError(t, err)
		chosenHash, err := hashPassword("chosen") // has the lowest cost in a test
		requireNoError(t, err)
		for name, c := range map[string]struct{ hash, password, want string }{
			"cached":             {cachedHash, "secret", "accepted"},
			"generated":          {generatedHash, generated, "accepted"},
			"chosen":             {chosenHash, "chosen", "waiting"},
			"wrong":              {cachedHash, "wrong", "waiting"},
			"wrong, generated":   {generatedHash, NewApplicationPassword(), "waiting"},
			"unknown, generated": {"", generated, "waiting"},
		} {
			if got := startCheck(t.Context(), p, name, c.hash, c.password)(); got != c.want {
				t.Errorf("%s: %s, want %s", name, got, c.want)
			}
		}
	})
}

func TestUnknownUserWaitsForACheapSlotLikeAnApplication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := busyChecker(t, "secret")
		<-p.slots
		fillSlots(p.cheapSlots)
		if got := startCheck(t.Context(), p, "unknown", "", NewApplicationPassword())(); got != "waiting" {
			t.Errorf("got %s", got)
		}
	})
}

func TestConcurrentLoginsShareOneComparison(t *testing.T) {
	for password, want := range map[string]string{"right": "accepted", "wrong": "rejected"} {
		synctest.Test(t, func(t *testing.T) {
			p, _ := busyChecker(t, "secret")
			hash, err := hashPassword("right")
			requireNoError(t, err)
			impatient, cancel := context.WithCancel(t.Context())
			first := startCheck(impatient, p, "ann", hash, password)
			second := startCheck(t.Context(), p, "ann", hash, password)
			cancel()
			synctest.Wait()
			go func() { p.slots <- struct{}{} }() // takes the slot after the second login, and keeps it
			synctest.Wait()
			third := startCheck(t.Context(), p, "ann", hash, password)
			otherUser := startCheck(t.Context(), p, "bob", "", password)
			<-p.slots
			if got := []string{first(), second(), third(), otherUser()}; !slices.Equal(got, []string{"canceled", want, want, "waiting"}) {
				t.Errorf("%s password: %v", password, got)
			}
		})
	}
}
