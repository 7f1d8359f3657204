package retention

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

const year = 365 * 24 * time.Hour

func TestJumps(t *testing.T) {
	wall := time.Unix(1e9, 0)
	s := state{Time: wall}
	for i, step := range []struct{ elapsed, jump, lag time.Duration }{
		{time.Hour, time.Second, 0},
		{time.Hour, year, year},
		{time.Hour, -year, 0},
		{time.Hour, -year, 0},
		{time.Hour, time.Hour, time.Hour},
		{probation - time.Minute, 0, time.Hour},
		{time.Hour, year, year + time.Hour},
		{probation, 0, 0},
	} {
		wall = wall.Add(step.elapsed + step.jump)
		s.advance(step.elapsed, wall)
		if wall.Sub(s.Time) != step.lag {
			t.Fatalf("step %d: lag %v, want %v", i, wall.Sub(s.Time), step.lag)
		}
	}
}

func TestStartWithAClockThatIsAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path, start := t.TempDir()+"/clock", time.Now()
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for range 3 {
			c := Open(path, slog.New(slog.DiscardHandler))
			if err := c.Run(ctx); err != nil || !c.Now().Equal(start) {
				t.Fatalf("time %v, want %v: %v", c.Now(), start, err)
			}
			time.Sleep(year)
		}
	})
}
