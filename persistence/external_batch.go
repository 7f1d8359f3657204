package persistence

import (
	"database/sql"
	"errors"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
)

// ConfigBatch writes several configs to an external database in one transaction, with multi-row statements.
// It writes the same rows as its ops would write one by one. It is never written to the Raft log.
//
// The batch leaves out each op that would be rejected, and each config that needs special care, such as a held
// config or a duplicate row. It also leaves out each config that another writer has locked, because waiting
// would delay the writers of all its other configs. The caller applies those ops separately, which also yields
// their errors. If the batch fails with a [Refusal], the caller does that with all ops.
type ConfigBatch struct {
	Ops   []Op      // PublishConfig and RemoveConfig ops on different configs of one namespace
	Time  time.Time // replaces the time of each op
	Count *Quotas   // replaces the Count of each op

	busy map[ConfigKey]bool // the configs whose write locks another writer on this node holds
}

func (ConfigBatch) code() opCode { return 0 }

// batchEntry is an op that a batch applies.
type batchEntry struct {
	index   int // in ConfigBatch.Ops
	key     ConfigKey
	writer  Writer
	old     *storedConfig  // nil if the config is new
	publish *PublishConfig // nil for a removal; its nil fields are filled in from old
	setTags bool           // the op replaces the stored tags
	sealed  string         // the content to store
	id      int64
}

func (e *batchEntry) isCreation() bool { return e.old == nil }
func (e *batchEntry) isUpdate() bool   { return e.old != nil && e.publish != nil }
func (e *batchEntry) isRemoval() bool  { return e.publish == nil }

// batchEntries is a list of entries in the order of their ops.
type batchEntries []*batchEntry

func (b batchEntries) where(keep func(*batchEntry) bool) batchEntries {
	return slices.DeleteFunc(slices.Clone(b), func(e *batchEntry) bool { return !keep(e) })
}

func (b batchEntries) keys() []ConfigKey {
	keys := make([]ConfigKey, len(b))
	for i, e := range b {
		keys[i] = e.key
	}
	return keys
}

func (b batchEntries) ids() []int64 {
	ids := make([]int64, len(b))
	for i, e := range b {
		ids[i] = e.id
	}
	return ids
}

func (b ConfigBatch) run(tx *txn) (Result, error) {
	res := Result{Batch: make([]*Result, len(b.Ops))}
	entries, err := b.admit(tx)
	if err != nil || len(entries) == 0 {
		return res, err
	}
	if err := tx.writeBatchRows(entries); err != nil {
		return Result{}, err
	}
	historyIDs, err := tx.addBatchHistory(entries)
	if err != nil {
		return Result{}, err
	}
	usage := map[CapacityOf]int64{}
	for _, e := range entries {
		one := Result{ID: e.id, N: 1, Time: tx.layout.truncateTime(b.Time)}
		if e.isRemoval() {
			one.ReplacedMD5 = e.old.md5
			usage[tx.layout.capacityScope(e.key)]--
		} else {
			one = e.publish.result(tx, e.id, e.old)
		}
		if e.isCreation() {
			usage[tx.layout.capacityScope(e.key)]++
		}
		one.HistoryID = historyIDs[e.key]
		res.Batch[e.index] = &one
	}
	return res, b.Count.adjustUsages(tx, usage, b.Time)
}

// admit locks the configs, and returns an entry for each op that the batch can apply.
func (b ConfigBatch) admit(tx *txn) (entries batchEntries, _ error) {
	rows, err := tx.lockFreeConfigs(keysOf(b))
	if err != nil {
		return nil, err
	}
	for i, op := range b.Ops {
		k := keysOf(op)[0]
		old, isFree := rows[k]
		if !isFree || tx.needsOwnTransaction(k, old) {
			continue
		}
		e := &batchEntry{index: i, key: k, old: old}
		err := e.prepare(tx, op, b.Time)
		if _, rejected := errors.AsType[Refusal](err); err != nil && !rejected {
			return nil, err
		}
		if err == nil {
			entries = append(entries, e)
		}
	}
	return tx.withoutRolloutRemovals(entries)
}

// needsOwnTransaction reports whether a config has duplicate rows, or is served although it has no row.
func (t *txn) needsOwnTransaction(k ConfigKey, old *storedConfig) bool {
	if old != nil {
		return len(old.shadowed) > 0
	}
	return t.served(k).Exists()
}

// prepare checks the precondition of op, and completes e. It returns a Refusal if the batch must leave op out.
func (e *batchEntry) prepare(tx *txn, op Op, at time.Time) (err error) {
	var md5 string
	if e.old != nil {
		e.id, md5 = e.old.id, e.old.md5
	}
	if err := tx.checkNoticed(e.key, "", md5); err != nil {
		return err
	}
	switch o := op.(type) {
	case RemoveConfig:
		o.Time = at
		e.writer = o.Writer
		return o.check(tx, e.old)
	case PublishConfig:
		if !o.isStorable() || o.requiredTable(tx.layout) != "" {
			return ErrValue
		}
		if err := o.check(tx, e.old); err != nil {
			return err
		}
		o.Time = at
		e.writer, e.setTags, e.publish = o.Writer, o.Tags != nil, new(o.completed(e.old))
		e.sealed, err = tx.encrypt(o.ConfigKey, o.Content)
		return err
	}
	return ErrUnsupported
}

// withoutRolloutRemovals drops the removals of configs that have canary versions.
func (t *txn) withoutRolloutRemovals(entries batchEntries) (batchEntries, error) {
	removals := entries.where((*batchEntry).isRemoval)
	if len(removals) == 0 {
		return entries, nil
	}
	cond, args := t.layout.matchKeys("g.", removals.keys())
	hasCanary := map[ConfigKey]bool{}
	err := t.querier().eachRow(t.Statement.Context, "SELECT g.data_id, g.group_id FROM "+t.layout.graySource()+" WHERE "+cond, args, func(r *sql.Rows) error {
		k := ConfigKey{Tenant: removals[0].key.Tenant}
		err := r.Scan(&k.DataID, stringScanner{&k.Group})
		hasCanary[k] = true
		return err
	})
	return entries.where(func(e *batchEntry) bool {
		return !e.isRemoval() || (!hasCanary[e.key] && len(t.served(e.key).Canaries) == 0)
	}), err
}

// addBatchHistory adds the history rows of entries, and returns their IDs if it can tell them.
func (t *txn) addBatchHistory(entries batchEntries) (map[ConfigKey]int64, error) {
	rows := make([]historyRow, len(entries))
	for i, e := range entries {
		switch {
		case e.isCreation():
			rows[i] = e.publish.creationRow(e.sealed)
		case e.isUpdate():
			rows[i] = e.old.historyRow(e.key, e.writer, reconcile.Update)
		default:
			rows[i] = e.old.historyRow(e.key, e.writer, reconcile.Delete)
		}
	}
	var before int64
	if _, err := t.queryRow("SELECT COALESCE(MAX(nid), 0) FROM his_config_info", nil, &before); err != nil {
		return nil, err
	}
	nids := map[ConfigKey]int64{}
	if err := t.addHistoryRows(rows); err != nil || t.layout.isHistoryByTime() {
		return nids, err
	}
	// The IDs of a multi-row INSERT need not be consecutive.
	cond, args := t.layout.matchKeys("", entries.keys())
	query := "SELECT nid, data_id, group_id FROM his_config_info WHERE nid > ? AND " + cond
	return nids, t.querier().eachRow(t.Statement.Context, query, append([]any{before}, args...), func(r *sql.Rows) error {
		var nid int64
		k := ConfigKey{Tenant: entries[0].key.Tenant}
		err := r.Scan(&nid, &k.DataID, stringScanner{&k.Group})
		nids[k] = max(nids[k], nid)
		return err
	})
}
