package persistence

import (
	"context"
	"database/sql"
	"encoding/json"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence/textutil"
)

const opImportHistory opCode = 225

// ArrivalNote is the prefix of the change note on imported configs, which were migrated or
// replicated from another server. The server's name follows it.
const ArrivalNote = "from "

// importedRowID marks an imported config in a history table that has no ext_info column for
// ArrivalNote. It is stored in the id column of the history row that records the insert, where
// Nacos writes 0. The mark thus needs no extra table, and is backed up and purged with the row. No
// config has this ID, and JavaScript can represent it exactly.
const importedRowID = 1<<53 - 1

// Arrived reports whether the row records a migration or replication from another server.
func (h *History) Arrived() bool { return hasArrivalNote(h.ExtInfo) }

func hasArrivalNote(info *string) bool {
	var ext struct{ Note string }
	_ = json.Unmarshal([]byte(textutil.Deref(info)), &ext) // invalid JSON has no note
	return strings.HasPrefix(ext.Note, ArrivalNote)
}

// ImportHistory inserts a config's history from another server. Rows must be oldest first. The op
// fails with ErrExists if the config already has history, so it is safe to retry.
type ImportHistory struct {
	ConfigKey

	Rows []History
}

func (ImportHistory) code() opCode { return opImportHistory }

func (h ImportHistory) run(tx *txn) (Result, error) {
	res, err := ImportHistories{h}.run(tx)
	if err == nil && res.N == 0 && len(h.Rows) > 0 {
		err = ErrExists
	}
	return res, err
}

// ImportHistories is [ImportHistory] for several configs of one namespace, with multi-row statements. It skips
// the configs that already have history. Result.N is the number of inserted rows. The op is only for an
// external database, and is never written to the Raft log.
type ImportHistories []ImportHistory

func (ImportHistories) code() opCode { return 0 }

func (all ImportHistories) keys() []ConfigKey {
	keys := make([]ConfigKey, len(all))
	for i := range all {
		keys[i] = all[i].ConfigKey
	}
	return keys
}

func (all ImportHistories) run(tx *txn) (Result, error) {
	return all.insert(tx, func(*History) int64 { return 0 })
}

// insert performs the op. configID returns the ID of the config that a row refers to, or 0.
func (all ImportHistories) insert(tx *txn, configID func(*History) int64) (Result, error) {
	known, err := tx.configsWithHistory(all.keys())
	if err != nil {
		return Result{}, err
	}
	var rows []historyRow
	for _, one := range all {
		if known[one.ConfigKey] {
			continue
		}
		for i := range one.Rows {
			row, err := tx.importedRow(one.ConfigKey, &one.Rows[i])
			if err != nil {
				return Result{}, err
			}
			row.id = configID(&one.Rows[i])
			rows = append(rows, row)
		}
	}
	return Result{N: int64(len(rows))}, tx.addHistoryRows(rows)
}

// configsWithHistory returns the keys that have history rows. The keys must be in one namespace.
func (t *txn) configsWithHistory(keys []ConfigKey) (map[ConfigKey]bool, error) {
	cond, args := t.layout.matchKeys("", keys)
	query := "SELECT data_id, group_id FROM his_config_info WHERE " + cond + " GROUP BY " + t.layout.exactGroups("data_id", "group_id")
	found := map[ConfigKey]bool{}
	return found, t.querier().eachRow(t.Statement.Context, query, args, func(r *sql.Rows) error {
		k := ConfigKey{Tenant: keys[0].Tenant}
		err := r.Scan(&k.DataID, stringScanner{&k.Group})
		found[k] = true
		return err
	})
}

// importedRow converts a history row from another database, and encrypts its content.
func (t *txn) importedRow(k ConfigKey, h *History) (historyRow, error) {
	if h.Err != nil {
		return historyRow{}, h.Err
	}
	sealed, err := t.encrypt(k, h.Content)
	row := historyRow{
		key: k, appName: h.AppName, storedContent: sealed, md5: h.MD5, dataKey: h.EncryptedDataKey,
		writer: Writer{SrcUser: h.SrcUser, SrcIP: textutil.Deref(h.SrcIP), Time: h.Modified}, op: strings.TrimSpace(h.Op), extInfo: h.ExtInfo,
	}
	if h.PublishType == "gray" {
		row.grayName = textutil.Deref(h.GrayName)
	}
	return row, err
}

// rowStats describes the rows that a config has in one table.
type rowStats struct {
	key        ConfigKey
	rows, size int64 // size is the total length of the stored content
}

// rowStatsOf returns the statistics of each config that has rows in a table and matches cond, by namespace.
func (q querier) rowStatsOf(ctx context.Context, table, cond string, args ...any) ([]rowStats, error) {
	query := "SELECT data_id, group_id, tenant_id, COUNT(*), COALESCE(SUM(OCTET_LENGTH(content)), 0) FROM " + table +
		" WHERE " + cond + " GROUP BY " + q.layout.exactGroups("data_id", "group_id", "tenant_id") + " ORDER BY tenant_id, MIN(id)"
	return queryAll(ctx, q, query, args, func(r *sql.Rows, s *rowStats) error {
		err := r.Scan(stringScanner{&s.key.DataID}, stringScanner{&s.key.Group}, stringScanner{&s.key.Tenant}, &s.rows, &s.size)
		s.key.Tenant = q.layout.namespaceOf(s.key.Tenant)
		return err
	})
}

// Histories returns the whole history of each of the first configs in keys, oldest first and with content. It
// stops before a config that has more than maxRows rows, or that would raise the total size above maxBytes. The
// result may therefore be empty.
func (d *DB) Histories(ctx context.Context, keys []ConfigKey, maxRows, maxBytes int64) ([][]History, error) {
	const rowOverhead = 256 // bounds the number of small rows
	q, err := d.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	cond, args := q.layout.matchKeys("", keys)
	stats, err := q.rowStatsOf(ctx, "his_config_info", cond, args...)
	if err != nil {
		return nil, err
	}
	for i, k := range keys {
		at := slices.IndexFunc(stats, func(s rowStats) bool { return s.key == k })
		if at < 0 {
			continue
		}
		maxBytes -= stats[at].size + stats[at].rows*rowOverhead
		if maxBytes < 0 || stats[at].rows > maxRows {
			return q.histories(ctx, keys[:i])
		}
	}
	return q.histories(ctx, keys)
}

// histories returns the history of each config, oldest first and with content.
func (q querier) histories(ctx context.Context, keys []ConfigKey) ([][]History, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	cond, args := q.layout.matchKeys("h.", keys)
	rows, err := q.historyRows(ctx, true, "WHERE "+cond+" ORDER BY "+q.layout.withinConfig(q.layout.oldestFirst()), args...)
	byKey := map[ConfigKey][]History{}
	for i := range rows {
		byKey[rows[i].ConfigKey] = append(byKey[rows[i].ConfigKey], rows[i])
	}
	all := make([][]History, len(keys))
	for i, k := range keys {
		all[i] = byKey[k]
	}
	return all, err
}
