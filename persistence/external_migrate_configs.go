package persistence

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
)

// eachBatch calls copyBatch for the configs that have rows in a table of the embedded database. A batch has one
// namespace and a limited size. If the target rejects a batch, its configs are copied separately, so that the
// error names the config.
func eachBatch(ctx context.Context, from *DB, table string, copyBatch func([]ConfigKey) error) error {
	stats, err := Image{from}.querier().rowStatsOf(ctx, table, "1 = 1")
	for len(stats) > 0 && err == nil {
		keys, rows := nextBatch(stats)
		stats = stats[len(keys):]
		err = copyBatch(keys)
		if _, rejected := errors.AsType[Refusal](err); rejected {
			err = copySeparately(keys, copyBatch)
		}
		copyProgressOf(ctx).add(rows, 0)
	}
	return err
}

// nextBatch returns the keys of the first batch in stats, and the number of their rows.
func nextBatch(stats []rowStats) (keys []ConfigKey, rows int64) {
	var size int64
	for i, s := range stats {
		size += s.size
		if i > 0 && (i == limits.BatchRows || size > limits.BatchBytes || s.key.Tenant != keys[0].Tenant) {
			break
		}
		keys, rows = append(keys, s.key), rows+s.rows
	}
	return keys, rows
}

func copySeparately(keys []ConfigKey, copyBatch func([]ConfigKey) error) error {
	for _, k := range keys {
		if err := copyBatch([]ConfigKey{k}); err != nil {
			return fmt.Errorf("config %s in group %s: %w", k.DataID, k.Group, err)
		}
	}
	return nil
}

// copyConfigs copies the configs that the target lacks.
func (m *Moved) copyConfigs(ctx context.Context, from, to *DB) error {
	return eachBatch(ctx, from, "config_info", func(keys []ConfigKey) error {
		q := Image{from}.querier()
		cond, args := q.layout.matchKeys("c.", keys)
		rows, err := q.configs(ctx, true, true, cond, args, " ORDER BY c.id")
		if err != nil {
			return err
		}
		for i := range rows {
			if c := &rows[i]; c.Err != nil {
				return fmt.Errorf("config %s in group %s: %w", c.DataID, c.Group, c.Err)
			}
		}
		res, err := to.Apply(ctx, moveConfigs{keys, rows})
		if err != nil && (len(keys) > 1 || !errors.Is(err, ErrExists)) {
			return err
		}
		m.Configs += res.N
		m.Kept.Configs += int64(len(rows)) - res.N
		return nil
	})
}

// moveConfigs inserts the configs of one namespace that the target lacks, under new IDs. Result.N is their number.
type moveConfigs struct {
	keys []ConfigKey
	rows []ConfigInfo
}

func (moveConfigs) code() opCode { return 0 }

func (m moveConfigs) run(tx *txn) (Result, error) {
	tenant := tx.layout.storedTenant(m.keys[0].Tenant)
	entries, err := m.load(tx, tenant)
	if err != nil && len(m.keys) == 1 {
		err = tx.explainDuplicate(err, "config_info", keyPairs("", m.keys[0], tenant))
	}
	if err != nil || len(entries) == 0 {
		return Result{}, err
	}
	ids, err := tx.rowIDsOf(tenant, entries.keys())
	if err != nil {
		return Result{}, err
	}
	for _, e := range entries {
		if len(ids[e.key]) == 0 { // the table has altered the name
			return Result{}, ErrValue
		}
		e.id = slices.Max(ids[e.key])
		if err := tx.setDataKey(e.key, "", e.publish.EncryptedDataKey); err != nil {
			return Result{}, err
		}
	}
	if err := tx.removeOrphanedTags(entries.ids()...); err != nil {
		return Result{}, err
	}
	if err := tx.insertTags(tenant, entries); err != nil {
		return Result{}, err
	}
	return Result{N: int64(len(entries))}, tx.writeCompatRows(entries)
}

// load inserts the missing rows of config_info under a stored tenant, and returns an entry for each.
func (m moveConfigs) load(tx *txn, tenant string) (entries batchEntries, _ error) {
	existing, err := tx.rowIDsOf(tenant, m.keys)
	if err != nil {
		return nil, err
	}
	loader := &rowLoader{to: tx, table: "config_info", cols: append(tx.layout.updatedColumns(), "data_id", "group_id", "tenant_id", "gmt_create")}
	for i := range m.rows {
		c := &m.rows[i]
		if existing[c.ConfigKey] != nil {
			continue
		}
		e := &batchEntry{key: c.ConfigKey, publish: new(c.asPublish())}
		if e.sealed, err = tx.encrypt(c.ConfigKey, c.Content); err != nil {
			return nil, err
		}
		row := append(e.publish.updatedValues(tx.layout, e.sealed), c.DataID, c.Group, tenant, tx.layout.timeValue(tx.layout.truncateTime(c.Created)))
		if err := loader.add(row, len(e.sealed)); err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
	return entries, loader.flush()
}

// copyHistory copies the history of each config that has no history in the target. The history of a config is
// written in one transaction, so that a resumed migration finds all of it or nothing.
func (m *Moved) copyHistory(ctx context.Context, from, to *DB) error {
	return eachBatch(ctx, from, "his_config_info", func(keys []ConfigKey) error {
		q := Image{from}.querier()
		histories, err := q.histories(ctx, keys)
		if err != nil {
			return err
		}
		cond, args := q.layout.matchKeys("c.", keys)
		configs, err := q.configs(ctx, false, false, cond, args, "")
		if err != nil {
			return err
		}
		op := moveHistories{sourceIDs: map[ConfigKey]int64{}}
		for i := range configs {
			op.sourceIDs[configs[i].ConfigKey] = configs[i].ID
		}
		for i, k := range keys {
			op.histories = append(op.histories, ImportHistory{k, histories[i]})
		}
		res, err := to.Apply(ctx, op)
		if err != nil {
			return fmt.Errorf("history: %w", err)
		}
		m.History += res.N
		return nil
	})
}

// moveHistories is ImportHistories for a migration. A row that refers to a config's ID in the source refers to
// its new ID in the target.
type moveHistories struct {
	histories ImportHistories
	sourceIDs map[ConfigKey]int64
}

func (moveHistories) code() opCode { return 0 }

func (m moveHistories) run(tx *txn) (Result, error) {
	keys := m.histories.keys()
	targetIDs, err := tx.rowIDsOf(tx.layout.storedTenant(keys[0].Tenant), keys)
	if err != nil {
		return Result{}, err
	}
	return m.histories.insert(tx, func(h *History) int64 {
		if ids := targetIDs[h.ConfigKey]; h.ID != 0 && h.ID == m.sourceIDs[h.ConfigKey] && ids != nil {
			return ids[0]
		}
		return 0
	})
}
