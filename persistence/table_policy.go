package persistence

import (
	"context"
	"database/sql"

	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
)

// opPutPolicy is stored in the Raft log and must never change.
const opPutPolicy opCode = 460

// PutPolicy stores a namespace's policy, or deletes it if Policy is empty. An empty Tenant is the
// public namespace. The op fails with ErrTooMany if it would exceed Rows policies.
type PutPolicy struct {
	Tenant string
	Policy string `json:",omitempty"` // JSON, opaque to this package
	Rows   int64  // maximum number of policies
}

func (PutPolicy) code() opCode { return opPutPolicy }

func (PutPolicy) requiredTable(*layout) string { return smalltable.Policies }

func (p PutPolicy) run(tx *txn) (Result, error) {
	if !fitsWidth(p.Tenant, 128) || !fitsWidth(p.Policy, 1024) {
		return Result{}, ErrValue
	}
	cond, args := tx.layout.match("tenant_id", p.Tenant)
	n, err := tx.exec("DELETE FROM pharos_namespace_policies WHERE "+cond, args...)
	if err != nil || p.Policy == "" {
		return Result{N: n}, err
	}
	var rows int64
	if _, err := tx.queryRow("SELECT COUNT(*) FROM pharos_namespace_policies", nil, &rows); err != nil {
		return Result{}, err
	}
	if rows >= p.Rows {
		return Result{}, ErrTooMany
	}
	_, err = tx.exec("INSERT INTO pharos_namespace_policies (tenant_id, policy) VALUES (?,?)", p.Tenant, p.Policy)
	return Result{N: 1}, err
}

// Policy holds a namespace's rules for writes from the console.
type Policy struct{ Tenant, Policy string }

// Policies lists the policies of all namespaces that have one.
func (d *DB) Policies(ctx context.Context) ([]Policy, error) {
	s, err := d.tableQuerier(smalltable.Policies)
	if err != nil {
		return nil, err
	}
	if err := s.layout.pharosTables.refresh(ctx, s.run); err != nil { // another node may have created the table
		return nil, err
	}
	if !s.layout.hasPharosTable(smalltable.Policies) {
		return nil, nil
	}
	return queryAll(ctx, s, "SELECT tenant_id, policy FROM pharos_namespace_policies ORDER BY tenant_id", nil,
		func(r *sql.Rows, v *Policy) error { return r.Scan(&v.Tenant, &v.Policy) })
}

// deletePolicy deletes a namespace's policy, so that a new namespace with the same ID does not
// inherit it.
func (t *txn) deletePolicy(tenant string) error {
	if !t.layout.hasPharosTable(smalltable.Policies) {
		return nil
	}
	cond, args := t.layout.match("tenant_id", tenant)
	_, err := t.exec("DELETE FROM pharos_namespace_policies WHERE "+cond, args...)
	return err
}
