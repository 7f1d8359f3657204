package persistence

import (
	"database/sql"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
)

// Pharos compares names byte by byte, but a MySQL table compares them by its collation. Even utf8_bin
// ignores trailing spaces, and other collations also ignore case and accents. Every statement that
// selects rows by name therefore builds its condition with match.

// match returns the SQL condition that each column has exactly the value that follows it in pairs,
// and its arguments. In an external database, NULL equals the empty string.
func (l *layout) match(pairs ...string) (cond string, args []any) {
	conds := make([]string, 0, len(pairs)/2)
	for pair := range slices.Chunk(pairs, 2) {
		column, value := pair[0], pair[1]
		term := column + " = ?" // can use an index
		args = append(args, value)
		if exact := l.exact(column); exact != column {
			term = term + " AND " + exact + " = ?"
			args = append(args, value)
		}
		if value == "" && l.external {
			term = "(" + term + " OR " + column + " IS NULL)"
		}
		conds = append(conds, term)
	}
	return strings.Join(conds, " AND "), args
}

// exact returns an SQL expression for a string that compares byte by byte.
func (l *layout) exact(operand string) string {
	if l.dialect != mysqlDialect {
		return operand
	}
	return "CAST(CONVERT(" + operand + " USING utf8mb4) AS BINARY)"
}

// sameName returns the SQL condition that two columns have exactly the same value.
func (l *layout) sameName(a, b string) string {
	cond := a + " = " + b // can use an index
	if l.exact(a) != a {
		cond += " AND " + l.exact(a) + " = " + l.exact(b)
	}
	return cond
}

// exactGroups returns a GROUP BY list that keeps all distinct values of the columns apart.
func (l *layout) exactGroups(columns ...string) string {
	list := slices.Clone(columns)
	for _, column := range columns {
		if exact := l.exact(column); exact != column {
			list = append(list, exact)
		}
	}
	return strings.Join(list, ", ")
}

// keyPairs returns the columns and values that identify a config's rows under a stored tenant,
// followed by more. prefix is "" or a table alias with its dot.
func keyPairs(prefix string, k ConfigKey, tenant string, more ...string) []string {
	return append([]string{prefix + "data_id", k.DataID, prefix + "group_id", k.Group, prefix + "tenant_id", tenant}, more...)
}

// matchKey is match for a config's key and any further pairs. prefix is "" or a table alias with its
// dot.
func (l *layout) matchKey(prefix string, k ConfigKey, more ...string) (cond string, args []any) {
	return l.match(keyPairs(prefix, k, l.storedTenant(k.Tenant), more...)...)
}

// matchKeys is matchKey for any of several keys. It lists the data IDs of each group together,
// because the database would otherwise compare each row with every key.
func (l *layout) matchKeys(prefix string, keys []ConfigKey) (cond string, args []any) {
	return l.matchStoredKeys(prefix, keys, l.storedTenant)
}

// matchStoredKeys is matchKeys with the given conversion from a namespace ID to its tenant_id value.
func (l *layout) matchStoredKeys(prefix string, keys []ConfigKey, storedTenant func(string) string) (cond string, args []any) {
	var conds []string
	byGroup := map[ConfigKey][]any{}
	for _, k := range keys {
		group := ConfigKey{Tenant: k.Tenant, Group: k.Group}
		byGroup[group] = append(byGroup[group], k.DataID)
	}
	for group, dataIDs := range byGroup {
		term, groupArgs := l.match(prefix+"group_id", group.Group, prefix+"tenant_id", storedTenant(group.Tenant))
		args = append(args, groupArgs...)
		// As in match, compare the plain column, which can use an index, and also its exact form if that differs.
		for _, column := range slices.Compact([]string{prefix + "data_id", l.exact(prefix + "data_id")}) {
			term = term + " AND " + column + " IN (?" + strings.Repeat(",?", len(dataIDs)-1) + ")"
			args = append(args, dataIDs...)
		}
		conds = append(conds, term)
	}
	return "(" + strings.Join(conds, " OR ") + ")", args
}

// servedFirst orders the rows of one key so that the served row comes first; see servedRows.
const servedFirst = " ORDER BY tenant_id IS NULL, id DESC"

// rowIDs returns the IDs of the rows that match pairs, starting with the served row. lock is "" or a
// locking clause.
func (t *txn) rowIDs(table, lock string, pairs []string) ([]int64, error) {
	cond, args := t.layout.match(pairs...)
	return queryAll(t.Statement.Context, t.querier(), "SELECT id FROM "+table+" WHERE "+cond+servedFirst+lock, args, scanID)
}

func scanID(r *sql.Rows, id *int64) error { return r.Scan(id) }

// deleteRows deletes the rows that match pairs. It deletes by ID, which takes no gap lock.
func (t *txn) deleteRows(table string, pairs []string) error {
	ids, err := t.rowIDs(table, "", pairs)
	for _, id := range ids {
		if _, err := t.exec("DELETE FROM "+table+" WHERE id = ?", id); err != nil {
			return err
		}
	}
	return err
}

// explainDuplicate returns the ErrValue of checkCollision if err is a duplicate key that the
// collation caused. Otherwise, it returns err.
func (t *txn) explainDuplicate(err error, table string, pairs []string) error {
	if t.layout.dialect != mysqlDialect || dbhost.ClassOf(err) != dbhost.Duplicate {
		return err
	}
	return firstErr(t.checkCollision(table, pairs), err)
}

// checkCollision returns ErrValue if the table has a row with a different name that its collation
// treats as equal to the name in pairs.
func (t *txn) checkCollision(table string, pairs []string) error {
	var columns, wanted []string
	var args []any
	for pair := range slices.Chunk(pairs, 2) {
		columns = append(columns, pair[0])
		wanted = append(wanted, pair[1])
		args = append(args, pair[1])
	}
	stored, into := make([]string, len(columns)), make([]any, len(columns))
	for i := range stored {
		into[i] = stringScanner{&stored[i]}
	}
	found, err := t.queryRow("SELECT "+strings.Join(columns, ", ")+" FROM "+table+" WHERE "+strings.Join(columns, " = ? AND ")+" = ?", args, into...)
	if !found {
		return err
	}
	for i := range stored {
		if stored[i] != wanted[i] {
			return collisionError(table, strconv.Quote(wanted[i])+" from the existing "+strconv.Quote(stored[i]))
		}
	}
	return nil
}

func collisionError(table, names string) error {
	return fmt.Errorf("%w: %w", ErrValue, publicError("the collation of the database table "+table+" cannot distinguish "+names+
		"; use a name that differs in more than case, accents or trailing spaces"))
}
