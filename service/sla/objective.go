package sla

import (
	"context"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	maxObjectives = 20_000
	maxKey        = 1024
)

// Objective is what a service should reach.
type Objective struct {
	Target   float64 `json:"target"`   // availability, in percent
	Days     int     `json:"days"`     // the rolling window, which ends with today
	MinShare float64 `json:"minShare"` // percent of its usual instances below which it is Shrunk
	Saved    bool    `json:"saved"`    // false: the default
}

func orDefault(o *Objective) Objective {
	if o == nil {
		return Objective{Target: 99.9, Days: 30, MinShare: 50}
	}
	return *o
}

func documentKey(k naming.Key) string { return k.Namespace + "\n" + k.Group + "\n" + k.Service }

// Objective returns the objective of a service.
func (s *Service) Objective(k naming.Key) Objective {
	return orDefault(s.objectives.Get(documentKey(k)))
}

// SetObjective changes the objective of a service, which need not exist. edit may run again.
func (s *Service) SetObjective(ctx context.Context, k naming.Key, edit func(*Objective) error) error {
	key := documentKey(k)
	if len(key) > maxKey || strings.Count(key, "\n") != 2 {
		return service.Errorf(service.BadParam, "the name of the service must be one line of at most %d bytes", maxKey)
	}
	return s.objectives.Update(ctx, key, func(old *Objective) (*Objective, error) {
		o := orDefault(old)
		if err := edit(&o); err != nil {
			return nil, err
		}
		o.Saved = true
		return &o, o.check()
	})
}

// ResetObjective gives a service the default objective again.
func (s *Service) ResetObjective(ctx context.Context, k naming.Key) error {
	return s.objectives.Remove(ctx, documentKey(k))
}

func (o *Objective) check() error {
	within := func(x, least, most float64) bool { return x >= least && x <= most } // false for NaN
	switch {
	case !within(o.Target, 50, 99.999):
		return service.Errorf(service.BadParam, "target must be a percentage from 50 to 99.999")
	case o.Days < 1 || o.Days > MaxDays:
		return service.Errorf(service.BadParam, "days must be from 1 to %d", MaxDays)
	case !within(o.MinShare, 0, 100):
		return service.Errorf(service.BadParam, "minShare must be a percentage from 0 to 100")
	}
	return nil
}
