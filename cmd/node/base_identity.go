package node

import (
	"context"
	"errors"

	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// databaseID returns the unique ID of db. It returns "" while a member that runs an older version
// prevents an ID from being assigned.
func (n *dataStore) identify(ctx context.Context, db *persistence.DB) (string, error) {
	id, err := db.Identity(ctx, n.writer(db))
	if errors.Is(err, raftlog.ErrOldMember) {
		return "", nil
	}
	return id, service.Stored(err)
}

// generationID returns an ID of db that changes when a backup is restored. Callers use it to avoid
// mistaking data that is newer than the backup for deleted data.
func (n *dataStore) identifyGeneration(ctx context.Context, db *persistence.DB) (string, error) {
	id, err := n.identify(ctx, db)
	if id == "" || err != nil {
		return "", err
	}
	generation, err := db.Generation(ctx)
	return id + generation, service.Stored(err)
}

func (n *dataStore) identifyRows(ctx context.Context) (string, error) {
	return n.identifyGeneration(ctx, n.rows)
}

func (n *dataStore) identifyGenerations(ctx context.Context) (id persistence.Identity, err error) {
	if id.Embedded, err = n.identifyGeneration(ctx, n.db); err == nil {
		id.Rows, err = n.identifyRows(ctx)
	}
	return id, err
}

// databaseIDs returns the IDs of both databases. It omits the generations, so that backup rotation
// continues after a restore.
func (n *dataStore) identifyStores(ctx context.Context) (id persistence.Identity, err error) {
	if id.Embedded, err = n.identify(ctx, n.db); err == nil {
		id.Rows, err = n.identify(ctx, n.rows)
	}
	return id, err
}

// recordRetention stores the retention policy of the config history, which point-in-time restore
// needs to know.
func (n *dataStore) recordRetention(ctx context.Context) error {
	return n.db.RecordRetention(ctx, n.writer(n.db), persistence.Retention{Days: n.env.set.Config.RetentionDays, Keep: n.env.set.Config.HistoryVersions})
}
