package push_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/naming/push"
)

func TestFailuresAreRecentForFiveMinutes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var s push.Stats
		s.Failed()
		time.Sleep(3 * time.Minute)
		s.Failed()
		for _, want := range []int64{2, 1, 0} {
			if got := s.FailedLately(); got != want || s.Ever().Failed != 2 {
				t.Errorf("%d recent failures of %d, want %d of 2", got, s.Ever().Failed, want)
			}
			time.Sleep(3 * time.Minute)
		}
	})
}
