package sla

import (
	"context"
	"slices"

	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/naming"
)

// A trial is a service without a subscriber or an objective, whose instances all registered over
// HTTP and expired without any heartbeat, as after a first curl command. Its end is not an outage.
// Heartbeats and subscriptions are not replicated, so all nodes must confirm a trial. An instance is attended
// if its client has kept it alive or deregistered it.

// rpcAttended is the peer RPC that selects the services whose instances were attended.
const rpcAttended = "sla.attended"

// Values of record.Attendance. They are stored.
const (
	attended   uint16 = iota // an instance was kept alive or deregistered, or this cannot be ruled out
	unattended               // so far, the service may be a trial; see naming.Service.Unattended
	neglected                // the service is down and would be a trial, but has a subscriber or an objective
)

// updateAttendance updates r.Attendance before the current instances are applied to r. The record
// outlives the registry's knowledge, which a restart or the cleanup of an empty service erases.
func (s *Service) updateAttendance(k naming.Key, r *record, current []*naming.Instance) {
	if (r.Ended || r.Attendance == neglected) && slices.ContainsFunc(current, (*naming.Instance).Serving) {
		r.Attendance = unattended
	}
	if r.Attendance == attended {
		return
	}
	if isUnattended, _ := s.o.Naming.Unattended(k); !isUnattended {
		r.Attendance = attended
	}
}

// looksLikeTrial reports whether a service has ended as a trial, or endTrials is about to decide
// that. r may be nil. The caller must hold s.mu.
func (s *Service) looksLikeTrial(k naming.Key, r *record) bool {
	if r == nil || r.Attendance != unattended {
		return false
	}
	_, expired := s.o.Naming.Unattended(k)
	return expired
}

// selectAttended handles rpcAttended. It filters keys, in place, to the services that this node rules out as
// trials, according to its registry or its record.
func (s *Service) selectAttended(keys []naming.Key) []naming.Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.DeleteFunc(keys, func(k naming.Key) bool {
		r := s.records[k]
		isUnattended, _ := s.o.Naming.Unattended(k)
		return isUnattended && (r == nil || r.Ended || r.Attendance != attended)
	})
}

// trialCandidates returns the services that are down and may be trials.
func (s *Service) trialCandidates() (keys []naming.Key) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for k, r := range s.troubled {
		if r.isDown() && s.looksLikeTrial(k, r) {
			keys = append(keys, k)
		}
	}
	return keys
}

// endTrials stops measuring the services that turn out to be trials. If a node does not respond,
// no service counts as a trial, because that node may have received the heartbeats.
func (s *Service) endTrials(ctx context.Context) {
	keys := s.trialCandidates()
	if len(keys) == 0 {
		return
	}
	responses, nodes := s.attendedQuery.Others(ctx, keys)
	attendedElsewhere := map[naming.Key]bool{}
	for _, k := range peers.Concat(responses) {
		attendedElsewhere[k] = true
	}
	var subscribers map[naming.Key]int
	if len(nodes.Missing()) == 0 {
		subscribers, nodes = s.Subscribers(ctx, keys)
	}
	incomplete := len(nodes.Missing()) > 0

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range keys {
		r := s.troubled[k] // only this goroutine changes the map
		switch {
		case attendedElsewhere[k] || incomplete:
			r.Attendance = attended
		case subscribers[k] > 0 || s.Objective(k).Saved:
			r.Attendance = neglected
		default:
			r.endTrial(&s.clock)
		}
		s.unsaved[k] = r
	}
}

// endTrial retires r and forgets its recent failures, so that the next trial of the service does
// not count as shrunk or flapping.
func (r *record) endTrial(c *clock) {
	r.retire(c)
	r.Trouble = &serviceFailures{Outages: r.Trouble.Outages}
	for i := range r.Instances {
		if past := r.Instances[i].Past; past != nil {
			past.Recent = dropTimes{}
		}
	}
}

// NeverSentHeartbeat reports whether a service is down because none of its instances has ever sent
// a heartbeat.
func (s *Service) NeverSentHeartbeat(k naming.Key) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	r := s.records[k]
	return r != nil && r.Attendance == neglected
}
