package reconcile

import (
	"context"
	"slices"
	"time"
)

// Owes reports whether a config has unsent records.
func (t *Tracker) Owes(k Key) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.unrecorded[k] > 0
}

// IsRewinding reports whether a restore may be in progress. Records then wait, unless a request needs them.
func (t *Tracker) IsRewinding() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.state.Rewind.isOpen()
}

// Outcome says which history row to add for a record.
type Outcome struct {
	Op     string  // "" for none
	Purged bool    // neither the row nor the outbox may retain the content
	Lost   *Undone // the change that had produced the replaced state, if its row must be added first
}

// Resolve returns an outcome for each record. An outcome without an operation yields no history row.
//
// It checks again whether the history lacks each version, because another node may have added the same records,
// and it withholds purged content. These are rules 2 and 3 of the package documentation.
func (t *Tracker) Resolve(ctx context.Context, tx Ledger, records []Record) ([]Outcome, error) {
	t.locked(func() {
		// Missing history is no sign of a purge if a restore may have removed it while the record waited.
		for i, r := range records {
			waitedThroughRestart := !r.Found.After(t.started)
			// A restore can go unrecognized, if a new history row has both the ID and the time of a removed row.
			foundAroundReconnect := r.Found.Sub(t.state.reconnected) < settleTime
			records[i].Keep = r.Keep || t.state.Rewind.Confirmed || waitedThroughRestart || foundAroundReconnect
		}
	})
	outcomes, err := findNeeded(ctx, tx, records)
	if err != nil {
		return nil, err
	}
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
	for i, r := range records {
		if outcomes[i].Op != "" {
			op, withContent := r.resolve(exists[r.Key], hasHistory[r.Key])
			outcomes[i] = Outcome{Op: op, Purged: !withContent}
		}
	}
	t.locked(func() { t.state.attachLosses(records, outcomes, t.node.Now()) })
	return outcomes, err
}

// attachLosses sets Lost in the first outcome of each config whose last change is lost.
func (s *state) attachLosses(records []Record, outcomes []Outcome, now time.Time) {
	seen := map[Key]bool{}
	for i, r := range records {
		u, ok := s.undone[r.Key]
		addsMainContent := r.Canary == "" && outcomes[i].Op != "" && !outcomes[i].Purged
		if !ok || seen[r.Key] || !addsMainContent || !s.applies(&u, now) {
			continue
		}
		// A request can need the record before a review has set u.Lost, so check the rewind too.
		removedByRestore := s.Rewind.isOpen() && (s.Rewind.Confirmed || u.Reverted) && s.Rewind.removed(u.Change)
		if !u.Lost.IsZero() || removedByRestore {
			outcomes[i].Lost = &u
			seen[r.Key] = true
		}
	}
}

// findNeeded returns an outcome for each record. Its operation is set only if the history lacks the record.
func findNeeded(ctx context.Context, tx RowReader, records []Record) (outcomes []Outcome, _ error) {
	type version struct {
		key    Key
		canary string
	}
	// last holds the operation and MD5 of each version's last needed record, in order to skip repeats. A retried
	// write, or a restore that undoes a move, repeats a record.
	last := map[version]string{}
	for len(records) > 0 {
		// Consecutive records with the same unread history share one query.
		var keys []Key
		for i := 0; i < len(records) && slices.Equal(records[i].Position.Unread, records[0].Position.Unread); i++ {
			keys = append(keys, records[i].Key)
		}
		rows, err := tx.Rows(ctx, keys, records[0].Position, true)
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
	t.unrecorded[k]--
	if t.unrecorded[k] <= 0 {
		delete(t.unrecorded, k)
	}
}
