package node

import (
	"context"
	"errors"

	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// databaseID returns the unique ID of db, assigning it on first use. It returns "" while a member
// whose version is unknown prevents an ID from being assigned, or if the user of an external
// database cannot create tables.
func (s *dataStore) databaseID(ctx context.Context, db *persistence.DB) (string, error) {
	id, err := db.Identity(ctx, s.writer(db))
	if errors.Is(err, raftlog.ErrOldMember) {
		return "", nil
	}
	return id, service.Stored(err)
}

// generationID returns an ID of db that changes when a backup is restored. Callers use it to avoid
// mistaking data that is newer than the backup for deleted data.
func (s *dataStore) generationID(ctx context.Context, db *persistence.DB) (string, error) {
	id, err := s.databaseID(ctx, db)
	if id == "" || err != nil {
		return "", err
	}
	generation, err := db.Generation(ctx)
	return id + generation, service.Stored(err)
}

func (s *dataStore) mainGenerationID(ctx context.Context) (string, error) {
	return s.generationID(ctx, s.mainDB)
}

// generationIDs returns IDs of both databases that tell a clone or a restored backup from its original, so
// that neither acts on the original's backups or migrations. An external database has no generation of its
// own, and retains its ID if only the Nacos tables were emptied for the restore.
func (s *dataStore) generationIDs(ctx context.Context) (id persistence.Identity, err error) {
	if id.Embedded, err = s.databaseID(ctx, s.embeddedDB); err == nil {
		id.Rows, err = s.databaseID(ctx, s.mainDB)
	}
	if err != nil {
		return id, err
	}
	generation, err := s.embeddedDB.Generation(ctx)
	return withSuffix(id, s.embeddedDB.Standing().Branch()+generation), service.Stored(err)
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

// recordRetention stores the retention policy of the config history, which point-in-time restore
// needs to know.
func (s *dataStore) recordRetention(ctx context.Context) error {
	return s.embeddedDB.RecordRetention(ctx, s.writer(s.embeddedDB), persistence.Retention{
		Days: s.env.settings.Config.RetentionDays, Keep: s.env.settings.Config.HistoryVersions,
	})
}
