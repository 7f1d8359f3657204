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

// Commit applies a local write that has added the given history row. written summarizes the changed
// part. The caller holds the config's lock, and emits the change.
func (t *Tracker) Commit(c Change, written Version, row Mark) {
	t.mu.Lock()
	defer t.mu.Unlock()
	v := t.state.Served[c.Key]
	switch c.Part {
	case Main:
		written.Canaries, written.Own = v.Canaries, true
		v = written
	case Whole:
		v = written
	case OneCanary:
		v.Canaries = WithCanary(v.Canaries, written.Canaries[0])
	default: // only metadata has changed
		v.ID = cmp.Or(written.ID, v.ID)
	}
	if c.Part == Main || c.Part == Whole {
		t.state.Remember(c.Key, Mark{At: row.At}) // no ID, which marks the history row as unread
	} else { // the write does not know the whole row, so forget its hash and read it again
		v.Metadata = 0
		t.requestLook(c.Key, 0)
	}
	if row.NID != 0 && c.Part != OneCanary { // Since describes only the main version
		v.Since = row
	}
	t.state.Set(c.Key, v)
	t.store(c)
}
