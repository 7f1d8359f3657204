package config

import (
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config/merge"
)

// Limits of the search for secrets in the history. It covers at most MaxHistoryPage rows of a config.
const (
	maxSearchedBytes = 32 << 20 // of the versions of one config
	historyBatch     = 100      // configs whose histories are listed together
)

// lastSetComparison is the result of comparing the secrets of a write with the values that were last set.
type lastSetComparison struct {
	changes    []SecretChange
	kept       merge.Content // the content of the write with those values
	cannotKeep bool
}

// compareWithLastSet compares each secret of w.next with the newest version that has its place. It reads the
// history only if the current content lacks such a place. only is as for a SecretComparer.
func (g *SecretGuard) compareWithLastSet(ctx context.Context, w *secretWrite, only [][2]int) (lastSetComparison, error) {
	out := lastSetComparison{kept: w.next}
	if w.current.Text == "" && w.gray == "" { // a config that never existed has no secret to lose
		if nids, _, err := g.pastVersions(ctx, w); len(nids) == 0 {
			return out, err
		}
	}
	compareWith := func(version merge.Content) (more bool) {
		if version == w.next { // the remaining secrets already have their last value
			return false
		}
		c := g.compare(w.key, w.kind, version, out.kept, only)
		out.changes, only = append(out.changes, c.Changes...), c.Unmatched
		if c.Kept == "" {
			out.cannotKeep = true
		} else if len(c.Changes) > 0 {
			out.kept = merge.Content{Text: c.Kept, DataKey: version.DataKey}
		}
		return len(only) > 0
	}
	if !compareWith(w.current) {
		return out, nil
	}
	err := g.eachPastVersion(ctx, w, compareWith)
	return out, err
}

// narrowToEarlier restricts all, the comparison of every secret of w.next, to the secrets whose place had the same
// value before.
func (g *SecretGuard) narrowToEarlier(ctx context.Context, w *secretWrite, all lastSetComparison) (lastSetComparison, error) {
	if len(all.changes) == 0 {
		return all, nil
	}
	var earlier [][2]int
	err := g.eachPastVersion(ctx, w, func(version merge.Content) bool {
		for _, at := range g.compare(w.key, w.kind, version, w.next, nil).Same {
			if !slices.Contains(earlier, at) {
				earlier = append(earlier, at)
			}
		}
		return version != w.next
	})
	if err != nil || len(earlier) == 0 {
		return lastSetComparison{kept: w.next}, err
	}
	return g.compareWithLastSet(ctx, w, earlier)
}

// eachPastVersion calls visit with the contents of the main version that preceded w.current, newest first, until
// visit returns false. For a rollout, the current main version comes first.
func (g *SecretGuard) eachPastVersion(ctx context.Context, w *secretWrite, visit func(merge.Content) bool) error {
	if w.gray != "" {
		row, err := g.s.readRow(ctx, w.key)
		if main := mainWrite(w.key, "", row, w.next).current; err != nil || !visit(main) {
			return service.Stored(err)
		}
	}
	nids, endsAtNext, err := g.pastVersions(ctx, w)
	if err != nil {
		return err
	}
	ctx = g.s.db.ReadHistoryAhead(ctx, nids[min(1, len(nids)):]) // the first version usually ends the search
	for i, size := 0, 0; i < len(nids) && size < maxSearchedBytes; i++ {
		h, err := g.s.db.History(ctx, nids[i])
		if err != nil {
			return service.Stored(err)
		}
		if h == nil || h.Err != nil {
			continue
		}
		size += len(h.Content)
		isComparable := h.EncryptedDataKey == "" || w.next.DataKey != "" || (i == 0 && w.current.Text == "")
		if isComparable && !visit(merge.Content{Text: h.Content, DataKey: h.EncryptedDataKey}) {
			return nil
		}
	}
	if endsAtNext {
		visit(w.next)
	}
	return nil
}

// pastVersions returns the history rows with the distinct past contents of the main version, newest first. If one
// of these contents is w.next, the list ends before it.
func (g *SecretGuard) pastVersions(ctx context.Context, w *secretWrite) (nids []int64, endsAtNext bool, _ error) {
	rows, err := g.historyOf(ctx, w.key)
	rows = slices.DeleteFunc(slices.Clone(rows), func(h HistoryRow) bool { return h.PublishType == "gray" })
	if len(rows) == 0 {
		return nil, false, err
	}
	// After a deletion with SQL, the history can lack the last content. Its secrets may then be outdated.
	lacksLast := strings.TrimSpace(rows[0].Op) == "U" || checkNotPurged(&rows[0]) != nil
	if w.current.Text == "" && lacksLast {
		return nil, false, nil
	}
	next, seen := Digest(w.next.Text), map[string]bool{}
	for i := range rows {
		if rows[i].MD5 == next {
			return nids, true, nil
		}
		if !seen[rows[i].MD5] {
			nids = append(nids, rows[i].NID)
		}
		seen[rows[i].MD5] = rows[i].MD5 != ""
	}
	return nids, false, nil
}

// historyOf returns the newest history rows of k, without content. With a read-ahead in ctx, the same query lists
// the histories of the following configs.
func (g *SecretGuard) historyOf(ctx context.Context, k Key) (_ []HistoryRow, err error) {
	if r, _ := ctx.Value(readAheadKey{}).(*readAhead); r != nil && !slices.Contains(g.batch, k) {
		if i := slices.Index(r.keys, k); i >= 0 {
			g.batch = r.keys[i:min(i+historyBatch, len(r.keys))]
			if g.histories, err = g.s.db.HistoriesOf(ctx, g.batch, g.s.HistoryStart(ctx, k.Tenant)); err != nil {
				return nil, service.Stored(err)
			}
		}
	}
	if rows, ok := g.histories[k]; ok {
		return rows[:min(len(rows), MaxHistoryPage)], nil
	}
	page, err := g.s.History(ctx, k, 1, MaxHistoryPage)
	return page.Items, err
}
