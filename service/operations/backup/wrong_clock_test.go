package backup

import (
	"testing"
	"time"
)

func TestScheduleWaitsAtMostOneInterval(t *testing.T) {
	s := &Service{o: Options{Interval: time.Hour}}
	for wait, want := range map[time.Duration]bool{0: true, time.Hour: false, 8 * time.Hour: true} {
		if got := s.isDue(time.Now().Add(wait)); got != want {
			t.Errorf("attempt in %v: due %v, want %v", wait, got, want)
		}
	}
}
