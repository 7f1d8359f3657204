package reconcile

import (
	"cmp"
	"slices"
	"time"
)

// observation is what a node has just read from the primary.
type observation struct {
	Now      time.Time
	Position Position // the node's position before it read anything
	Configs  []Config
	Tables   []Table
	History  *History // may be nil if every config is explained and no table is emptied
	Complete bool     // Configs includes every served config that the database lacks
}

// Config is a config as the database stores it.
type Config struct {
	Key        Key
	Stored     Version
	Content    Content
	Orphans    []Canary // still stored, but not served, because a Nacos server has deleted the config
	Written    bool     // a peer has written the config, and the history cannot store canary versions
	overtaken  bool     // the served config has changed since the read, which is therefore no evidence
	Unreadable bool     // the content cannot be decrypted, as after a rename
	Rows       []Row    // the unread history, oldest first; not needed if the config is explained without it
}

// Row is a history row. Like in Nacos, an update or a deletion has the MD5 of the previous content.
type Row struct {
	Mark

	Op, Canary, MD5 string
	Direct          bool // the row records a change that was made with SQL
}

// Operations of history rows.
const (
	Insert = "I"
	Update = "U"
	Delete = "D"
)

// Table is a table of accounts or namespaces.
type Table struct {
	Name      string
	Rows      [][]string
	Emptied   bool // the node serves rows, and the database has none
	Written   bool // a node has reported that it wrote to the table
	Essential bool // nobody can log in without its rows
}

// verdict is the meaning of a config's state in the database.
type verdict int

// Up to verdictDeleted, the node serves the stored state. Otherwise, it keeps its version.
const (
	verdictWritten   verdict = iota // a server made the change, or the content is unchanged
	verdictEdited                   // inserted or updated with SQL
	verdictMoved                    // renamed with SQL
	verdictDeleted                  // deleted with SQL
	verdictHeld                     // missing, but still served
	verdictWait                     // its canary versions may not be loaded yet
	verdictUndecided                // missing; the verdict needs a complete observation
)

// action is the decision about one config.
type action struct {
	*Config

	Verdict verdict
	Records []Record // history rows to add for the version that is replaced
}

// plan is the result of a step. The caller passes each action that it carries out to state.Apply.
type plan struct {
	Actions []action // one for each config, in the same order

	Recheck    []Key    // configs to observe again immediately
	CompareAll bool     // any row may have changed
	Released   bool     // the hold has ended, so the tables must be observed again
	Restored   bool     // a restore has ended, and may have removed recently added records
	Lost       []Undone // changes that this step has found to be lost
}

// origin identifies a row across a rename.
type origin struct{ id, created int64 }

// Step decides what o means. Afterward, HeldTables lists the tables whose served rows must stay.
func (s *state) Step(o *observation) (p plan) {
	p.CompareAll = s.observeHistory(o)
	// origins maps each row that may have been renamed to its current name. A row that a server created under its
	// current name does not qualify.
	origins := map[origin]Key{}
	for _, c := range o.Configs {
		if c.Stored.HasMain && !c.Unreadable && !slices.ContainsFunc(sinceDeletion(c.Rows), func(r Row) bool { return r.Op == Insert && !r.Direct }) {
			origins[origin{c.Stored.ID, c.Stored.Created}] = c.Key
		}
	}
	p.Actions = make([]action, len(o.Configs))
	var missing []*action
	for i := range o.Configs {
		p.Actions[i] = s.classify(o, &o.Configs[i], origins)
		if p.Actions[i].Verdict == verdictUndecided {
			missing = append(missing, &p.Actions[i])
		}
	}
	if len(missing) > 0 {
		verdict := s.judgeMissing(o, len(missing))
		for _, a := range missing {
			a.Verdict = verdict
			if verdict == verdictDeleted {
				a.Records = s.records(o, a.Config)
			}
		}
	}
	s.judgeTables(o)
	if o.History != nil && len(o.Configs)+len(o.Tables) == 0 { // only Tracker.Review observes nothing but the history
		s.review(o, &p)
	}
	return p
}

// classify returns the action for one config. It leaves a missing config undecided, unless the config has moved.
func (s *state) classify(o *observation, c *Config, origins map[origin]Key) action {
	served := s.Served[c.Key]
	target, moved := origins[origin{served.ID, served.Created}]
	switch missing := c.isMissing(served); {
	case s.IsExplained(c):
		return action{c, verdictWritten, nil}
	case o.History == nil:
		return action{c, verdictWait, nil}
	case missing && moved && !s.Served[target].Own: // the row is now named target, which this node did not write
		records := s.records(o, c)
		for i := range records {
			records[i].MayBePurged = false
		}
		return action{c, verdictMoved, append(records, Record{Key: target, Op: Insert, Position: o.Position, Found: o.Now})}
	case missing:
		return action{c, verdictUndecided, nil}
	case len(served.Canaries) > 0 && len(c.Stored.Canaries) == 0 && s.isIncomplete(o.History):
		return action{c, verdictWait, nil}
	}
	return action{c, verdictEdited, s.records(o, c)}
}

// IsExplained reports whether the history accounts for every difference between c and the served config.
func (s *state) IsExplained(c *Config) bool {
	served := s.Served[c.Key]
	_, held := s.Held[c.Key]
	if !s.Trusted || c.overtaken { // there is nothing reliable to compare
		return true
	}
	appeared := c.Stored.HasMain && (held || !served.HasMain)
	insertedWithoutHistory := appeared && (len(c.Rows) == 0 || lastRow(c.Rows).Op == Delete)
	return !insertedWithoutHistory && !c.isMissing(served) && len(c.unpreserved(served)) == 0
}

// isMissing reports whether the served main version is gone without a deletion in the history.
func (c *Config) isMissing(served Version) bool {
	// Ignore the records of SQL updates, because a node may add them late, after the row of a later deletion.
	rows := slices.DeleteFunc(slices.Clone(after(c.Rows, served.Since)), func(r Row) bool { return r.Direct && r.Op == Update })
	return served.HasMain && !c.Stored.HasMain && lastRow(rows).Op != Delete
}

// lastRow returns the newest row of the main version, or the zero Row.
func lastRow(rows []Row) Row {
	for _, r := range slices.Backward(rows) {
		if r.Canary == "" {
			return r
		}
	}
	return Row{}
}

// sinceDeletion returns the rows that follow the last deletion of the main version. The other rows
// belong to an earlier config with the same name.
func sinceDeletion(rows []Row) []Row {
	for i, r := range slices.Backward(rows) {
		if r.Op == Delete && r.Canary == "" {
			return rows[i+1:]
		}
	}
	return rows
}

// Apply updates the state for an action.
func (s *state) Apply(a *action, now time.Time) {
	served, stored := s.Served[a.Key], a.Stored
	h, held := s.Held[a.Key]
	switch a.Verdict {
	case verdictUndecided: // nothing changes until a complete observation
	case verdictWait:
		s.waiting[a.Key] = true
	case verdictHeld:
		h.Outdated = h.Outdated || preserved(a.Rows, "", served.MD5, served.Since)
		s.Hold(a.Key, h, now)
		delete(s.waiting, a.Key)
		if !held {
			s.progress = now
		}
	default:
		if a.Verdict != verdictWritten {
			s.noteUndone(a, now)
		}
		if a.Verdict == verdictEdited && held { // a held row is back; the same creation time suggests a dump
			s.progress = now
			s.refilled = s.refilled || served.Created == stored.Created
		}
		if served.SameRow(stored) {
			stored.Own = served.Own
		}
		stored.Since = cmp.Or(stored.Since, lastRow(a.Rows).Mark, served.Since)
		s.Set(a.Key, stored)
		if n := len(a.Rows); n > 0 {
			s.setLatest(a.Key, latestRow{Mark: a.Rows[n-1].Mark, applied: now})
		}
	}
}
