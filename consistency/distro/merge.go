package distro

import (
	"slices"
	"time"
)

// Subjects tells a Syncer which records describe the same thing, such as one instance that a client
// registered over its old and its new connection.
type Subjects interface {
	// Successor returns the newest stored record, other than id, that has the subject of id.
	Successor(id, subject string) (Record, bool)
}

// writeRecord encodes r, and returns the number of records written. If r is a tombstone whose subject has a
// successor, it writes the successor first. All messages use writeRecord, so a message cannot make its
// receiver drop a subject that the sender still has.
func (s *Syncer) writeRecord(w *messageWriter, r Record) (count uint64) {
	if r.Subject != "" && s.subjects != nil {
		if next, ok := s.subjects.Successor(r.ID, r.Subject); ok {
			w.record(next)
			count++
		}
	}
	w.record(r)
	return count + 1
}

// mergeInTwoSteps is the default of [Options].MergeMessage.
func (s *Syncer) mergeInTwoSteps(from string, live []Record, removals func() []Record) []string {
	retained := s.opt.Store.Merge(from, live)
	return slices.Concat(retained, s.opt.Store.Merge(from, removals()))
}

// mergeRecords applies the records of one message, and then its tombstones. It returns the local
// state of the records that it rejected, so that the sender can catch up. Once this node is ready,
// live records that are bound to it are ignored and not returned.
func (s *Syncer) mergeRecords(sender string, recs []Record) []Record {
	now := time.Now()
	live, rejected := s.admitRecords(recs)
	retained := s.mergeMessage(sender, live, func() (removals []Record) {
		// A concurrent removal may have run before its record was stored, and found nothing to remove. Apply
		// its tombstone again.
		for _, r := range live {
			if gone, superseded := s.tombstones.superseding(r.ID, r.Version); superseded {
				removals = append(removals, gone)
				rejected = append(rejected, gone)
			}
		}
		for _, r := range recs {
			if r.Gone {
				s.tombstones.add(r, now)
				removals = append(removals, r)
			}
		}
		s.counters.received.Add(uint64(len(live)) + uint64(len(removals)))
		return removals
	})
	rejected = s.appendRetained(rejected, retained)
	s.counters.rejected.Add(uint64(len(rejected)))
	return rejected
}

// admitRecords returns the live records in recs that may be stored, and the local tombstones that supersede
// records in recs. To save a copy, live aliases recs until a record is left out.
func (s *Syncer) admitRecords(recs []Record) (live, rejected []Record) {
	self := s.opt.Members.Self()
	for i := range recs {
		r := &recs[i]
		s.clock.See(r.Rev)
		if r.Gone || (r.Home == self && s.Ready()) {
			continue
		}
		switch gone, superseded := s.tombstones.admit(r.ID, r.Version); {
		case superseded:
			rejected = append(rejected, gone)
		case len(live) == i: // No record has been left out. Clip makes a later append copy the slice.
			live = slices.Clip(recs[:i+1])
		default:
			live = append(live, *r)
		}
	}
	return live, rejected
}

// appendRetained appends the local state of the records that the Store preferred to a peer's.
func (s *Syncer) appendRetained(recs []Record, ids []string) []Record {
	for _, id := range ids {
		if r, ok := s.resolveState(id); ok {
			recs = append(recs, r)
			if !r.Gone {
				s.tombstones.admit(id, r.Version) // The record has outlived its tombstone.
			}
		}
	}
	return recs
}

// resolveState returns the record for id, or its tombstone if that supersedes the record. It
// returns false if neither exists. It also removes a superseded record from the Store, because a
// backdated record can be stored after its tombstone has arrived, and no peer would send that
// tombstone again.
func (s *Syncer) resolveState(id string) (Record, bool) {
	r, ok := s.opt.Store.Encode(id)
	gone, superseded := s.tombstones.superseding(id, r.Version)
	if !superseded {
		return r, ok
	}
	if ok {
		s.opt.Store.Merge(s.opt.Members.Self(), []Record{gone})
	}
	return gone, true
}
