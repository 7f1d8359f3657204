package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/cmd/internal/peerkeys"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
)

// releaseCheckTimeout limits how long unresponsive members delay the startup.
const releaseCheckTimeout = 2 * time.Second

// checkPeers stops the start if a running member is too old, before any data is migrated. A node that
// authenticates through the external database uses the keys that it has stored. If it has none, the check
// has to wait until openMember has published a key.
func (s *startup) checkPeers(ctx context.Context) {
	in := &s.env.inputs
	if s.preflight || len(s.problems) > 0 || in.memberSource == nil || in.peerAuth.Method == peering.Alone {
		return
	}
	credentials := in.peerAuth.Credentials
	if in.peerAuth.UsesNodeKey() {
		keys, err := peerkeys.Borrow(filepath.Join(s.env.settings.Data.Dir, datadir.Secrets))
		if err != nil {
			return
		}
		if credentials, err = keys.Credentials(); s.add(err) {
			return
		}
	}
	s.add(s.env.checkPeerReleases(ctx, credentials))
}

// checkPeersWithNewKeys repeats the check while it exchanges keys through the external database, for the
// members whose keys this node had not stored.
func checkPeersWithNewKeys(ctx context.Context, p *clusterPart, credentials peer.Credentials) error {
	var exchange sync.WaitGroup
	defer exchange.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	exchange.Go(func() { p.keys.Run(ctx, slog.New(slog.DiscardHandler)) })
	return p.env.checkPeerReleases(ctx, credentials)
}

// checkPeerReleases returns an error if a running member's release cannot be in a cluster with this node.
// It ignores members that do not respond, which the peer transport rejects when they do.
func (e *env) checkPeerReleases(ctx context.Context, credentials peer.Credentials) error {
	self := net.JoinHostPort(e.inputs.self, strconv.Itoa(e.settings.Server.Port))
	transport, err := peer.New(peer.Options{
		Self: peer.Ident{ID: "startup", Member: self}, Credentials: credentials, Transport: e.network, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, releaseCheckTimeout)
	defer cancel()
	listed, _ := e.inputs.memberSource.Load(ctx)                                   // the membership reports the error
	joined, _ := cluster.Known(filepath.Join(e.settings.Data.Dir, datadir.Roster)) // likewise
	var checks errgroup.Group
	for _, member := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(listed, joined, e.inputs.join)))) {
		if addr, err := peer.AddrOf(member); err == nil && !cluster.SameAddr(member, self) {
			checks.Go(func() error { return transport.CheckRelease(ctx, addr) })
		}
	}
	if err = checks.Wait(); err != nil {
		err = fmt.Errorf("cannot join the cluster: %w", err)
	}
	return errors.Join(err, transport.Close())
}
