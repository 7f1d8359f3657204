package replication

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// mergeAll merges items of one kind. If the target accepts batches, it merges configs in batches of one
// namespace. It merges all other records separately and concurrently.
func (m *merger) mergeAll(ctx context.Context, items []*syncItem, mayDelete bool) error {
	const progressEvery = 500
	total := len(items)
	var done atomic.Int64
	merge := func(batch []*syncItem) (int, error) {
		n, err := m.mergeBatch(ctx, batch, mayDelete)
		if now := done.Add(int64(n)); now/progressEvery > (now-int64(n))/progressEvery {
			m.log.Info("sync in progress", "kind", batch[0].key.Kind, "done", now, "of", total)
		}
		return n, err
	}
	if total == 0 || items[0].key.Kind != transfer.Config || m.sides[targetSide].Batches == nil {
		return forEachParallel(ctx, items, func(it *syncItem) error {
			_, err := merge([]*syncItem{it})
			return err
		})
	}
	slices.SortFunc(items, func(a, b *syncItem) int {
		return cmp.Or(cmp.Compare(a.key.Namespace, b.key.Namespace), cmp.Compare(a.key.Group, b.key.Group), cmp.Compare(a.key.Name, b.key.Name))
	})
	for len(items) > 0 {
		batch := items[:min(len(items), transfer.MaxBatch)]
		if end := slices.IndexFunc(batch, func(it *syncItem) bool { return it.key.Namespace != items[0].key.Namespace }); end > 0 {
			batch = batch[:end]
		}
		n, err := merge(batch)
		if err != nil {
			return err
		}
		items = items[n:]
	}
	return nil
}

// mergeBatch reads the first items from both sides, and updates the outdated side of each, unless the link only
// compares or the rules preserve the difference. It returns the number of items that it has processed, which
// depends on their size. It returns only errors that end the round, and records the others in the items.
func (m *merger) mergeBatch(ctx context.Context, items []*syncItem, mayDelete bool) (int, error) {
	compared, n, err := m.compare(ctx, items)
	if err != nil {
		return n, failAll(ctx, items[:n], err)
	}
	var byWinner [2][]*comparison
	var alone []*syncItem
	for _, c := range compared {
		switch v := m.judge(c, mayDelete); {
		case v != verdictWritten:
			c.it.settle(v)
		case len(items) > 1 && m.sides[1-c.winner].Batches == nil:
			// Nacos does not check every precondition, so its write must directly follow the read.
			alone = append(alone, c.it)
		default:
			byWinner[c.winner] = append(byWinner[c.winner], c)
		}
	}
	for _, all := range byWinner {
		if err := m.copyAll(ctx, all); err != nil {
			return n, err
		}
	}
	return n, forEachParallel(ctx, alone, func(it *syncItem) error {
		_, err := m.mergeBatch(ctx, []*syncItem{it}, mayDelete)
		return err
	})
}

// compare reads the first n items from both sides, and advances their ancestors. It omits the items that a side
// could not read.
func (m *merger) compare(ctx context.Context, items []*syncItem) (all []*comparison, n int, _ error) {
	keys := make([]transfer.Key, len(items))
	for i, it := range items {
		keys[i] = it.key
	}
	readAt := time.Now()
	read, errs := callBoth(m.Link, func(i int) ([]transfer.Item, error) { return m.sides[i].read(ctx, keys, false) })
	n = min(len(read[sourceSide]), len(read[targetSide]))
	err := cmp.Or(errs[:]...)
	if err != nil {
		n = len(items)
	}
	ancestors := map[*syncItem]ancestor{}
	for i, it := range items[:n] {
		it.readStamps, it.readAt, it.verdict = it.stamps, readAt, verdictUnresolved
		switch {
		case err != nil:
		case read[sourceSide][i].Error != "":
			it.fail(m.sides[sourceSide].Name + ": " + read[sourceSide][i].Error)
		case read[targetSide][i].Error != "":
			it.fail(m.sides[targetSide].Name + ": " + read[targetSide][i].Error)
		default:
			c := &comparison{it: it, current: comparableHealth([2]transfer.Record{read[sourceSide][i].Record, read[targetSide][i].Record})}
			c.digests = [2]string{m.digest(c.current[sourceSide]), m.digest(c.current[targetSide])}
			ancestors[it] = m.advanceAncestor(m.rebaseHealth(it.ancestor, c.current), c.digests)
			all = append(all, c)
		}
	}
	return all, n, cmp.Or(err, m.state.save(ancestors))
}

// settle records the verdict of a successful merge.
func (it *syncItem) settle(v verdict) {
	it.verdict = v
	if v != verdictPendingDeletion {
		it.failures = 0
	}
}

// fail records a failed merge.
func (it *syncItem) fail(reason string) {
	it.verdict, it.reason = verdictUnresolved, reason
	it.failures++
}

// failAll records an error that affects all items. It returns the error only if it ends the round.
func failAll(ctx context.Context, items []*syncItem, err error) error {
	for _, it := range items {
		it.fail(err.Error())
		if errors.Is(err, ErrDown) { // the record is not the cause
			it.failures = 0
		}
	}
	if errors.Is(err, ErrDown) {
		return err
	}
	return ctx.Err()
}

// pendingWrites collects the changes of one request.
type pendingWrites struct {
	records []*comparison
	changes []transfer.Change
	size    int
}

// copyAll copies records that have the same winner to the other side. It includes the history of a new config
// if the rules and the destination allow that.
func (m *merger) copyAll(ctx context.Context, all []*comparison) error {
	var pending pendingWrites
	var histories []transfer.Item // of the next records that need one
	for i, c := range all {
		change := m.buildChange(c)
		if m.needsHistory(c) {
			var err error
			if len(histories) == 0 {
				histories, err = m.readHistories(ctx, all[i:])
			}
			if err != nil {
				return failAll(ctx, itemsOf(slices.Concat(pending.records, all[i:])), err)
			}
			h := histories[0]
			histories = histories[1:]
			if h.Error != "" {
				c.it.fail("failed to read config history from " + change.Origin + ": " + h.Error)
				continue
			}
			change.History = h.History
		}
		size := transfer.Size(change.Record, change.History)
		if pending.size+size > transfer.MaxBatchBytes {
			if err := m.send(ctx, pending); err != nil {
				return err
			}
			pending = pendingWrites{}
		}
		pending = pendingWrites{append(pending.records, c), append(pending.changes, change), pending.size + size}
	}
	return m.send(ctx, pending)
}

func itemsOf(all []*comparison) []*syncItem {
	items := make([]*syncItem, len(all))
	for i, c := range all {
		items[i] = c.it
	}
	return items
}

func (m *merger) needsHistory(c *comparison) bool {
	return m.rules.History && c.it.key.Kind == transfer.Config && c.current[1-c.winner] == nil && m.sides[1-c.winner].Pharos
}

// readHistories reads the history of the first records that need one.
func (m *merger) readHistories(ctx context.Context, all []*comparison) ([]transfer.Item, error) {
	var keys []transfer.Key
	for _, c := range all {
		if m.needsHistory(c) {
			keys = append(keys, c.it.key)
		}
	}
	src := m.sides[all[0].winner]
	items, err := src.read(ctx, keys, true)
	if err != nil {
		return nil, fmt.Errorf("failed to read config history from %s: %w", src.Name, err)
	}
	return items, nil
}

// send performs pending writes. It saves them in the state file first, and advances the ancestor of each write
// that is confirmed.
func (m *merger) send(ctx context.Context, pending pendingWrites) error {
	if len(pending.records) == 0 {
		return nil
	}
	dst := m.sides[1-pending.records[0].winner]
	sent, confirmed := map[*syncItem]ancestor{}, map[*syncItem]ancestor{}
	for _, c := range pending.records {
		sent[c.it] = ancestor{Base: c.it.Base, SentTo: dst.Name, Sent: c.digests[c.winner], hold: c.it.hold}
	}
	if err := m.state.save(sent); err != nil {
		return failAll(ctx, itemsOf(pending.records), err)
	}
	rejections, err := dst.write(ctx, pending.changes)
	if err != nil {
		return failAll(ctx, itemsOf(pending.records), fmt.Errorf("%s: %w", dst.Name, err))
	}
	for i, c := range pending.records {
		if rejections[i] != "" {
			c.it.fail(dst.Name + ": " + rejections[i])
		} else if ok, err := m.confirm(ctx, c); ok {
			confirmed[c.it] = ancestor{Base: c.digests[c.winner]}
		} else if err != nil {
			return err
		}
	}
	return m.state.save(confirmed)
}

// confirm records a write that its destination has accepted, and reports whether the destination now has the
// record. It returns only errors that end the round.
func (m *merger) confirm(ctx context.Context, c *comparison) (bool, error) {
	it, dst := c.it, m.sides[1-c.winner]
	m.increment(&m.status.Writes)
	if c.digests[1-c.winner] != it.Base && !it.key.Kind.IsSetting() {
		m.increment(&m.status.Conflicts)
		m.log.Warn("conflict resolved by overwriting one server's record", "record", it.key.String(), "winner", m.sides[c.winner].Name)
	}
	stored := c.digests[c.winner]
	if !dst.Pharos || it.key.Kind.IsNaming() {
		// Read the record back, so that a stale read or a value that the server altered is not
		// mistaken for a new change.
		r, err := dst.Get(ctx, it.key)
		if err != nil {
			return false, failAll(ctx, []*syncItem{it}, err)
		}
		stored = m.digest(r)
	}
	it.reason = "was just copied to " + dst.Name
	it.settle(verdictWritten)
	return stored == c.digests[c.winner], nil
}
