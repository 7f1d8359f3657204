package persistence

import (
	"context"
	"database/sql"
)

// opPutZone is stored in the Raft log and must never change.
const opPutZone opCode = 500

// The table is created by the first write instead of a migration, so that earlier versions can open
// the file and its snapshots until then. DNS zones are always in the embedded database.
const createZonesTable = "CREATE TABLE IF NOT EXISTS pharos_dns_zones (name TEXT PRIMARY KEY, serial INTEGER NOT NULL, body TEXT NOT NULL)"

// Zone is a DNS zone with all its records.
type Zone struct {
	Name   string
	Serial uint32
	Body   string `json:",omitempty"` // JSON, opaque to this package
}

// PutZone stores a DNS zone, or deletes it if Body is empty. It fails with ErrConflict unless the
// stored serial equals Expect, and with ErrTooMany if it would exceed Rows zones.
type PutZone struct {
	Zone

	Expect uint32 // expected stored serial; 0 if the zone must not exist yet
	Rows   int64  // maximum number of zones
}

func (PutZone) code() opCode { return opPutZone }

func (z PutZone) run(tx *txn) (Result, error) {
	if tx.layout.external {
		return Result{}, ErrUnsupported
	}
	if _, err := tx.exec(createZonesTable); err != nil {
		return Result{}, err
	}
	var rows, serial int64
	_, err := tx.queryRow("SELECT COUNT(*), COALESCE(MAX(CASE name WHEN ? THEN serial END), 0) FROM pharos_dns_zones", []any{z.Name}, &rows, &serial)
	switch {
	case err != nil:
	case serial != int64(z.Expect):
		err = ErrConflict
	case z.Body == "":
		_, err = tx.exec("DELETE FROM pharos_dns_zones WHERE name = ?", z.Name)
	case serial == 0 && rows >= z.Rows:
		err = ErrTooMany
	default:
		_, err = tx.exec("INSERT OR REPLACE INTO pharos_dns_zones (name, serial, body) VALUES (?,?,?)", z.Name, int64(z.Serial), z.Body)
	}
	return Result{Created: err == nil && serial == 0 && z.Body != ""}, err
}

// Zones lists all DNS zones, ordered by name.
func (d *DB) Zones(ctx context.Context) ([]Zone, error) {
	s, err := d.querier(liveOnly)
	if err != nil || s.layout.external {
		return nil, err
	}
	if found, err := s.queryRow(ctx, "SELECT 1 FROM sqlite_master WHERE name = 'pharos_dns_zones'", nil, new(int)); !found {
		return nil, err
	}
	return queryAll(ctx, s, "SELECT name, serial, body FROM pharos_dns_zones ORDER BY name", nil,
		func(r *sql.Rows, z *Zone) error { return r.Scan(&z.Name, &z.Serial, &z.Body) })
}
