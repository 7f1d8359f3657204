package node

import (
	"context"
	"path/filepath"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/cmd/internal/peerkeys"
	"github.com/pharos-registry/pharos/consistency/peer"
)

// openCredentials returns the credentials for the peer transport of the node at addr. If the nodes
// authenticate through the external database, it publishes this node's key.
func (p *clusterPart) openCredentials(ctx context.Context, addr string) (_ peer.Credentials, err error) {
	a := &p.env.inputs.peerAuth
	p.env.log.Info("node authentication", "method", string(a.Method))
	if !a.UsesNodeKey() && !a.UsesDatabase() {
		return a.Credentials, nil
	}
	var exchange peerkeys.Exchange
	if a.UsesDatabase() {
		exchange = peering.ExchangeThrough(p.external, addr)
	}
	if p.keys, err = peerkeys.Open(filepath.Join(p.env.settings.Data.Dir, datadir.Secrets), exchange); err != nil {
		return peer.Credentials{}, err
	}
	if exchange != nil {
		_ = p.keys.Sync(ctx) // Run tries again, and logs the error
		p.env.clusterLoops = append(p.env.clusterLoops, func(ctx context.Context) error {
			p.keys.Run(ctx, p.env.log)
			return nil
		})
	}
	return a.WithNodeKey(p.keys)
}
