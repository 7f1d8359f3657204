// Package retention provides the clock by which a node deletes old data.
//
// The clock follows the wall clock, except for forward jumps. After a jump it keeps its own pace,
// until the wall clock is corrected or the node has run for a week. Downtime counts as a jump,
// because it cannot be told from a start with a wrong clock.
package retention

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence/atomicfile"
)

const (
	tolerance    = time.Minute        // a smaller jump is followed immediately
	probation    = 7 * 24 * time.Hour // the running time after which a jump is accepted
	saveInterval = time.Hour
)

// state is the content of the clock's file.
type state struct {
	Time    time.Time     `json:"time"`    // has no monotonic reading
	Lagging time.Duration `json:"lagging"` // the running time since the last jump; 0 if there is no lag

	Lag time.Duration `json:"lag"` // how far Time was behind the wall clock
}

// advance accounts for elapsed running time, at the end of which the wall clock shows wall.
func (s *state) advance(elapsed time.Duration, wall time.Time) {
	s.Time = s.Time.Add(elapsed)
	s.Lagging += elapsed
	lag := wall.Sub(s.Time)
	// The probation starts with the first lag. It starts again if the lag grows by more than a whole probation,
	// so that a large jump is not credited with the running time since an earlier, short downtime.
	if s.Lag == 0 || lag-s.Lag > probation {
		s.Lagging = 0
	}
	s.Lag = lag
	if lag <= tolerance || s.Lagging >= probation {
		*s = state{Time: wall} // follow the wall clock again
	}
}

// Clock is a node's retention clock.
type Clock struct {
	path string
	log  *slog.Logger

	mu       sync.Mutex // guards the following fields
	state    state
	lastRead time.Time // has a monotonic reading
}

// Open continues the clock that is saved at path. Without a valid file, it trusts the wall clock.
func Open(path string, log *slog.Logger) *Clock {
	c := &Clock{path: path, log: log, lastRead: time.Now()}
	if b, err := os.ReadFile(c.path); err != nil || json.Unmarshal(b, &c.state) != nil {
		c.state = state{Time: c.lastRead.Round(0)}
	}
	return c
}

// Now returns the time from which retention periods are counted back.
func (c *Clock) Now() time.Time { return c.read().Time }

func (c *Clock) read() state {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	c.state.advance(now.Sub(c.lastRead), now.Round(0))
	c.lastRead = now
	return c.state
}

// Run saves the clock immediately, periodically, and when ctx is canceled.
func (c *Clock) Run(ctx context.Context) error {
	c.save()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-time.After(saveInterval):
		}
		c.save()
	}
	return nil
}

func (c *Clock) save() {
	b, err := json.Marshal(c.read())
	if err == nil {
		err = atomicfile.Write(c.path, b)
	}
	if err != nil {
		c.log.Warn("failed to save the retention clock", "file", c.path, "error", err)
	}
}
