package reconcile

import (
	"cmp"
	"context"
)

// CheckWrite ensures that a local write does not replace a served version that the history lacks (rule 2
// of the package). It runs in the write's transaction, which has locked a version with the given MD5,
// or "" if the version does not exist.
//
// If the write may not proceed, it must roll back, call Look for the config, send the config's records
// and retry, so that the history stays in order. A retry always proceeds. If a record is still missing
// then, its history row comes after the row of the write.
func (t *Tracker) CheckWrite(ctx context.Context, tx RowReader, k Key, canary, md5 string, isRetry bool) (proceed bool, _ error) {
	t.mu.Lock()
	record := t.state.NewRecord(k, canary, md5, t.node.Now())
	hasUnsentRecords := t.unsentCount[k] > 0
	servesOtherContent := t.state.Trusted && record.MD5 != "" && record.MD5 != md5
	if servesOtherContent && isRetry {
		t.store(Change{Key: k, Part: Nothing, Records: []Record{record}})
	}
	t.mu.Unlock()
	switch {
	case isRetry:
		return true, nil
	case hasUnsentRecords:
		return false, nil
	case !servesOtherContent:
		return true, nil
	}
	// Usually, a peer has just published, and its history row already has the served content.
	const verify = false
	rows, err := tx.Rows(ctx, []Key{k}, record.Position, verify)
	return !record.isNeeded(rows[k]), err
}

// Write is a committed write of this node or of a peer.
type Write struct {
	Change

	Written  Version // summarizes the changed part
	Row      Mark    // the history row that the write has added; the ID is zero if it is unknown
	Logged   string  // the MD5 of the main version that this row holds, if known
	Unlogged bool    // the history cannot store canary versions
}

// canary returns the name of the canary version that w changes, or "".
func (w *Write) canary() string {
	if w.Part == OneCanary {
		return w.Written.Canaries[0].Name
	}
	return ""
}

// appliedTo returns the result of w on the version v.
func (w *Write) appliedTo(v Version) Version {
	switch w.Part {
	case Main:
		canaries := v.Canaries
		v = w.Written
		v.Canaries = canaries
	case Whole:
		v = w.Written
	case OneCanary:
		v.Canaries = WithCanary(v.Canaries, w.Written.Canaries[0])
	default: // only metadata has changed
		v.ID = cmp.Or(w.Written.ID, v.ID)
	}
	if w.Row.NID != 0 && w.Part != OneCanary { // Since describes only the main version
		v.Since = w.Row
	}
	return v
}

// Commit applies and emits a local write. The caller holds the config's lock.
func (t *Tracker) Commit(w *Write) {
	defer t.lockEvents(w.Key)()
	t.locked(func() {
		last := t.state.latest[w.Key]
		w.Superseded = last.isReported && last.supersedes(w)
		if w.Superseded {
			t.requestLook(w.Key, 0)
			return
		}
		if w.Part == Main || w.Part == Whole {
			t.state.Remember(w.Key, Mark{At: w.Row.At}) // no ID, which marks the history row as unread
		}
		w.Written.Own = w.Part == Main
		t.serve(w, false)
	})
	t.node.Emit(w.Change)
}

// serve makes the result of w the served version. t.mu must be held.
func (t *Tracker) serve(w *Write, isReported bool) {
	v := w.appliedTo(t.state.Served[w.Key])
	if w.Part != Main && w.Part != Whole { // the write does not know the whole row, so forget its hash and read it again
		v.Metadata = 0
		t.requestLook(w.Key, 0)
	}
	t.state.Set(w.Key, v)
	t.state.setLatest(w.Key, latestRow{Mark: w.Row, part: w.Part, canary: w.canary(), isReported: isReported, applied: t.node.Now()})
	t.store(w.Change)
}
