package reconcile

import (
	"maps"
	"slices"
	"time"
)

const (
	// holdThreshold is the number of missing configs that starts a hold.
	holdThreshold = 10
	// settleTime is how long a database must show no progress for a restore to count as complete.
	settleTime = 15 * time.Second
)

// IsHolding reports whether there is a hold.
func (s *state) IsHolding() bool { return !s.HeldSince.IsZero() }

// CanHold reports whether data may be added to a hold that began at since.
func (s *state) CanHold(since, now time.Time) bool {
	return s.Trusted && !s.releasing && now.Sub(since) < s.HoldTime && since.After(s.cutoff())
}

// Hold adds a served config to the hold, which began at since or earlier.
func (s *state) Hold(k Key, h holding, since time.Time) {
	s.Held[k] = h
	s.Backdate(since)
}

// HoldTable is like Hold, for a table.
func (s *state) HoldTable(name string, since time.Time) {
	if !slices.Contains(s.HeldTables, name) {
		s.HeldTables = append(slices.Clip(s.HeldTables), name)
	}
	s.Backdate(since)
}

// Backdate makes the hold begin no later than since, so that it ends on all nodes together.
func (s *state) Backdate(since time.Time) {
	if !since.After(s.cutoff()) { // the clock of the deciding node is ahead
		since = s.cutoff().Add(time.Millisecond)
	}
	if !s.IsHolding() || since.Before(s.HeldSince) {
		s.HeldSince = since
	}
}

func (s *state) closeEmptyHold() {
	if len(s.Held)+len(s.HeldTables) == 0 {
		s.HeldSince = time.Time{}
		s.refilled, s.releasing = false, false
	}
}

// isIncomplete reports whether tables that follow config_info in a dump may still be empty.
func (s *state) isIncomplete(h *History) bool {
	if s.HoldTime <= 0 || s.releasing {
		return false
	}
	historyEmptied := h.First.NID == 0 && (s.IsHolding() || s.Rewind.isOpen())
	return h.Loading || historyEmptied
}

// judgeMissing returns the verdict for the configs whose absence nothing explains.
func (s *state) judgeMissing(o *observation, missing int) verdict {
	switch {
	case s.HoldTime == 0, s.releasing:
		return verdictDeleted
	case o.History.Loading:
		s.refilled = true
		return verdictHeld
	case s.IsHolding():
		return verdictHeld
	case !o.Complete:
		return verdictUndecided
	case missing >= holdThreshold, missing == len(s.Served) && o.History.First.NID == 0:
		// Either many configs are gone, or all configs and the history are.
		return verdictHeld
	}
	return verdictDeleted
}

// judgeTables holds each emptied table while other data shows that the database is incomplete. An
// essential table then stays held until it has rows again.
func (s *state) judgeTables(o *observation) {
	incomplete := len(s.Held) > 0 || s.Rewind.isOpen() || o.Now.Sub(s.progress) < settleTime
	for _, t := range o.Tables {
		held := slices.Contains(s.HeldTables, t.Name)
		vanished := t.Emptied && !t.Written // no node has reported a write that would explain it
		mayHold := s.Trusted && s.HoldTime > 0 && !s.releasing
		switch {
		case vanished && mayHold && (incomplete || (held && t.Essential)):
			s.HoldTable(t.Name, o.Now)
		case held:
			s.HeldTables = slices.DeleteFunc(slices.Clone(s.HeldTables), func(name string) bool { return name == t.Name })
			// Closing the hold clears s.releasing, which must stay set for the remaining tables.
			defer s.closeEmptyHold()
		}
	}
}

// IsRestoring reports whether the hold is expected to end by itself within settleTime.
func (s *state) IsRestoring() bool { return s.releasing || (s.Rewind.HasOldRows && !s.Rewind.Undone) }

// review makes the decisions that depend on time.
func (s *state) review(o *observation, p *plan) {
	s.closeEmptyHold()
	settled := o.Now.Sub(s.progress) >= settleTime
	if s.IsHolding() && !s.releasing {
		expired := o.Now.Sub(s.HeldSince) >= s.HoldTime
		// completed means that a restore seems to have finished, provided that the database has also settled.
		completed := s.IsRestoring() || (s.refilled && len(s.Held) < holdThreshold && len(s.HeldTables) == 0)
		if expired || (settled && completed) {
			s.Merge(Decisions{Ended: s.HeldSince})
		}
		s.releasing = !s.HeldSince.After(s.cutoff()) // this node, a peer or an operator has ended the hold
		s.Rewind.Confirmed = s.Rewind.Confirmed || (expired && s.Rewind.isOpen())
	}
	if s.releasing {
		p.Released = true
		p.Recheck = slices.Collect(maps.Keys(s.Held))
	}
	if !s.isIncomplete(o.History) {
		p.Recheck = slices.AppendSeq(p.Recheck, maps.Keys(s.waiting))
	}
	p.Lost = s.findLosses(o)
	if s.Rewind.isOpen() && settled && (!s.IsHolding() || s.Rewind.Undone) {
		p.Restored = s.Rewind.Confirmed
		p.CompareAll = true
		s.closeRewind()
	}
}

// adopt holds a peer's version of a config, and returns the records for the versions that it replaces.
func (s *state) adopt(c *Config, h holding, since, now time.Time) (records []Record) {
	for _, v := range c.unpreserved(s.Served[c.Key]) {
		// An outdated main version needs no record, because the server that replaced it wrote its history row.
		if v.Name != "" || !s.Held[c.Key].Outdated {
			records = append(records, s.NewRecord(c.Key, v.Name, c.Stored.md5Of(v.Name), now))
		}
	}
	s.Served[c.Key] = c.Stored
	s.Hold(c.Key, h, since)
	return records
}
