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

// Resolve checks rule 2 again, because another node may have added the same records, and applies rule 3.
// It returns an outcome for each record. A record without an operation yields no row.
func (t *Tracker) Resolve(ctx context.Context, tx Ledger, records []Record) ([]Outcome, error) {
	t.locked(func() {
		for i, r := range records { // a restore may have removed the history while the record waited
			records[i].Keep = r.Keep || t.state.Rewind.Confirmed || !r.Found.After(t.started) || !r.Found.After(t.state.reconnected)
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
		if o := outcomes[i]; !ok || seen[r.Key] || r.Canary != "" || o.Op == "" || o.Purged || !s.applies(&u, now) {
			continue
		}
		// A request can need the record before a review has reported the loss.
		if !u.Lost.IsZero() || (s.Rewind.isOpen() && (s.Rewind.Confirmed || u.Reverted) && s.Rewind.removed(u.Change)) {
			outcomes[i].Lost, seen[r.Key] = &u, true
		}
	}
}

// findNeeded sets the operation of the records that the history lacks.
func findNeeded(ctx context.Context, tx RowReader, records []Record) (outcomes []Outcome, _ error) {
	type version struct {
		key    Key
		canary string
	}
	last := map[version]string{} // a retried write, or a restore that undoes a move, repeats a record
	for len(records) > 0 {
		var keys []Key
		for i := 0; i < len(records) && slices.Equal(records[i].Position.Unread, records[0].Position.Unread); i++ {
			keys = append(keys, records[i].Key)
		}
		rows, err := tx.Rows(ctx, keys, records[0].Position, true)
		if err != nil {
			return nil, err
		}
		for _, r := range records[:len(keys)] {
			o, v := Outcome{Purged: slices.ContainsFunc(rows[r.Key], Row.isPurge)}, version{r.Key, r.Canary}
			if last[v] != r.Op+r.MD5 && r.isNeeded(rows[r.Key]) {
				o.Op, last[v] = r.Op, r.Op+r.MD5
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
