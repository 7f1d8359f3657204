package node

import (
	"context"

	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/service/doctable"
	"github.com/pharos-registry/pharos/service/review"
)

func reviewStore(n *Node) doctable.Store {
	return doctable.Store{DB: n.db, Write: n.writer(n.db), Current: n.confirm(n.db), Log: n.log}
}

// openGate builds what the configuration centre asks before each write.
func openGate(ctx context.Context, n *Node) (err error) {
	n.gate, err = review.NewGate(ctx, reviewStore(n), n.rows != n.db)
	return err
}

func openDrafts(ctx context.Context, n *Node, keys *seal.Keyring) (err error) {
	n.drafts, err = review.New(ctx, review.Options{Store: reviewStore(n), Gate: n.gate, Configs: n.config, Keys: keys, Leads: n.leads})
	n.loops = append(n.loops, n.drafts.Run)
	return err
}
