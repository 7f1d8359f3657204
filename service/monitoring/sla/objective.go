package sla

import (
	"context"
	"slices"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/internal/tables"
	"github.com/pharos-registry/pharos/service/naming"
)

// Objective is the service level objective of a service.
type Objective struct {
	Target   float64 `json:"target"`             // availability in percent
	Days     int     `json:"days"`               // length of the rolling window, including today
	MinShare float64 `json:"minShare"`           // the service is Shrunk below this percentage of its usual instances
	Saved    bool    `json:"saved"`              // false for the default objective
	Revision int64   `json:"revision,omitempty"` // revision of the stored record

	// AtMinShare also marks the service as Shrunk at exactly MinShare. It is false in objectives
	// saved by earlier releases.
	AtMinShare bool `json:"atMinShare,omitempty"`
}

func orDefault(o *Objective) Objective {
	if o == nil {
		return Objective{Target: 99.9, Days: 30, MinShare: 50, AtMinShare: true}
	}
	return *o
}

// isShrunk reports whether too few of the usual instances are serving. A deployment that runs two
// versions side by side also ends with exactly half of its peak count, so a share of exactly
// MinShare counts only if an instance was lost.
func (r *record) isShrunk(o Objective, now Seconds) bool {
	have, threshold := float64(r.Serving)*100, o.MinShare*float64(r.usualCount(now))
	return have < threshold || (have == threshold && o.AtMinShare && r.hasLostInstance(now))
}

// hasLostInstance reports whether an enabled instance with a positive weight is unhealthy, or an
// instance left recently without being replaced. A departed instance counts as replaced if all
// remaining instances registered recently, and at least minAgeGap seconds later than it did.
func (r *record) hasLostInstance(now Seconds) bool {
	const minAgeGap, recentWindow = 60, 2 * peakWindow
	oldest := now // when the oldest remaining instance registered
	for i := range r.Instances {
		if in := &r.Instances[i]; in.leftAt() == 0 {
			oldest = min(oldest, in.First)
		}
	}
	return r.Serving < r.Wanted || slices.ContainsFunc(r.Instances, func(in instance) bool {
		leftRecently := in.leftAt() != 0 && in.leftAt()+peakWindow > now
		replaced := oldest+recentWindow >= now && oldest >= in.First+minAgeGap
		return leftRecently && !replaced
	})
}

func openObjectives(ctx context.Context, store records.Store) (tables.Table[Objective], error) {
	return records.Open(ctx, store, records.Kind{
		Name: "objective", Plural: "objectives", Of: records.OfService, Limit: 20_000, Total: 200_000, History: 20, Portable: true, EndsWithService: true,
	}, records.Hooks[Objective]{Check: (*Objective).check})
}

// Objective returns a service's objective, or the default if none is saved.
func (s *Service) Objective(k naming.Key) Objective {
	r := s.objectives.Read(k.Record())
	o := orDefault(r.Value)
	o.Saved, o.Revision = r.Value != nil, r.Revision
	return o
}

// SetObjective applies edit to the objective of a service. The service need not exist. The edit
// function may be called more than once. It can set Revision to the revision that the caller read;
// a mismatch is rejected as a conflict.
func (s *Service) SetObjective(ctx context.Context, k naming.Key, edit func(*Objective) error) error {
	_, err := s.objectives.Change(ctx, records.Ref{Key: k.Record()}, func(old records.Record[Objective]) (*Objective, error) {
		o := orDefault(old.Value)
		o.Revision = old.Revision
		if err := edit(&o); err != nil {
			return nil, err
		}
		if o.Revision != old.Revision {
			return nil, service.Errorf(service.Conflict, "the objective was changed by another request; reload it and try again").Because("changed")
		}
		o.Saved, o.Revision = true, 0
		return &o, nil
	})
	return err
}

// ResetObjective restores a service's default objective.
func (s *Service) ResetObjective(ctx context.Context, k naming.Key) error {
	return s.objectives.Delete(ctx, records.Ref{Key: k.Record()})
}

func (o *Objective) check() error {
	within := func(x, low, high float64) bool { return x >= low && x <= high } // false for NaN
	switch {
	case !within(o.Target, 50, 99.999):
		return service.Errorf(service.BadParam, "target must be a percentage from 50 to 99.999").
			Because("out_of_range", "min", 50, "max", 99.999).At("target")
	case o.Days < 1 || o.Days > MaxDays:
		return service.Errorf(service.BadParam, "days must be between 1 and %d", MaxDays).Because("out_of_range", "min", 1, "max", MaxDays).At("days")
	case !within(o.MinShare, 0, 100):
		return service.Errorf(service.BadParam, "minShare must be a percentage from 0 to 100").Because("out_of_range", "min", 0, "max", 100).At("minShare")
	}
	return nil
}
