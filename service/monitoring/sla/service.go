// Package sla measures the availability of services and instances against service level objectives.
//
// Every node has all instances, so each node maintains its own records, and only the objectives are
// replicated. A report merges the records of all nodes.
package sla

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/stall"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/notes"
	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/internal/tables"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	// reconnectGracePeriod is how long clients have to register again after this node was down,
	// paused or partitioned.
	reconnectGracePeriod = minute
	// maxPause is the longest normal gap between samples. A longer gap means that the process was
	// suspended and missed heartbeats.
	maxPause Seconds = 15
	// abandonTimeout is how long a service with no instances and no saved objective stays down
	// before it counts as no longer in use.
	abandonTimeout         = day
	sweepInterval  Seconds = 5
	maxServices            = 100_000
	// replicationGrace is how long the deletion of a service waits for the deregistrations that
	// preceded it. The deletion arrives through Raft and can overtake them.
	replicationGrace = 10 * time.Second
	// maxDeparted limits the departed instances that a node retains across all services.
	maxDeparted = 100_000
)

// Options configures a Service.
type Options struct {
	Naming   *naming.Service
	Timings  *Timings
	Store    records.Store
	Peers    *peers.Nodes
	Exempt   func(naming.Key) bool // reports whether a service is not expected to run
	Majority func() bool           // reports whether this node reaches a quorum
	File     string                // persists the records across restarts
	Log      *slog.Logger

	Retention wallclock.Retention // the clock for deleting old data; nil means the wall clock
	// Superseded reports whether another service has replaced a service. It may do I/O, and may be nil.
	Superseded func(context.Context, naming.Key) bool
}

// Service maintains one node's availability records. Client requests never acquire its lock, which
// must be acquired before the registry's locks.
type Service struct {
	o                Options
	objectives       tables.Table[Objective]
	pendingDeletions sync.Map // services deleted by an operator, with the deadline for their instances to leave
	recordsQuery     *peers.Query[recordsRequest, []snapshot]
	attendedQuery    *peers.Query[[]naming.Key, []naming.Key]

	// Only the Run goroutine uses the following fields.
	lastSweep, lastSave Seconds
	inMinority          bool
	needsResync         bool // the records were loaded from the file and may include vanished services
	departedTotal       int  // total departed instances in all records

	mu             sync.RWMutex // guards the following fields
	clock          clock
	graceEnd       Seconds // no samples are taken before this time
	records        map[naming.Key]*record
	unsaved        map[naming.Key]*record
	troubled       map[naming.Key]*record // services that are down, below their usual count or flapping
	superseded     map[naming.Key]bool    // the troubled services that another service has replaced
	atServiceLimit bool                   // a service was not recorded because of maxServices
}

// New loads the objectives. It registers a peer RPC handler, so call it before the node starts
// serving.
func New(ctx context.Context, o Options) (s *Service, err error) {
	now := toUint32(time.Now().Unix())
	s = &Service{
		o: o, clock: clock{Now: now}, lastSave: now,
		records: map[naming.Key]*record{}, troubled: map[naming.Key]*record{}, unsaved: map[naming.Key]*record{},
	}
	s.recordsQuery = peers.NewQuery(o.Peers, rpcRecords, s.localSnapshots)
	s.attendedQuery = peers.NewQuery(o.Peers, rpcAttended, s.selectAttended)
	o.Store.DB.Observe(func(op persistence.Op, _ persistence.Result) {
		if x, ok := op.(persistence.RemoveService); ok && x.ByHand {
			s.recordDeletion(naming.Key{Namespace: x.Namespace, Group: x.Group, Service: x.Name})
		}
	})
	s.objectives, err = openObjectives(ctx, o.Store)
	return s, err
}

// Reload reloads the objectives from storage.
func (s *Service) Reload(ctx context.Context) error { return s.objectives.Reload(ctx) }

// Run loads the records and then samples the changed services once a second, until ctx is canceled.
// It saves the records every minute and on exit.
func (s *Service) Run(ctx context.Context) error {
	s.load()
	file := notes.New(s.o.File)
	var saves stall.Queue // alarms need new samples even if the disk is stalled
	defer func() {
		saves.Go(func() {
			s.save(file)
			_ = file.Close()
		})
		_ = saves.Flush() // at worst, the last minute counts as unobserved
	}()
	feed := naming.OpenFeed(s.o.Naming.Registry)
	defer feed.Close()
	for {
		select {
		case <-ctx.Done():
		case <-sleep.Tick(time.Second):
		}
		if ctx.Err() != nil { // connections closed by shutdown are not an outage
			return nil
		}
		s.sample(feed)
		s.retireSuperseded(ctx)
		s.endTrials(ctx)
		if s.clock.Now-s.lastSave >= saveInterval {
			s.lastSave = s.clock.Now
			saves.Do(time.Second, func() { s.save(file) })
		}
	}
}

// advanceClock moves the clock to now, and reports whether the registry is reliable enough to
// sample.
func (s *Service) advanceClock(now Seconds) bool {
	minority := !s.o.Majority()
	// The node was suspended, has just rejoined the quorum, or is not ready.
	wasUnavailable := now-s.clock.Now > maxPause || (s.inMinority && !minority) || !s.o.Naming.Ready()
	s.inMinority = minority
	if wasUnavailable && len(s.records) > 0 {
		s.graceEnd = now + reconnectGracePeriod
	}
	// A partitioned node loses the other nodes' clients. It keeps sampling for the alarms, because
	// it may be the last node alive, but records the time as unobserved.
	if now < s.graceEnd || minority {
		s.clock.skipTo(now)
	}
	s.clock.Now = now
	return now >= s.graceEnd
}

func (s *Service) sample(feed *naming.Feed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	wall := toUint32(time.Now().Unix())
	if wall+maxPause < s.clock.Now {
		s.rewind(wall)
	}
	before := s.clock.Now
	timings := s.o.Timings.drain()
	now := max(wall, before) // waits out a small step backward
	if !s.advanceClock(now) {
		return
	}
	var scratch []instance
	feed.Drain(func(k naming.Key, current []*naming.Instance) { scratch = s.update(k, current, scratch) })
	if s.needsResync {
		s.needsResync = false
		for k, r := range s.records {
			if r.Booked < now { // the feed did not update it, so treat the service as having no instances
				scratch = s.update(k, nil, scratch)
			}
		}
	}
	s.endDeleted()
	for k, t := range timings {
		if r := s.records[k]; r != nil {
			r.accrue(&s.clock).add(*t)
			s.unsaved[k] = r
		}
	}
	if now-s.lastSweep >= sweepInterval {
		s.sweepTroubled()
	}
	if s.departedTotal > maxDeparted {
		s.pruneDeparted(maxDeparted * 3 / 4)
	}
	if now/hour != before/hour {
		s.trim()
	}
}

// update applies a service's current instances to its record, which it creates once an instance
// serves. It returns the scratch buffer for reuse. The caller must hold s.mu.
func (s *Service) update(k naming.Key, current []*naming.Instance, scratch []instance) []instance {
	r := s.records[k]
	switch {
	case r != nil: // the service already has a record
	case !slices.ContainsFunc(current, (*naming.Instance).Serving):
		return scratch
	case len(s.records) >= maxServices:
		s.atServiceLimit = true
		return scratch
	default:
		r = &record{Booked: s.clock.Now, Attendance: unattended}
		s.records[k] = r
	}
	s.updateAttendance(k, r, current)
	wasDown, departedBefore := r.isDown(), r.departedCount()
	scratch = r.update(&s.clock, current, scratch)
	s.departedTotal += r.departedCount() - departedBefore
	if r.isDown() && !wasDown && s.o.Exempt(k) {
		r.retire(&s.clock)
	}
	s.unsaved[k] = r
	if r.isTroubled(s.clock.Now) {
		s.troubled[k] = r
	}
	return scratch
}

func (r *record) isFlapping(now Seconds) bool { return r.Trouble != nil && r.Trouble.FlapUntil > now }

func (r *record) isTroubled(now Seconds) bool {
	return !r.Ended && (r.isDown() || r.isFlapping(now) || r.Serving < r.usualCount(now))
}

func (r *record) stopMeasuring(c *clock) {
	r.accrue(c)
	r.endOutage(c)
	r.Ended = true
}

// recordDeletion queues a deleted service for the next sample.
func (s *Service) recordDeletion(k naming.Key) {
	var until time.Time // without instances, there are no deregistrations to wait for
	if len(s.o.Naming.View(k).Instances) > 0 {
		until = time.Now().Add(replicationGrace)
	}
	s.pendingDeletions.Store(k, until)
}

// endDeleted stops measuring the services that an operator has deleted, once they are down. It
// discards a deletion whose service is still not down at the deadline.
func (s *Service) endDeleted() {
	for key, until := range s.pendingDeletions.Range {
		k := key.(naming.Key)
		if r := s.records[k]; r != nil && r.isDown() {
			r.stopMeasuring(&s.clock)
			s.unsaved[k] = r
			s.lastSave = 0 // save now, or a crash would restore the outage
		} else if time.Now().Before(until.(time.Time)) {
			continue
		}
		s.pendingDeletions.Delete(key)
	}
}

// sweepTroubled stops measuring services that are no longer in use, and removes recovered services
// from s.troubled.
func (s *Service) sweepTroubled() {
	now := s.clock.Now
	s.lastSweep = now
	for k, r := range s.troubled {
		// A service that is down is out of use if it is exempt, or if it has been down for abandonTimeout
		// and has neither instances nor a saved objective.
		if r.isDown() && (s.o.Exempt(k) || (r.Present == 0 && now-r.Trouble.DownSince >= abandonTimeout && !s.Objective(k).Saved)) {
			r.stopMeasuring(&s.clock)
			s.unsaved[k] = r
		}
		if !r.isTroubled(now) {
			delete(s.troubled, k)
		}
	}
}

// pruneDeparted retains at most limit departed instances across all services, preferring those that
// left most recently.
func (s *Service) pruneDeparted(limit int) {
	times := make([]Seconds, 0, s.departedTotal)
	for _, r := range s.records {
		times = r.appendDepartureTimes(times)
	}
	s.departedTotal = len(times)
	if len(times) <= limit {
		return
	}
	slices.Sort(times)
	latest := times[len(times)-limit-1]
	for _, r := range s.records {
		s.departedTotal -= r.removeDeparted(latest, r.departedCount())
	}
}

// trim removes expired data, and the ended records that have no data left. At the service limit it
// removes all ended records.
func (s *Service) trim() {
	s.departedTotal = 0
	retention := s.clock
	if s.o.Retention != nil {
		retention.Now = toUint32(s.o.Retention.Now().Unix())
	}
	for k, r := range s.records {
		r.trim(&s.clock, retention.firstDay(MaxDays))
		if r.Ended && (len(r.Days) == 0 || s.atServiceLimit) {
			delete(s.records, k)
		} else {
			s.departedTotal += r.departedCount()
		}
	}
	s.atServiceLimit = s.atServiceLimit && len(s.records) >= maxServices
}

// Settling reports whether this node is in the grace period in which clients register again after
// it was down, paused or partitioned.
func (s *Service) Settling() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.clock.Now < s.graceEnd
}

// Measures reports whether a service is still being measured. Measurement continues after the
// registry removes an empty service.
func (s *Service) Measures(k naming.Key) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	_, deleted := s.pendingDeletions.Load(k)
	r := s.records[k]
	return r != nil && !r.Ended && !deleted
}

// EndNamespace stops measuring the services of a namespace that is being deleted, on all nodes.
func (s *Service) EndNamespace(ctx context.Context, namespace string) error {
	for _, k := range s.measuredIn(namespace) {
		key := persistence.ServiceKey{Namespace: namespace, Group: k.Group, Name: k.Service}
		if _, err := s.o.Store.Write(ctx, persistence.RemoveService{ServiceKey: key, ByHand: true}); err != nil {
			return err
		}
	}
	return nil
}

// measuredIn returns the services of a namespace that are still being measured.
func (s *Service) measuredIn(namespace string) (all []naming.Key) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for k, r := range s.records {
		if k.Namespace == namespace && !r.Ended {
			all = append(all, k)
		}
	}
	return all
}
