package reconcile

import (
	"context"
	"slices"
	"time"
)

// A record is a history row that this node must add, because it has stopped serving a version that the
// history lacks (rule 2 of the package documentation). Records wait in the outbox, which is part of the
// node's local copy, until they are sent to the external database. A purge is the deletion of a config's
// history, and a record must not put purged content back (rule 3).

// HasUnsentRecords reports whether the outbox holds a record of the config.
func (t *Tracker) HasUnsentRecords(k Key) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.unsentCount[k] > 0
}

// IsRewinding reports whether a rewind, which is a restore of the database to an earlier state, may be in
// progress. During a rewind, a record is sent only if a client request needs the current state of its config.
func (t *Tracker) IsRewinding() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.state.Rewind.isOpen()
}

// Outcome says which history row to add for a record.
type Outcome struct {
	Op     string // "" for none
	Purged bool   // neither the row nor the outbox may retain the content
	// Lost is an earlier change of the config, whose history row a restore has removed. If it is set, a
	// substitute for that row must be added before the record's row (rule 6).
	Lost *Undone
}

// Resolve returns an outcome for each record. An outcome without an operation yields no history row.
//
// It checks again whether the history lacks each version, because another node may have added the same records,
// and it withholds purged content. These are rules 2 and 3 of the package documentation.
func (t *Tracker) Resolve(ctx context.Context, tx Ledger, records []Record) ([]Outcome, error) {
	t.keepIfRestoreIsPossible(records)
	outcomes, err := findNeeded(ctx, tx, records)
	if err != nil {
		return nil, err
	}
	// Ask the database whether the deleted configs exist again, and whether the possibly purged configs
	// still have history rows.
	var deleted, mayBePurged []Key
	for i, r := range records {
		if outcomes[i].Op == Delete {
			deleted = append(deleted, r.Key)
		}
		if outcomes[i].Op != "" && r.MayBePurged && !r.Keep {
			mayBePurged = append(mayBePurged, r.Key)
		}
	}
	exists, err := tx.Exist(ctx, deleted)
	if err != nil {
		return nil, err
	}
	hasHistory, err := tx.HaveHistory(ctx, mayBePurged)
	if err != nil {
		return nil, err
	}
	// For a record that adds a row, decide whether the row may include the content. The other records
	// keep Purged from findNeeded, which tells the caller to drop their content from the outbox.
	for i, r := range records {
		if outcomes[i].Op != "" {
			op, withContent := r.resolve(exists[r.Key], hasHistory[r.Key])
			outcomes[i] = Outcome{Op: op, Purged: !withContent}
		}
	}
	t.locked(func() { t.state.attachLosses(records, outcomes, t.node.Now()) })
	return outcomes, nil
}

// keepIfRestoreIsPossible sets Keep in each record that may have overlapped a restore. If a config has lost all
// its history rows, it normally counts as purged, and its content is withheld. But a restore also removes history
// rows, and then the content must be kept.
func (t *Tracker) keepIfRestoreIsPossible(records []Record) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, r := range records {
		// A restore can go unrecognized while this node is stopped or disconnected, because a new history
		// row may then take both the ID and the time of a removed row.
		foundBeforeStartup := !r.Found.After(t.started)
		foundBeforeReconnectSettled := r.Found.Sub(t.state.reconnected) < settleTime
		records[i].Keep = r.Keep || t.state.Rewind.Confirmed || foundBeforeStartup || foundBeforeReconnectSettled
	}
}

// attachLosses finds the configs whose last change is lost, which means that a restore has removed both the
// change and its history row. For each of them, it sets Lost in the first outcome that adds main content. The
// caller then adds a substitute row, because the result of each update is read from the next history row.
func (s *state) attachLosses(records []Record, outcomes []Outcome, now time.Time) {
	seen := map[Key]bool{}
	for i, r := range records {
		u, ok := s.undone[r.Key]
		addsMainContent := r.Canary == "" && outcomes[i].Op != "" && !outcomes[i].Purged
		if !ok || seen[r.Key] || !addsMainContent || !s.applies(&u, now) {
			continue
		}
		// A request can send the record before findLosses has set u.Lost. So also check whether the restore
		// that is in progress has removed the history row of the change.
		restoreIsEvident := s.Rewind.Confirmed || u.Reverted // Reverted: the config has returned to an older state
		removedByRestore := s.Rewind.isOpen() && restoreIsEvident && s.Rewind.removed(u.Change)
		alreadyFoundLost := !u.Lost.IsZero()
		if alreadyFoundLost || removedByRestore {
			outcomes[i].Lost = &u
			seen[r.Key] = true
		}
	}
}

// findNeeded returns an outcome for each record. Op is set only if the history lacks the record, and Purged
// is set if the config's history contains a purge row.
func findNeeded(ctx context.Context, tx RowReader, records []Record) (outcomes []Outcome, _ error) {
	type version struct {
		key    Key
		canary string
	}
	// last holds the operation and MD5 of each version's last needed record, in order to skip repeats. A record is
	// queued twice if a write is retried, or if a restore undoes the renaming of a config (rule 4).
	last := map[version]string{}
	for len(records) > 0 {
		// Position.Unread lists the history rows that the node had not read when it created the record.
		// Consecutive records with the same list share one query.
		var keys []Key
		for i := 0; i < len(records) && slices.Equal(records[i].Position.Unread, records[0].Position.Unread); i++ {
			keys = append(keys, records[i].Key)
		}
		const verifyPosition = true // a restore may have removed the row at the position
		rows, err := tx.Rows(ctx, keys, records[0].Position, verifyPosition)
		if err != nil {
			return nil, err
		}
		for _, r := range records[:len(keys)] {
			o := Outcome{Purged: slices.ContainsFunc(rows[r.Key], Row.isPurge)}
			v := version{r.Key, r.Canary}
			if last[v] != r.Op+r.MD5 && r.isNeeded(rows[r.Key]) {
				o.Op = r.Op
				last[v] = r.Op + r.MD5
			}
			outcomes = append(outcomes, o)
		}
		records = records[len(keys):]
	}
	return outcomes, nil
}

// MarkSent notes that one record of a config has left the outbox.
func (t *Tracker) MarkSent(k Key) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unsentCount[k]--
	if t.unsentCount[k] <= 0 {
		delete(t.unsentCount, k)
	}
}
