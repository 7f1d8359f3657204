package store

import (
	"context"
	"errors"

	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// databaseID returns the unique ID of the database, assigning it on first use. It returns "" while a member
// whose version is unknown prevents an ID from being assigned, or if the user of an external
// database cannot create tables.
func (s *Store) databaseID(ctx context.Context) (string, error) {
	id, err := s.DB.Identity(ctx, s.Write)
	if errors.Is(err, raftlog.ErrOldMember) {
		return "", nil
	}
	return id, service.Stored(err)
}

// GenerationID returns an ID of the database that changes when a backup is restored. Callers use it to avoid
// mistaking data that is newer than the backup for deleted data.
func (s *Store) GenerationID(ctx context.Context) (string, error) {
	id, err := s.databaseID(ctx)
	if id == "" || err != nil {
		return "", err
	}
	generation, err := s.DB.Generation(ctx)
	return id + generation, service.Stored(err)
}

// Pair holds the stores of a server. They are identical unless Main is external.
type Pair struct {
	Embedded *Store // in the data directory
	Main     *Store // stores configs, namespaces and users
}

// GenerationIDs returns IDs of both databases that tell a clone or a restored backup from its original, so
// that neither acts on the original's backups or migrations. An external database has no generation of its
// own, and retains its ID if only the Nacos tables were emptied for the restore.
func (p Pair) GenerationIDs(ctx context.Context) (id persistence.Identity, err error) {
	if id.Embedded, err = p.Embedded.databaseID(ctx); err == nil {
		id.Rows, err = p.Main.databaseID(ctx)
	}
	if err != nil {
		return id, err
	}
	generation, err := p.Embedded.DB.Generation(ctx)
	return withSuffix(id, p.Embedded.DB.Standing().Branch()+generation), service.Stored(err)
}

// withSuffix appends suffix to the IDs that are known.
func withSuffix(id persistence.Identity, suffix string) persistence.Identity {
	for _, part := range []*string{&id.Embedded, &id.Rows} {
		if *part != "" {
			*part += suffix
		}
	}
	return id
}
