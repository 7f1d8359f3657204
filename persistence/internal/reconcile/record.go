package reconcile

import (
	"slices"
	"time"
)

// Record is a history row that is owed for a change made with SQL. Every node that finds the change
// tries to add the row, and [Record.Resolve] lets only the first succeed.
type Record struct {
	Key         Key       `json:"key"`
	Op          string    `json:"op"`
	Canary      string    `json:"canary,omitempty"`
	MD5         string    `json:"md5,omitempty"` // of the content that was served
	Found       time.Time `json:"found"`
	Position    Position  `json:"position"`
	Earlier     []Mark    `json:"earlier,omitempty"`     // the unread rows that precede the change
	MayBePurged bool      `json:"mayBePurged,omitempty"` // the config had history rows
	Keep        bool      `json:"keep,omitempty"`        // the change belongs to a hold or a restore
	FromDump    bool      `json:"fromDump,omitempty"`    // a dump made the change, and may yet replace the history
}

// records returns a record for each served version of c that no history row preserves.
func (s *State) records(o *Observation, c *Config) (all []Record) {
	served := s.Served[c.Key]
	_, held := s.Held[c.Key]
	base := Record{Key: c.Key, Found: o.Now, Position: o.Position, MayBePurged: s.hadHistory(c.Key), Keep: held || o.History.Loading}
	base.FromDump = o.History.Loading || held && s.refilled
	for _, r := range c.Rows {
		base.Earlier = append(base.Earlier, r.Mark)
	}
	add := func(canary, md5 string, remains bool) {
		r := base
		if r.Op, r.Canary, r.MD5 = Delete, canary, md5; remains {
			r.Op = Update
		}
		all = append(all, r)
	}
	// If unread history was purged, a newer row may come from a server after all.
	unknown := !o.History.Intact && o.History.First.At > o.Position.End.At && c.Stored.Modified > served.Modified
	if !s.isMainExplained(served, c, o.Now) && (held || !s.Preserves(c.Rows, "", served.MD5) && !unknown) {
		add("", served.MD5, c.Stored.HasMain)
	}
	if _, recent := s.journal[c.Key]; recent && !served.HasMain && c.Stored.HasMain && (o.History.Loading || s.Rewind.IsOpen()) {
		r := base // a restore has undone a deletion
		r.Op, r.MayBePurged = Insert, false
		all = append(all, r)
	}
	for _, g := range s.unexplainedCanaries(served, c) {
		add(g.Name, g.MD5, slices.ContainsFunc(c.Stored.Canaries, func(x Canary) bool { return x.Name == g.Name }))
	}
	return all
}

// IsNeeded reports whether the history still lacks r, given the config's rows after r.Position. A
// later write by a server also ends the need, because r would then be out of order.
func (r *Record) IsNeeded(rows []Row) bool {
	const margin = 2 * time.Second // history times are whole seconds, from several clocks
	if r.Op == Insert {
		rows = sinceDeletion(rows)
	}
	return !slices.ContainsFunc(rows, func(row Row) bool {
		switch {
		case row.Canary != r.Canary, slices.Contains(r.Earlier, row.Mark):
			return false
		case !row.Direct:
			return row.At >= r.Found.Add(-margin).UnixMilli()
		case r.Op == Insert, row.Op == Insert:
			return row.Op == r.Op
		}
		return row.MD5 == r.MD5 || row.IsPurge() && !r.Keep
	})
}

// Resolve returns the operation of the row to add, or "" for none, and whether the row has content.
// stored is the config's current state. A DBA who removes a config's history together with its
// content may be purging a secret.
func (r *Record) Resolve(stored Version, hasHistory bool) (op string, withContent bool) {
	op = r.Op
	if op == Delete && r.Canary == "" && stored.HasMain { // the row is back
		if stored.MD5 == r.MD5 {
			return "", false
		}
		op = Update
	}
	switch {
	case r.Keep, hasHistory, !r.MayBePurged:
		return op, true
	case op == Delete && r.Canary == "":
		return op, false
	}
	return "", false
}

// IsPurge reports whether the row records a deletion without its content.
func (r Row) IsPurge() bool {
	const emptyMD5 = "d41d8cd98f00b204e9800998ecf8427e"
	return r.Direct && r.Op == Delete && r.MD5 == emptyMD5
}
