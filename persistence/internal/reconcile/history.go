package reconcile

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

const (
	// maxJournalEntries is the number of configs whose last change a node remembers.
	maxJournalEntries = 500
	// lossRetention is how long a lost change is reported.
	lossRetention = 24 * time.Hour
	// RestoreWindow is the longest time from a dump's configs to its history.
	RestoreWindow = 10 * time.Minute
	// floorDelay is how long after its history a row may be deleted for both to count as one purge.
	floorDelay = time.Minute
)

// History describes the history table, relative to state.Anchor.
type History struct {
	Loading bool  // a dump is loading
	First   Mark  // the first row; zero if the table is empty
	Intact  bool  // the anchor exists
	Reached int64 // the highest remaining ID among the rows up to the anchor
	Next    int64 // an ID that the table was about to assign when the anchor vanished; 0 if unknown
}

// Rewind describes the disappearance of the newest history rows. That is a restore, a failover or
// a cleanup.
type Rewind struct {
	Noticed    time.Time `json:"noticed"`
	From       Mark      `json:"from"`                 // the last row that the node had read
	Unread     bool      `json:"unread,omitempty"`     // the row of a write on this node vanished before the node read it
	Reached    int64     `json:"reached,omitempty"`    // see History
	HasOldRows bool      `json:"hasOldRows,omitempty"` // the table was not simply emptied
	Undone     bool      `json:"undone,omitempty"`     // the rows are back
	Confirmed  bool      `json:"confirmed,omitempty"`  // a cleanup cannot have caused it
}

// isOpen reports whether there is a rewind that has not settled.
func (r *Rewind) isOpen() bool { return !r.Noticed.IsZero() }

// Anchor returns the newest history row that the database should have.
func (s *state) Anchor() Mark {
	if s.Rewind.isOpen() && !s.Rewind.Undone {
		return s.Rewind.From
	}
	return s.Position.End
}

// observeHistory updates s.Rewind from the observed history table, and reports whether a rewind has just begun.
func (s *state) observeHistory(o *observation) (began bool) {
	h, r := o.History, &s.Rewind
	if h == nil {
		return false
	}
	// unreadRowGone means that this node changed a config, and that the change's history row vanished before the
	// node could read it.
	unreadRowGone := slices.ContainsFunc(o.Configs, func(c Config) bool {
		m, ok := s.journal[c.Key]
		return ok && m.NID == 0 && len(c.Rows) == 0 && !s.IsExplained(&c)
	})
	wasRewound := r.isOpen() && !r.Undone
	rowsVanished := !h.Intact || unreadRowGone
	began = s.Trusted && !wasRewound && rowsVanished
	if began {
		*r = Rewind{Noticed: o.Now, From: s.Anchor()}
	}
	// After a restart, s.progress is zero, and the wait for the restore to settle starts over.
	rewindAdvanced := wasRewound && (r.Reached != h.Reached || s.progress.IsZero())
	if began || h.Loading || rewindAdvanced {
		s.progress = o.Now
	}
	if !r.isOpen() {
		s.followFloor(h.First, o.Now)
		return false
	}
	r.Unread = r.Unread || unreadRowGone
	r.Reached = h.Reached
	r.Undone = h.Intact && !r.Unread
	r.HasOldRows = h.First.NID != 0 && (h.First.At < r.From.At || h.First == s.Floor)
	r.Confirmed = r.Confirmed || (!h.Loading && s.isRestore(h))
	return began
}

// isRestore reports whether the rewind shows a sign of a restore or a failover, as opposed to a cleanup that only
// deleted history rows.
func (s *state) isRestore(h *History) bool {
	r := &s.Rewind
	lastID := r.From.NID // the table had assigned at least this ID
	if r.Unread {
		lastID++
	}
	reusesIDs := h.Next > 0 && h.Next <= lastID
	followsReconnect := r.Noticed.Sub(s.reconnected) < settleTime
	if !r.Undone && r.HasOldRows && (reusesIDs || followsReconnect) {
		return true
	}
	// Another sign is a config that has returned to an older state while its change's history row vanished.
	for _, u := range s.undone {
		if u.Reverted && u.Lost.IsZero() && r.removed(u.Change) {
			return true
		}
	}
	return false
}

// removed reports whether the rewind has removed the history row m: the row is unread or beyond the remaining
// rows, and it was not written after the rewind.
func (r *Rewind) removed(m Mark) bool {
	return !r.Undone && (m.NID == 0 || m.NID > r.Reached) && m.At <= max(r.From.At, r.Noticed.UnixMilli())
}

func (s *state) closeRewind() {
	maps.DeleteFunc(s.journal, func(_ Key, m Mark) bool { return s.Rewind.removed(m) })
	maps.DeleteFunc(s.undone, func(_ Key, u Undone) bool { return u.Lost.IsZero() })
	s.Rewind = Rewind{}
}

// followFloor sets Floor to first, the first history row, once Floor has been outdated for floorDelay. An empty
// Floor is set immediately.
func (s *state) followFloor(first Mark, now time.Time) {
	switch {
	case first == s.Floor, s.Floor.NID == 0, !s.floorChanged.IsZero() && now.Sub(s.floorChanged) >= floorDelay:
		s.Floor, s.floorChanged = first, time.Time{}
	case s.floorChanged.IsZero():
		s.floorChanged = now
	}
}

// hadHistory reports whether this node has read the history row of a config's last change, and that row
// is recent. If a row vanishes before the node has read it, the node cannot tell a purge from a restore.
// The config's own row is no evidence, because SQL can copy it.
func (s *state) hadHistory(k Key) bool {
	m := s.journal[k]
	wasRead := m.NID != 0 && m.NID <= max(s.Position.End.NID, s.Anchor().NID)
	return wasRead && m.At >= s.Floor.At
}

// Remember adds a change to the journal. m has no ID if this node has just made the change.
func (s *state) Remember(k Key, m Mark) {
	s.journal[k] = m
	if len(s.journal) <= 2*maxJournalEntries {
		return
	}
	newestFirst := slices.SortedFunc(slices.Values(s.Journal()), func(a, b Entry) int { return cmp.Compare(b.At, a.At) })
	for _, e := range newestFirst[maxJournalEntries:] {
		delete(s.journal, e.Key)
	}
}

// Entry is an entry of the journal.
type Entry struct {
	Mark

	Key Key `json:"key"`
}

// Journal returns the last change of each recently changed config, in no particular order.
func (s *state) Journal() []Entry {
	entries := make([]Entry, 0, len(s.journal))
	for k, m := range s.journal {
		entries = append(entries, Entry{m, k})
	}
	return entries
}

// Unread returns the changes of this node whose history rows it has not read.
func (s *state) Unread() (entries []Entry) {
	for k, m := range s.journal {
		if m.NID == 0 {
			entries = append(entries, Entry{m, k})
		}
	}
	return entries
}

// Advance moves the position, and adds the new history rows to the journal. unread is an earlier result of Unread.
// The caller must have observed the configs of both rows and unread.
func (s *state) Advance(to Position, rows, unread []Entry) {
	for _, e := range unread {
		if s.journal[e.Key] == e.Mark {
			// Use a placeholder ID just past the known rows, until a history row shows the real ID.
			s.journal[e.Key] = Mark{NID: max(to.End.NID, s.Anchor().NID) + 1, At: e.At}
		}
	}
	for _, e := range rows {
		s.Remember(e.Key, e.Mark)
	}
	s.Position = to
}

// Undone is a change whose effect is gone. It is lost if a restore has removed its history row too.
type Undone struct {
	Key      Key       `json:"key"`
	Change   Mark      `json:"change"`
	MD5      string    `json:"md5,omitempty"` // with Modified, the state that has replaced the change
	Modified int64     `json:"modified,omitempty"`
	Reverted bool      `json:"reverted,omitempty"` // that state is older than the change
	Found    time.Time `json:"found"`
	Lost     time.Time `json:"lost,omitzero"` // when the change was found to be lost; zero until then
}

// noteUndone adds a config to s.undone if the action replaces the content of a change that is in the journal.
func (s *state) noteUndone(a *action, now time.Time) {
	served := s.Served[a.Key]
	change, recent := s.journal[a.Key]
	accepted := s.IsHolding() && !s.HeldSince.After(s.Accepted) // an operator has ended the hold
	if !recent || served.MD5 == a.Stored.MD5 || accepted || len(s.undone) >= 2*maxJournalEntries {
		return
	}
	change.NID = cmp.Or(change.NID, lastRow(a.Rows).NID)
	olderThanServed := a.Stored.Modified < served.Modified
	olderThanDeletion := !served.HasMain && a.Stored.Modified <= change.At
	reverted := a.Stored.HasMain && (olderThanServed || olderThanDeletion)
	if reverted && s.Rewind.isOpen() { // a second restore may follow before the first has settled
		s.Rewind.Noticed, s.progress = now, now
	}
	s.undone[a.Key] = Undone{Key: a.Key, Change: change, MD5: a.Stored.MD5, Modified: a.Stored.Modified, Reverted: reverted, Found: now}
}

// applies reports whether u is recent, is not dismissed, and still describes its config.
func (s *state) applies(u *Undone, now time.Time) bool {
	served := s.Served[u.Key]
	limit := lossRetention
	if u.Lost.IsZero() && !s.Rewind.isOpen() {
		limit = RestoreWindow
	}
	return served.MD5 == u.MD5 && served.Modified == u.Modified && now.Sub(u.Found) < limit && u.Found.After(s.Dismissed)
}

// findLosses marks the undone changes whose history rows a confirmed restore has removed as lost, and returns
// them. It also forgets the entries that no longer apply.
func (s *state) findLosses(o *observation) (found []Undone) {
	for k, u := range s.undone {
		switch {
		case !s.applies(&u, o.Now):
			delete(s.undone, k)
		case u.Lost.IsZero() && s.Rewind.Confirmed && !o.History.Loading && s.Rewind.removed(u.Change):
			u.Lost = o.Now
			s.undone[k] = u
			found = append(found, u)
		}
	}
	return found
}

// Losses returns the lost changes, newest first.
func (s *state) Losses(now time.Time) []Undone {
	all := slices.DeleteFunc(slices.Collect(maps.Values(s.undone)), func(u Undone) bool { return u.Lost.IsZero() || !s.applies(&u, now) })
	slices.SortFunc(all, func(a, b Undone) int {
		return cmp.Or(cmp.Compare(b.Change.At, a.Change.At), cmp.Compare(a.Key.DataID, b.Key.DataID))
	})
	return all
}

// AddLosses adopts the losses that a peer or an earlier process has found.
func (s *state) AddLosses(losses []Undone, now time.Time) {
	for _, u := range losses {
		if s.undone[u.Key].Lost.IsZero() && s.applies(&u, now) && len(s.undone) < 2*maxJournalEntries {
			s.undone[u.Key] = u
		}
	}
}

// Interrupted marks what the node has just found as having happened at any time since lastSeen,
// because the node was stopped. Its peers may know better.
func (s *state) Interrupted(lastSeen time.Time) {
	for k, h := range s.Held {
		s.Held[k] = holding{Outdated: h.Outdated, Doubted: true}
	}
	for k, u := range s.undone {
		if u.Found.After(lastSeen) {
			u.Found = lastSeen
			s.undone[k] = u
		}
	}
}
