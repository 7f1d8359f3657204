package persistence

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"os"

	"github.com/pharos-registry/pharos/persistence/atomicfile"
	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
)

// The mark "generation" holds a [dbhost.Generation].
const selectGeneration = "SELECT value FROM pharos_marks WHERE name = 'generation'"

// generationFile remembers the primary for a startup while that host is down. Only probes use it.
type generationFile struct {
	path      string // "" if this process records no generations
	saved     dbhost.Generation
	isFailing bool // the last attempt to record a generation failed
}

// parseGeneration returns the zero value for invalid input, which the next failover overwrites.
func parseGeneration(text []byte) (g dbhost.Generation) {
	if json.Unmarshal(text, &g) != nil {
		return dbhost.Generation{}
	}
	return g
}

// trackGenerations runs before the first connection. Servers record generations, and commands only
// follow them. A single host needs none.
func (e *externalDB) trackGenerations(ctx context.Context, o ExternalOptions) {
	if len(e.sources) == 1 {
		return
	}
	f := &e.generation
	if o.LocalCopy != "" && !e.foreign {
		f.path = o.LocalCopy + ".generation"
	}
	// Without a local copy to serve, a server cannot wait for its last primary.
	if text, err := os.ReadFile(f.path); err == nil && e.wasUsedBefore(ctx) {
		f.saved = parseGeneration(text)
	}
	e.hosts.TrackGenerations(e.readGeneration, f.saved)
}

// readGeneration implements dbhost.ReadFunc.
func (e *externalDB) readGeneration(ctx context.Context, h *dbhost.Host) (dbhost.Generation, error) {
	var text []byte
	err := e.sourceOf(h).probeQuery(OnPrimary(ctx), selectGeneration, nil, func(r *sql.Rows) error { return r.Scan(&text) })
	if dbhost.ClassOf(err) == dbhost.NoTable || isPermissionDenied(err) {
		err = nil
	}
	return parseGeneration(text), err
}

// recordGeneration stores a failover on the new primary and in the local file. The next probe retries
// after a failure.
func (e *externalDB) recordGeneration(ctx context.Context) {
	f := &e.generation
	if f.path == "" {
		return
	}
	g, err := e.hosts.RecordGeneration(func(g dbhost.Generation) error { return e.writeGeneration(ctx, g) })
	if g != f.saved {
		err = errors.Join(err, f.save(g))
	}
	if err != nil && !f.isFailing && !errors.Is(err, ErrDumpLoading) {
		e.db.log.Warn("failed to record the database failover; a new node may choose a former primary", "database", g.Host, "error", err)
	}
	f.isFailing = err != nil
}

func (f *generationFile) save(g dbhost.Generation) error {
	text, err := json.Marshal(g)
	if err == nil {
		err = atomicfile.Write(f.path, text)
	}
	if err == nil {
		f.saved = g
	}
	return err
}

// writeGeneration stores g on the primary, unless another node was first.
func (e *externalDB) writeGeneration(ctx context.Context, g dbhost.Generation) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	c := e.primary.Load()
	text, err := json.Marshal(g)
	if err := firstErr(err, e.ensurePharosTable(ctx, c, marksTable)); err != nil {
		return err
	}
	return e.transactOwn(ctx, c, func(tx *txn) error {
		var old []byte
		found, err := tx.queryRow(selectGeneration+" FOR UPDATE", nil, &old)
		if err != nil || parseGeneration(old).Number >= g.Number {
			return err
		}
		query := "INSERT INTO pharos_marks (name, value) VALUES ('generation', ?)"
		if found {
			query = "UPDATE pharos_marks SET value = ? WHERE name = 'generation'"
		}
		_, err = tx.exec(query, string(text))
		return err
	})
}
