package persistence

import (
	"cmp"
	"context"
	"database/sql"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
)

// Op codes for namespaces. They are stored in the Raft log and must never change.
const (
	opCreateTenant opCode = 300
	opUpdateTenant opCode = 301
	opRemoveTenant opCode = 302
)

// namespaceKP is the value of the column tenant_info.kp in every namespace row.
const namespaceKP = "1"

// CreateTenant creates a namespace. It fails with ErrExists if the ID is taken, and with ErrValue
// if a value is too long.
type CreateTenant struct {
	ID, Name string
	Desc     *string
	Time     time.Time
}

func (CreateTenant) code() opCode  { return opCreateTenant }
func (CreateTenant) rejectsEarly() {}

func (t CreateTenant) run(tx *txn) (Result, error) {
	if !fitsColumns(t) {
		return Result{}, ErrValue
	}
	if n, err := tx.countTenant(t.ID); err != nil || n > 0 {
		return Result{}, firstErr(err, ErrExists)
	}
	at := tx.layout.tenantTimeValue(t.Time)
	id, err := tx.insert("INSERT INTO tenant_info (kp, tenant_id, tenant_name, tenant_desc, create_source, gmt_create, gmt_modified) VALUES (?,?,?,?,?,?,?)",
		namespaceKP, t.ID, t.Name, t.Desc, "nacos", at, at)
	return Result{ID: id, N: 1, Time: t.Time}, tx.explainDuplicate(err, "tenant_info", []string{"kp", namespaceKP, "tenant_id", t.ID})
}

func (t *txn) countTenant(id string) (n int64, err error) {
	cond, args := t.layout.tenantCondition(id)
	_, err = t.queryRow("SELECT COUNT(*) FROM tenant_info WHERE "+cond, args, &n)
	return n, err
}

// tenantCondition returns the SQL condition that selects a namespace by ID, and its arguments. A row
// with another kp is not a namespace, and Nacos does not list it.
func (l *layout) tenantCondition(id string) (string, []any) {
	cond, args := l.match("tenant_id", id)
	return "kp = '" + namespaceKP + "' AND " + cond, args
}

// UpdateTenant changes a namespace's name and description. Result.N is 0 if the namespace does not
// exist.
type UpdateTenant struct {
	ID, Name string
	Desc     *string
	Time     time.Time
}

func (UpdateTenant) code() opCode  { return opUpdateTenant }
func (UpdateTenant) rejectsEarly() {}

func (t UpdateTenant) run(tx *txn) (Result, error) {
	if !fitsColumns(t) {
		return Result{}, ErrValue
	}
	cond, args := tx.layout.tenantCondition(t.ID)
	n, err := tx.exec("UPDATE tenant_info SET tenant_name = ?, tenant_desc = ?, gmt_modified = ? WHERE "+cond,
		append([]any{t.Name, t.Desc, tx.layout.tenantTimeValue(t.Time)}, args...)...)
	return Result{N: n, Time: t.Time}, err
}

// RemoveTenant deletes a namespace and its policy, but not its configs or services. Result.N is 0
// if the namespace does not exist.
type RemoveTenant struct{ ID string }

func (RemoveTenant) code() opCode  { return opRemoveTenant }
func (RemoveTenant) rejectsEarly() {}

func (t RemoveTenant) run(tx *txn) (Result, error) {
	cond, args := tx.layout.tenantCondition(t.ID)
	n, err := tx.exec("DELETE FROM tenant_info WHERE "+cond, args...)
	if err != nil {
		return Result{}, err
	}
	return Result{N: n}, tx.deletePolicy(t.ID)
}

// Tenants lists the namespaces in creation order, excluding the public namespace.
func (d *DB) Tenants(ctx context.Context) ([]Tenant, error) {
	s, err := d.tableQuerier(smalltable.Tenants)
	if err != nil {
		return nil, err
	}
	all, err := queryAll(ctx, s, "SELECT tenant_id, tenant_name, tenant_desc, gmt_create, gmt_modified FROM tenant_info WHERE kp = ? ORDER BY id", []any{namespaceKP}, scanTenant)
	seen := map[string]bool{"": true} // an external database may have rows without an ID, or no unique key
	return slices.DeleteFunc(all, func(t Tenant) bool {
		repeated := seen[t.ID]
		seen[t.ID] = true
		return repeated
	}), err
}

// Tenant returns a namespace, or nil if it does not exist.
func (d *DB) Tenant(ctx context.Context, id string) (*Tenant, error) {
	s, err := d.tableQuerier(smalltable.Tenants)
	if err != nil {
		return nil, err
	}
	cond, args := s.layout.tenantCondition(id)
	found, err := queryAll(ctx, s, "SELECT tenant_id, tenant_name, tenant_desc, gmt_create, gmt_modified FROM tenant_info WHERE "+cond+" ORDER BY id", args, scanTenant)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	return &found[0], nil
}

func scanTenant(r *sql.Rows, t *Tenant) error {
	err := r.Scan(stringScanner{&t.ID}, stringScanner{&t.Name}, &t.Desc, timeScanner{&t.Created}, timeScanner{&t.Modified})
	t.Name = cmp.Or(t.Name, t.ID) // a row that was inserted by hand may have no name
	return err
}
