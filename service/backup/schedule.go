package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"
)

const (
	lookEvery   = 10 * time.Second
	maxBackoff  = 15 * time.Minute
	unpackedFor = 5 * time.Minute
)

// Schedule is the state of the schedule on this node.
type Schedule struct {
	Node     string `json:"node"`
	Target   string `json:"target"`
	Interval int64  `json:"intervalSeconds"` // 0: off
	Keep     int    `json:"keep"`
	Last     File   `json:"last,omitzero"`
	Error    string `json:"error,omitempty"` // of the last attempt
	Failures int    `json:"failures"`        // since the start
}

// Schedule returns the state of the schedule.
func (s *Service) Schedule() Schedule {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := s.schedule
	out.Node, out.Target, out.Interval, out.Keep = s.o.Node, s.o.Store.String(), int64(s.o.Interval/time.Second), s.o.Keep
	return out
}

// Run makes the scheduled backups. Whether one is due follows from the store, so restarts and
// elections neither skip nor repeat one.
func (s *Service) Run(ctx context.Context) error {
	every := min(cmp.Or(s.o.Interval, lookEvery), lookEvery)
	tick := time.NewTicker(every)
	defer tick.Stop()
	var next time.Time
	for backoff := every; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		s.evictIdle(unpackedFor)
		switch {
		case s.o.Interval == 0:
		case !s.o.Schedules():
			next = time.Time{}
			s.record(ctx, File{}, nil) // the node that has taken over reports failures
		case !time.Now().Before(next):
			last, err := s.catchUp(ctx)
			if s.record(ctx, last, err); err != nil {
				next, backoff = time.Now().Add(backoff), min(2*backoff, maxBackoff, s.o.Interval)
			} else {
				next, backoff = last.Created.Truncate(s.o.Interval).Add(s.o.Interval), every
			}
		}
	}
}

func (s *Service) record(ctx context.Context, last File, err error) {
	if err != nil && ctx.Err() == nil {
		s.o.Log.Error("the scheduled backup failed", "target", s.o.Store.String(), "err", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.schedule.Last, s.schedule.Error = cmp.Or(last, s.schedule.Last), ""
	if err != nil {
		s.schedule.Error = err.Error()
		s.schedule.Failures++
	}
}

// catchUp makes a backup unless this interval has one, and only then removes old ones.
func (s *Service) catchUp(ctx context.Context) (last File, _ error) {
	all, err := s.List(ctx)
	if err != nil {
		return last, err
	}
	began := time.Now().Truncate(s.o.Interval)
	// One from a clock that was ahead must neither stop the schedule nor displace newer ones.
	all = slices.DeleteFunc(all, func(f File) bool { return !f.Scheduled || f.Created.Sub(began) >= s.o.Interval })
	if len(all) > 0 {
		last = all[0]
	}
	if last.Created.Before(began) {
		f, err := s.create(ctx, scheduledName)
		if err != nil {
			return last, err
		}
		last, all = f, slices.Insert(all, 0, f)
	}
	for _, f := range all[min(s.o.Keep, len(all)):] {
		if err := s.o.Store.Delete(ctx, f.Name); err != nil {
			return last, fmt.Errorf("delete an old backup: %w", err)
		}
	}
	return last, nil
}
