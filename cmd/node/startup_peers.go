package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/cmd/internal/peerkeys"
	"github.com/pharos-registry/pharos/cmd/node/internal/rotation"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
)

// peerCheckTimeout limits how long unresponsive members delay the startup.
const peerCheckTimeout = 2 * time.Second

// checkPeers stops the start if the running members are too old or have other secrets, before any data is
// migrated. A node that authenticates through the external database uses the keys that it has stored. If it
// has none, the check has to wait until openMember has published a key.
func (s *startup) checkPeers(ctx context.Context) {
	in := &s.env.inputs
	// Preflight continues after other problems, because the node that it checks may still hold its ports.
	canCheck := in.memberSource != nil && in.self != "" && in.keyHistory != nil && in.peerAuth.Method != ""
	if !canCheck || (len(s.problems) > 0 && !s.preflight) || in.peerAuth.Method == peering.Alone {
		return
	}
	credentials := in.peerAuth.Credentials
	if in.peerAuth.UsesDatabase() {
		keys, err := peerkeys.Borrow(filepath.Join(s.env.settings.Data.Dir, datadir.Secrets))
		if err != nil {
			return
		}
		if credentials, err = in.peerAuth.WithNodeKey(keys); s.add(err) {
			return
		}
	}
	s.add(s.env.checkMembers(ctx, credentials))
}

// checkPeersWithNewKeys repeats the check while it exchanges keys through the external database, for the
// members whose keys this node had not stored.
func checkPeersWithNewKeys(ctx context.Context, p *clusterPart, credentials peer.Credentials) error {
	var exchange sync.WaitGroup
	defer exchange.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	exchange.Go(func() { p.keys.Run(ctx, slog.New(slog.DiscardHandler)) })
	return p.env.checkMembers(ctx, credentials)
}

// checkMembers returns an error if the release or the secrets of the running members keep this node out of
// their cluster. It ignores members that do not respond, which the peer transport rejects when they do. It
// also selects the key with which this node signs its first tokens.
func (e *env) checkMembers(ctx context.Context, credentials peer.Credentials) error {
	self := net.JoinHostPort(e.inputs.self, strconv.Itoa(e.settings.Server.Port))
	transport, err := peer.New(peer.Options{
		Self: peer.Ident{ID: "startup", Member: self}, Credentials: credentials, Transport: e.network, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, peerCheckTimeout)
	defer cancel()
	listed, _ := e.inputs.memberSource.Load(ctx)                                   // the membership reports the error
	joined, _ := cluster.Known(filepath.Join(e.settings.Data.Dir, datadir.Roster)) // likewise
	members := slices.Compact(slices.Sorted(slices.Values(slices.Concat(listed, joined, e.inputs.join))))
	members = slices.DeleteFunc(members, func(member string) bool { return cluster.SameAddr(member, self) })
	peers, failures := rotation.FetchStatus(ctx, transport, members)
	if err = e.evaluateMembers(peers, failures); err != nil {
		err = fmt.Errorf("cannot join the cluster: %w", err)
	}
	return errors.Join(err, transport.Close())
}

func (e *env) evaluateMembers(peers rotation.Peers, failures map[string]error) error {
	// A member can reject a node's key only because it has not read that key from the database yet.
	hasOnlySecrets := e.inputs.peerAuth.Method == peering.BySecret && !e.inputs.peerAuth.UsesDatabase()
	var rejected []string
	for _, member := range slices.Sorted(maps.Keys(failures)) {
		switch err := failures[member]; {
		case errors.Is(err, peer.ErrIncompatible):
			return err
		case errors.Is(err, peer.ErrUnauthenticated) && hasOnlySecrets:
			rejected = append(rejected, member)
		}
	}
	own := e.secretStatus()
	if err := own.CheckStart(peers, rejected); err != nil {
		return err
	}
	return e.selectSigningKey(own.SignsOld(peers, false))
}
