package node

import (
	"context"
	"errors"

	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// databaseID returns the unique ID of db, assigning it on first use. It returns "" while a member
// that runs an older version prevents an ID from being assigned, or if the user of an external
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

func (s *dataStore) generationIDs(ctx context.Context) (id persistence.Identity, err error) {
	if id.Embedded, err = s.generationID(ctx, s.embeddedDB); err == nil {
		id.Rows, err = s.mainGenerationID(ctx)
	}
	return id, err
}

// databaseIDs returns the IDs of both databases. It omits the generations, so that backup rotation
// continues after a restore.
func (s *dataStore) databaseIDs(ctx context.Context) (id persistence.Identity, err error) {
	if id.Embedded, err = s.databaseID(ctx, s.embeddedDB); err == nil {
		id.Rows, err = s.databaseID(ctx, s.mainDB)
	}
	return id, err
}

// recordRetention stores the retention policy of the config history, which point-in-time restore
// needs to know.
func (s *dataStore) recordRetention(ctx context.Context) error {
	return s.embeddedDB.RecordRetention(ctx, s.writer(s.embeddedDB), persistence.Retention{
		Days: s.env.settings.Config.RetentionDays, Keep: s.env.settings.Config.HistoryVersions,
	})
}
