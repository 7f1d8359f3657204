package node

import (
	"github.com/pharos-registry/pharos/controller/migration"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/mask"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/transfer"
)

// transferRoutes returns the routes of migration and replication.
func transferRoutes(n *Node, on modules, spaces *namespace.Service, masker *mask.Masker) []middleware.Route {
	return migration.Routes(migration.Deps{MaxBody: n.config.MaxBody(), Masker: masker, Transfer: &transfer.Server{
		Rows: transfer.Rows{DB: n.rows}, Write: n.writer(n.rows), Current: n.confirm(n.rows),
		Config: on.config, Naming: on.naming, Spaces: spaces, Auth: n.auth, Gate: n.gate.Admit,
	}})
}
