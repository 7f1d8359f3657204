package dbhost

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"
)

// A writable host need not have the current data: a former MySQL primary starts writable. Each
// failover therefore stores a higher generation on the chosen host. Its replicas receive that
// generation, and a host that was left behind does not.

// outdatedGrace is how long an outage lasts before a host with a lower generation is used. It covers
// a reboot of the primary, and exceeds the delay of the alarm for an outage.
const outdatedGrace = 5 * time.Minute

var errOutdated = fmt.Errorf("%w: %w", ErrUnavailable, PublicError("the writable database server lacks the changes since the last failover, "+
	"and will be used after 5 minutes; to keep those changes, make it read-only and bring back the last primary"))

// Generation describes a failover. The zero value means that there has been none.
type Generation struct {
	Number uint64 `json:"number"`
	Host   string `json:"host"`             // the name of the chosen host
	Forced bool   `json:"forced,omitempty"` // that host was outdated
}

// ReadFunc returns the generation that a host stores.
type ReadFunc func(context.Context, *Host) (Generation, error)

// candidate is a writable host.
type candidate struct {
	*Host

	stored Generation
	unread bool   // stored is unknown; only for the last primary
	number uint64 // the generation that the host counts as having; set by rank
}

// generations decides which writable host has the current data. Only probes use it.
type generations struct {
	read         ReadFunc   // nil if generations are not tracked
	last         Generation // the last primary, and its highest number
	owed         Generation // the generation that must still be written to the primary; zero if there is none
	waitingSince time.Time  // since when only outdated hosts have been usable
}

// TrackGenerations makes the group prefer the host with the highest generation. last is the result
// of RecordGeneration in an earlier process, or zero. Call it before Start.
func (g *Group) TrackGenerations(read ReadFunc, last Generation) {
	g.generations.read = read
	if slices.ContainsFunc(g.hosts, func(h *Host) bool { return h.Name == last.Host }) {
		g.generations.last = last
	}
}

// RecordGeneration calls write if the primary has yet to store a new generation, and returns the
// primary's generation. Call it after each successful Start or Probe.
func (g *Group) RecordGeneration(write func(Generation) error) (Generation, error) {
	s := &g.generations
	if s.owed.Number != 0 {
		if err := write(s.owed); err != nil {
			return s.last, err
		}
		s.last.Number = s.owed.Number
		s.owed = Generation{}
	}
	return s.last, nil
}

// rank sorts the candidates from best to worst, and returns the number below which a host is
// outdated. primary is nil during an outage.
func (s *generations) rank(all []candidate, primary *Host) (required uint64) {
	newest := s.last
	for _, c := range all {
		if c.stored.Number > newest.Number {
			newest = c.stored
		}
	}
	for i := range all {
		c := &all[i]
		c.number = c.stored.Number
		if c.Name == s.last.Host { // a dump may have replaced the last primary's stored generation with an older one
			c.number = max(c.number, s.last.Number)
		}
		if c.Host == primary && c.number < newest.Number && newest.Forced {
			// Another node has given up on this healthy primary, and has forced a failover to an outdated host.
			// Stay with the primary by treating it as the host of the newest generation.
			c.number = newest.Number
			newest.Host = c.Name
		}
	}
	// preference breaks ties: 0 for the host of the newest generation, 1 for the last primary, and 2 for any other.
	preference := func(c candidate) int { return slices.Index([]string{newest.Host, s.last.Host, c.Name}, c.Name) }
	slices.SortStableFunc(all, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(b.number, a.number), cmp.Compare(preference(a), preference(b)))
	})
	return newest.Number
}

// adopt notes that c is the primary, and decides whether a new generation must be written to it. required is the
// result of rank. first is the host that is the primary before any failover.
func (s *generations) adopt(c candidate, required uint64, first *Host) {
	isNew := c.Name != s.last.Host
	hasPendingWrite := s.owed.Number != 0
	// The failover to c is unrecorded if the generation that c stores names another host as the primary.
	isUnrecorded := (isNew || hasPendingWrite) && cmp.Or(c.stored.Host, first.Name) != c.Name
	switch {
	case c.unread: // the stored generation is unknown, so leave s.owed as it is
	case c.stored.Number < required, isUnrecorded:
		// The failover is forced if c is outdated, or if the pending generation for the same host was forced.
		forced := c.number < required || (!isNew && s.owed.Forced)
		s.owed = Generation{Number: required + 1, Host: c.Name, Forced: forced}
	default:
		s.owed = Generation{}
	}
	s.last = Generation{Number: required, Host: c.Name}
}
