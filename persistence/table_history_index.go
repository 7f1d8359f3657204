package persistence

import (
	"context"
	"database/sql"
	"slices"
	"strings"
)

// The history of an external database can have millions of rows, and Nacos indexes it only by NID,
// data ID and time. A statement must therefore select one data ID, or a window of NIDs or times.

// historyWindow is the number of history rows that one statement examines for a condition that has
// no index.
const historyWindow = 10_000

// historyKeysPerQuery is the number of configs whose history one statement examines.
const historyKeysPerQuery = 10

// unindexedNID is the NID in a form that the primary key cannot serve. For ORDER BY nid or MAX(nid),
// a query planner may prefer that key to a selective index, and then reads the whole table if few
// rows match.
const unindexedNID = "nid + 0"

// withinConfig adapts an order or a condition on the NID to a query for one data ID. Only
// PostgreSQL needs this, because its index on data_id is not ordered by NID.
func (l *layout) withinConfig(clause string) string {
	if l.dialect == postgresDialect {
		return strings.Replace(clause, "nid", unindexedNID, 1)
	}
	return clause
}

// predicate is an SQL condition with its arguments. The zero value matches every row.
type predicate struct {
	conds []string
	args  []any
}

func predicateOf(cond string, args []any) predicate { return predicate{[]string{cond}, args} }

func (p predicate) and(cond string, args ...any) predicate { return p.with(predicateOf(cond, args)) }

func (p predicate) with(other predicate) predicate {
	return predicate{slices.Concat(p.conds, other.conds), slices.Concat(p.args, other.args)}
}

func (p predicate) where() string { return whereClause(p.conds) }

// mainVersionRows selects the history rows that do not belong to a canary version.
func (l *layout) mainVersionRows() (p predicate) {
	if l.hasHistoryExt {
		return p.and(isMainVersionRow)
	}
	return p
}

// historyAt returns the NID and time of the row at an offset among the rows that match p. The NID is
// 0 if there are too few rows.
func (q querier) historyAt(ctx context.Context, p predicate, order string, offset int) (row Change, err error) {
	_, err = q.queryRow(ctx, "SELECT nid, gmt_modified FROM his_config_info"+p.where()+" ORDER BY "+order+" LIMIT 1 OFFSET ?",
		append(slices.Clip(p.args), offset), &row.NID, timeScanner{&row.Modified})
	return row, err
}

// newestOfEach returns the NID of each config's newest history row that matches p, after skipping
// offset rows. It omits the configs that have too few rows. The keys hold stored tenant_id values.
func (q querier) newestOfEach(ctx context.Context, keys []ConfigKey, p predicate, offset int) (map[ConfigKey]int64, error) {
	found := map[ConfigKey]int64{}
	for part := range slices.Chunk(keys, historyKeysPerQuery) {
		var queries []string
		var args, into []any
		nids := make([]sql.NullInt64, len(part))
		for i, k := range part {
			rows := predicateOf(q.layout.match(keyPairs("", k, k.Tenant)...)).with(p)
			queries = append(queries, "(SELECT nid FROM his_config_info"+rows.where()+" ORDER BY "+q.layout.withinConfig(q.layout.newestFirst())+" LIMIT 1 OFFSET ?)")
			args, into = append(append(args, rows.args...), offset), append(into, &nids[i])
		}
		if _, err := q.queryRow(ctx, "SELECT "+strings.Join(queries, ", "), args, into...); err != nil {
			return nil, err
		}
		for i, nid := range nids {
			if nid.Valid {
				found[part[i]] = nid.Int64
			}
		}
	}
	return found, nil
}

// historyIndexes holds the column lists of the history table's indexes, such as "tenant_id,nid".
type historyIndexes []string

// has reports whether an index starts with the given columns.
func (h historyIndexes) has(columns string) bool {
	return slices.ContainsFunc(h, func(index string) bool { return strings.HasPrefix(index+",", columns+",") })
}

// historyIndexes reads the indexes from the catalog of an external database. They are not part of
// the layout, so that a new index takes effect immediately.
func (q querier) historyIndexes(ctx context.Context) (historyIndexes, error) {
	// InnoDB appends the primary key to every index.
	query := "SELECT CONCAT(GROUP_CONCAT(LOWER(COALESCE(column_name, '')) ORDER BY seq_in_index), ',nid') FROM information_schema.statistics" +
		" WHERE table_schema = DATABASE() AND table_name = 'his_config_info' GROUP BY index_name"
	if q.layout.dialect == postgresDialect {
		query = "SELECT concat(pg_get_indexdef(indexrelid, 1, true), ',', pg_get_indexdef(indexrelid, 2, true)) FROM pg_index" +
			" WHERE indrelid = CAST('his_config_info' AS regclass) AND indisvalid AND indpred IS NULL"
	}
	return queryAll(ctx, q, query, nil, scanString)
}

// MissingHistoryIndexes returns the statements that add the indexes of a new history table to an
// inherited table. It returns "" if the history is too small to need them.
func (x *External) MissingHistoryIndexes(ctx context.Context) (string, error) {
	q, err := x.querier(liveOnly)
	if err != nil {
		return "", err
	}
	indexes, err := q.historyIndexes(ctx)
	if err != nil {
		return "", err
	}
	create := "CREATE INDEX "
	if q.layout.dialect == postgresDialect {
		create += "CONCURRENTLY " // does not block writes
	}
	var statements []string
	for _, columns := range []string{"data_id", "gmt_modified", "tenant_id,nid", "op_type,nid"} {
		if first, _, _ := strings.Cut(columns, ","); !indexes.has(columns) {
			statements = append(statements, create+"idx_his_"+first+" ON his_config_info ("+columns+");")
		}
	}
	if len(statements) == 0 {
		return "", nil
	}
	if beyond, err := q.historyAt(ctx, predicate{}, "nid DESC", historyWindow); beyond.NID == 0 {
		return "", err
	}
	return strings.Join(statements, " "), nil
}
