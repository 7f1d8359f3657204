package reconcile

import (
	"maps"
	"slices"
	"time"
)

// A peer's report carries the content of its writes, so that a node needs no query to serve them. The database
// orders the writes of one config by the IDs of their history rows. A node applies a report only while that row
// is unread, so the next poll compares the config with the database.

// latestRetention is how long a node remembers a history row after it has applied it. The commit of an earlier
// write, or the report of it, arrives within that time.
const latestRetention = time.Minute

// latestRow is the newest history row whose effect a served config includes.
type latestRow struct {
	Mark

	part       Part // what the row has replaced
	canary     string
	isReported bool // the effect came from a peer
	applied    time.Time
}

// supersedes reports whether l replaces all that w has written. A table that was emptied reuses IDs, so the
// times must agree with them.
func (l *latestRow) supersedes(w *Write) bool {
	covers := l.part == Whole || (l.part == w.Part && l.canary == w.canary())
	return covers && w.Row.NID != 0 && w.Row.NID <= l.NID && w.Row.At <= l.At
}

func (s *state) setLatest(k Key, l latestRow) {
	if l.NID != 0 {
		s.latest[k] = l
	}
}

// settleLatest forgets the old entries of s.latest whose rows have been read. It returns the configs whose last
// reported write is older than one of the new rows, because that report may have arrived after the poll's read.
func (s *state) settleLatest(rows []Entry, now time.Time) (doubted []Key) {
	for _, e := range rows {
		if l := s.latest[e.Key]; l.isReported && l.NID < e.NID {
			doubted = append(doubted, e.Key)
		}
	}
	maps.DeleteFunc(s.latest, func(_ Key, l latestRow) bool {
		return now.Sub(l.applied) > latestRetention && (!s.Position.isUnread(l.NID) || now.Sub(l.applied) > RestoreWindow)
	})
	return doubted
}

func (p *Position) isUnread(nid int64) bool {
	return slices.ContainsFunc(p.Unread, func(r [2]int64) bool { return r[0] <= nid && nid <= r[1] })
}

// ApplyReported serves a peer's write without reading the database. It returns false if it cannot tell whether
// the write is newer than the served config, which then needs a look.
func (t *Tracker) ApplyReported(w *Write) (isServed bool) {
	defer t.lockEvents(w.Key)()
	var isNew bool
	t.locked(func() {
		isServed, isNew = t.judgeReported(w)
		if isNew {
			w.Records = t.state.recordsBefore(w, t.node.Now())
			for i := range w.Records {
				w.Records[i].Reported = true
			}
			t.serve(w, true)
		}
	})
	if isNew {
		t.node.Emit(w.Change)
	}
	return isServed
}

// judgeReported reports whether w can be served without a look, and whether it must be applied for that. t.mu
// must be held.
func (t *Tracker) judgeReported(w *Write) (isServed, isNew bool) {
	s := t.state
	last := s.latest[w.Key]
	_, held := s.Held[w.Key]
	switch {
	case held || s.waiting[w.Key] || s.Rewind.isOpen() || (!s.Trusted && !t.IsFilled()):
		return false, false
	case last.supersedes(w):
		return true, false
	case w.Unlogged && w.Part == OneCanary: // nothing orders such writes, but each is followed by a look
		return true, true
	}
	isNew = w.Row.NID > last.NID && s.Position.isUnread(w.Row.NID)
	return isNew, isNew
}

// recordsBefore returns a record for each served version that w replaces, unless the history row of w holds that
// version. A record adds no row if the history turns out to have its content (rule 2).
func (s *state) recordsBefore(w *Write, now time.Time) (all []Record) {
	if !s.Trusted {
		return nil
	}
	served := s.Served[w.Key]
	next := w.appliedTo(served)
	if served.HasMain && served.MD5 != next.MD5 && served.MD5 != w.Logged {
		all = append(all, s.NewRecord(w.Key, "", next.MD5, now))
	}
	for _, c := range served.Canaries {
		if md5 := next.md5Of(c.Name); md5 != c.MD5 && !w.Unlogged {
			all = append(all, s.NewRecord(w.Key, c.Name, md5, now))
		}
	}
	return all
}
