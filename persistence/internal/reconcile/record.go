package reconcile

import (
	"cmp"
	"slices"
	"time"
)

// Record is a history row that must be added for a change made with SQL. Every node that finds the change
// tries to add the row, and [Tracker.Resolve] lets only the first succeed.
type Record struct {
	Key         Key       `json:"key"`
	Op          string    `json:"op"`
	Canary      string    `json:"canary,omitempty"`
	MD5         string    `json:"md5,omitempty"` // of the content that was served
	Found       time.Time `json:"found"`
	Position    Position  `json:"position"`
	Earlier     []Mark    `json:"earlier,omitempty"`     // the Since of the version
	MayBePurged bool      `json:"mayBePurged,omitempty"` // the config had history rows
	Keep        bool      `json:"keep,omitempty"`        // the change belongs to a hold or a restore
	FromDump    bool      `json:"fromDump,omitempty"`    // a dump made the change, and may yet replace the history
	Reported    bool      `json:"reported,omitempty"`    // a peer has reported the change, so the history probably has the content
}

// preserved implements rule 2 of the package documentation. It reports whether one of a config's history rows has
// the content of a replaced version, or shows that it was purged. canary is "" for the main version. The rows up
// to since are older than the main version, so they can preserve only a canary version.
func preserved(rows []Row, canary, md5 string, since Mark) bool {
	return slices.ContainsFunc(after(rows, since), func(r Row) bool { return r.isPurge() || r.has(canary, md5) }) ||
		(canary != "" && slices.ContainsFunc(rows, func(r Row) bool { return r.has(canary, md5) }))
}

// has reports whether r is an update or a deletion that stores the given version's content.
func (r Row) has(canary, md5 string) bool {
	return r.Op != Insert && r.Canary == canary && r.MD5 == md5
}

// after returns the rows that follow m, or all rows if m is not among them.
func after(rows []Row, m Mark) []Row {
	return rows[slices.IndexFunc(rows, func(r Row) bool { return r.Mark == m })+1:]
}

// unpreserved returns the served versions that c replaces and its history lacks. The main version has no name.
func (c *Config) unpreserved(served Version) (all []Canary) {
	if served.HasMain && served.MD5 != c.Stored.MD5 {
		all = append(all, Canary{MD5: served.MD5})
	}
	last := lastRow(c.Rows)
	return slices.DeleteFunc(append(all, served.Canaries...), func(v Canary) bool {
		isLeftByNacos := last.Op == Delete && !last.Direct && slices.Contains(c.Orphans, v)
		isUnloggedWrite := v.Name != "" && c.Written // a peer wrote it, and the history cannot store canary versions
		isStillStored := slices.Contains(c.Stored.Canaries, v)
		return isUnloggedWrite || isStillStored || isLeftByNacos || preserved(c.Rows, v.Name, v.MD5, served.Since)
	})
}

// NewRecord returns the record for a served version that is being replaced. canary is "" for the main version. md5
// is the digest of the new content, or "" if the version is deleted.
func (s *state) NewRecord(k Key, canary, md5 string, now time.Time) Record {
	served := s.Served[k]
	r := Record{Key: k, Op: Update, Canary: canary, MD5: served.md5Of(canary), Found: now, Position: s.Position, Earlier: []Mark{served.Since}, MayBePurged: s.hadHistory(k)}
	_, r.Keep = s.Held[k] // true if the config is held
	if md5 == "" {
		r.Op = Delete
	}
	return r
}

// records returns the history rows that must be added if c replaces the served config.
func (s *state) records(o *observation, c *Config) (all []Record) {
	served, h := s.Served[c.Key], o.History
	_, held := s.Held[c.Key]
	fromDump := h.Loading || (held && s.refilled)
	if _, recent := s.journal[c.Key]; recent && !served.HasMain && c.Stored.HasMain && (h.Loading || s.Rewind.isOpen()) {
		all = append(all, Record{Key: c.Key, Op: Insert, Found: o.Now, Position: o.Position, FromDump: fromDump}) // a restore has undone a deletion
	}
	cleanedUp := !held && !s.running && c.isCleanedUp(served, h, o.Position.End)
	for _, v := range c.unpreserved(served) {
		r := s.NewRecord(c.Key, v.Name, c.Stored.md5Of(v.Name), o.Now)
		if v.Name != "" || !cleanedUp { // after a cleanup, the main version gets no record
			r.Position = o.Position
			r.Keep = held || h.Loading
			r.FromDump = fromDump
			all = append(all, r)
		}
	}
	return all
}

// isCleanedUp reports whether a cleanup has deleted the history from end onward, and with it the row
// of the write that replaced the served main version. An SQL edit looks the same, so only a node that
// was stopped may assume this: the server that wrote the later rows has seen the change.
func (c *Config) isCleanedUp(served Version, h *History, end Mark) bool {
	// The history now starts after both the last row that this node read and the served version.
	hasGap := end.NID != 0 && !h.Loading && !h.Intact && h.First.At > max(end.At, served.Modified)
	return hasGap && c.Stored.Modified > served.Modified && (c.Stored.Modified <= h.First.At || len(c.Rows) > 0)
}

// isNeeded reports whether the history lacks r, given the config's rows after r.Position.
func (r *Record) isNeeded(rows []Row) bool {
	if r.Op == Insert { // needed unless a creation or a server's write of the main version follows the last deletion
		return !slices.ContainsFunc(sinceDeletion(rows), func(row Row) bool { return row.Canary == "" && (row.Op == Insert || !row.Direct) })
	}
	if r.Reported && len(rows) == 0 { // the rows of the peer's write were purged, and the content with them
		return false
	}
	// A purge does not excuse a record that must be kept, unless the record's content is empty too.
	rows = slices.DeleteFunc(slices.Clone(rows), func(row Row) bool { return r.Keep && row.isPurge() && row.MD5 != r.MD5 })
	return !preserved(rows, r.Canary, r.MD5, cmp.Or(r.Earlier...))
}

// resolve returns the operation of the row to add, or "" for none, and whether the row has content.
// A DBA who removes a config's history together with its content may be purging a secret.
func (r *Record) resolve(exists, hasHistory bool) (op string, withContent bool) {
	op = r.Op
	if op == Delete && r.Canary == "" && exists { // the row is back
		op = Update
	}
	switch {
	case r.Keep, hasHistory, !r.MayBePurged: // not a purge
		return op, true
	case op == Delete && r.Canary == "": // a purged deletion is recorded without its content
		return op, false
	}
	return "", false
}

// isPurge reports whether the row records a deletion without its content.
func (r Row) isPurge() bool {
	const emptyMD5 = "d41d8cd98f00b204e9800998ecf8427e"
	return r.Direct && r.Op == Delete && r.MD5 == emptyMD5
}
