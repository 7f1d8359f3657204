package offline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"

	"github.com/pharos-registry/pharos/cmd/internal/databases"
	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/cmd/internal/peerkeys"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/persistence"
)

// commandCredentials returns the credentials for a command that calls the nodes of an existing
// cluster. In a cluster without a secret, the command proves write access to the external database,
// as a node does. If that is impossible, it uses localCredentials.
func commandCredentials(ctx context.Context, set *settings.Settings) (_ peer.Credentials, release func() error, _ error) {
	var databaseErr error
	if a, _ := peering.ChooseAuth(ctx, set); a.UsesDatabase() && !set.Cluster.Standalone { // localCredentials returns the error
		credentials, release, err := databaseCredentials(ctx, set, &a)
		if err == nil {
			return credentials, release, nil
		}
		databaseErr = err
	}
	credentials, err := localCredentials(ctx, set)
	if err != nil {
		err = cmp.Or(databaseErr, err)
	}
	return credentials, func() error { return nil }, err
}

// localCredentials returns the configured certificate or secret, or else the key of the node that
// owns the data directory. If there is none, its error asks for the cluster's existing secret,
// because a newly generated secret would not work.
func localCredentials(ctx context.Context, set *settings.Settings) (peer.Credentials, error) {
	a, err := peering.ChooseAuth(ctx, set)
	if !a.UsesNodeKey() && !errors.Is(err, peering.ErrNoSecret) {
		return a.Credentials, err
	}
	keys, err := peerkeys.Borrow(filepath.Join(set.Data.Dir, datadir.Secrets))
	if err != nil {
		return peer.Credentials{}, errNoCommandSecret
	}
	return keys.Credentials()
}

// databaseCredentials publishes a temporary key in the external database. It writes nothing unless
// the nodes publish their keys there.
func databaseCredentials(ctx context.Context, set *settings.Settings, a *peering.Auth) (_ peer.Credentials, release func() error, err error) {
	o, err := databases.External(*set)
	if err != nil {
		return peer.Credentials{}, nil, err
	}
	o.Foreign = true // the nodes set up the database
	db, err := persistence.OpenExternal(ctx, o)
	if err != nil {
		return peer.Credentials{}, nil, fmt.Errorf("no cluster secret is set, so this command authenticates through the external database: %w", err)
	}
	check, cancel := context.WithTimeout(ctx, peering.LookupTimeout)
	defer cancel()
	if used, err := db.HasPeerKeys(check); !used {
		return peer.Credentials{}, nil, errors.Join(cmp.Or(err, errNoCommandSecret), db.Close())
	}
	keys := peerkeys.Temporary(peering.ExchangeThrough(db, "command"))
	credentials, err := a.WithNodeKey(keys)
	if err = cmp.Or(err, keys.Sync(ctx)); err != nil {
		return peer.Credentials{}, nil, errors.Join(fmt.Errorf("no cluster secret is set, so this command needs write access to the external database: %w", err), db.Close())
	}
	run, stop := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() { keys.Run(run, slog.New(slog.DiscardHandler)) })
	return credentials, func() error {
		stop()
		running.Wait()
		return db.Close()
	}, nil
}

var errNoCommandSecret = errors.New("this command authenticates with the cluster secret, not with a user login, and no secret is set: " +
	"set PHAROS_CLUSTER_SECRET to the secret that the nodes already use, or pass a node's settings with --config")
