package persistence

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"
)

// Inventory is what a server notes in its MySQL about the data that only its directory has.
type Inventory struct {
	Kinds []string // in words for people
	Index uint64   // of the log when the kinds last changed; 0 on a standalone server
}

// Kinds names the kinds of data that an embedded database has, of those that no MySQL holds.
func (d *DB) Kinds(ctx context.Context) (kinds []string, _ error) {
	s, err := d.source(live)
	if err != nil {
		return nil, err
	}
	const documents, ofKind = "pharos_documents", " WHERE state = 'current' AND kind = "
	for _, k := range []struct{ name, table, where string }{
		{"review policies", documents, ofKind + "'reviewed namespace'"},
		{"drafts", documents, ofKind + "'draft'"},
		{"intentions", documents, ofKind + "'intentions'"},
		{"alarm receivers", documents, ofKind + "'receiver'"},
		{"objectives", documents, ofKind + "'objective'"},
		{"service cards", documents, ofKind + "'card'"},
		{"plans", documents, ofKind + "'plans'"},
		{"DNS zones", "pharos_dns_zones", ""},
		{"switches", "pharos_switch", ""},
		{"services", "pharos_service", ""},
		{"persistent instances", "pharos_instance", ""},
	} {
		found, err := s.one(ctx, "SELECT 1 FROM sqlite_master WHERE name = ?", []any{k.table}, new(int))
		if found {
			found, err = s.one(ctx, "SELECT 1 FROM "+k.table+k.where+" LIMIT 1", nil, new(int))
		}
		if err != nil {
			return nil, err
		}
		if found {
			kinds = append(kinds, k.name)
		}
	}
	return kinds, nil
}

func inventoryMark(place string) string {
	return fmt.Sprintf("inventory:%.16x", sha256.Sum256([]byte(place)))
}

// Inventory returns what the server at a place has last noted in a MySQL.
func (d *DB) Inventory(ctx context.Context, place string) (v Inventory, _ error) {
	value, err := d.mark(ctx, inventoryMark(place))
	if err != nil || value == "" {
		return v, err
	}
	fields := strings.Split(value, ",")
	v.Kinds = fields[1:]
	v.Index, err = strconv.ParseUint(fields[0], 10, 64)
	return v, err
}

// SetInventory replaces the note of the server at a place. It returns ErrUnsupported if the
// database user may not create tables.
func (d *DB) SetInventory(ctx context.Context, place string, v Inventory) error {
	value := strings.Join(append([]string{strconv.FormatUint(v.Index, 10)}, v.Kinds...), ",")
	_, err := d.Apply(ctx, replaceMark{putMark{inventoryMark(place), value}})
	return err
}

// replaceMark stores a mark whether or not the name has one.
type replaceMark struct{ putMark }

func (o replaceMark) run(tx *txn) (Result, error) {
	if !tx.lay.mysql {
		return Result{}, ErrUnsupported
	}
	n, err := tx.exec("REPLACE INTO pharos_marks (name, value) VALUES (?,?)", o.Name, o.Value)
	return Result{N: n}, err
}
