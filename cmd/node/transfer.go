package node

import (
	"context"
	"errors"

	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/controller/migration"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/mask"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/transfer"
)

// transferRoutes returns the routes of migration and replication.
func transferRoutes(n *Node, on modules, spaces *namespace.Service, masker *mask.Masker) []middleware.Route {
	return migration.Routes(migration.Deps{MaxBody: n.config.MaxBody(), Masker: masker, Transfer: &transfer.Server{
		Rows: transfer.Rows{DB: n.rows}, Write: n.writer(n.rows), Current: n.confirm(n.rows),
		Config: on.config, Naming: on.naming, Spaces: spaces, Auth: n.auth, Gate: n.admit, Identity: n.identifyGenerations,
	}})
}

// identify returns the identity of a database, "" while an older member keeps it from getting one.
func (n *Node) identify(ctx context.Context, db *persistence.DB) (string, error) {
	id, err := db.Identity(ctx, n.writer(db))
	if errors.Is(err, raftlog.ErrOldMember) {
		return "", nil
	}
	return id, service.Stored(err)
}

// identifyGeneration returns an identity that a restore changes, for those who would else take
// what is newer than the backup for deleted.
func (n *Node) identifyGeneration(ctx context.Context, db *persistence.DB) (string, error) {
	id, err := n.identify(ctx, db)
	if id == "" || err != nil {
		return "", err
	}
	generation, err := db.Generation(ctx)
	return id + generation, service.Stored(err)
}

func (n *Node) identifyRows(ctx context.Context) (string, error) {
	return n.identifyGeneration(ctx, n.rows)
}

func (n *Node) identifyGenerations(ctx context.Context) (id persistence.Identity, err error) {
	if id.Embedded, err = n.identifyGeneration(ctx, n.db); err == nil {
		id.Rows, err = n.identifyRows(ctx)
	}
	return id, err
}

// identifyStores leaves the generation out, so that backups go on rotating after a restore.
func (n *Node) identifyStores(ctx context.Context) (id persistence.Identity, err error) {
	if id.Embedded, err = n.identify(ctx, n.db); err == nil {
		id.Rows, err = n.identify(ctx, n.rows)
	}
	return id, err
}
