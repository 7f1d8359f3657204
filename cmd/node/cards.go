package node

import (
	"context"
	"path/filepath"

	"github.com/pharos-registry/pharos/controller/governance"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/card"
	"github.com/pharos-registry/pharos/service/usage"
)

// usageFile is the file with the dependencies that this node has seen, in the data directory.
const usageFile = "usage.bin"

// openCards builds the service cards and the record of dependencies, and returns their routes.
// Cards are in the embedded database, also beside a MySQL.
func (n *Node) openCards(ctx context.Context, on modules) (_ []middleware.Route, err error) {
	used := usage.New(usage.Options{
		Queries: n.queries, Naming: on.naming, Config: on.config, Peers: n.others, File: filepath.Join(n.set.Data.Dir, usageFile), Log: n.log,
	})
	n.cards, err = card.New(ctx, card.Options{DB: n.db, Write: n.writer(n.db), Current: n.confirm(n.db), Naming: n.naming, Usage: used, Log: n.log})
	if err != nil {
		return nil, err
	}
	n.loops = append(n.loops, used.Run, n.cards.Run)
	return governance.Routes(governance.Deps{Cards: n.cards, Usage: used, Naming: n.naming, Peers: n.others, Auth: n.auth, Log: n.log}), nil
}
