package node

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/cmd/node/internal/keyhistory"
	"github.com/pharos-registry/pharos/cmd/node/internal/rotation"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/service/monitoring/selfcheck"
)

const (
	// rpcSecretStatus returns a rotation.Status.
	// For 0.9.0: its nodes lack this call, so they have no status.
	rpcSecretStatus = "auth.secret-status" //nolint:gosec // the name of a call

	rotationInterval = time.Second // also limits one round of calls
)

// secretStatus describes this node's secrets, without the members that it is connected to.
func (e *env) secretStatus() *rotation.Status {
	s := &rotation.Status{Keys: e.inputs.keyHistory.State()}
	if e.inputs.peerAuth.Method == peering.BySecret {
		before, _ := e.settings.BeforeRotation() // the startup checks report the errors
		secret, _ := peering.ClusterSecret(e.settings)
		old, _ := peering.ClusterSecret(before)
		s.Secret, s.OldSecret = keyhistory.Digest(secret), keyhistory.Digest(old)
	}
	return s
}

// fetchSecretStatus calls all members at the same time, and returns the status or the error of each.
func fetchSecretStatus(ctx context.Context, transport *peer.Node, members []string) (rotation.Peers, map[string]error) {
	statuses, errs := make([]*rotation.Status, len(members)), make([]error, len(members))
	var wg sync.WaitGroup
	for i, member := range members {
		wg.Go(func() {
			addr, _ := peer.AddrOf(member) // an invalid address makes the call fail
			// A member that closes the connection because it is stopping looks like one with another secret, but only once.
			for range 2 {
				statuses[i], errs[i] = peer.Call[struct{}, *rotation.Status](ctx, transport, addr, rpcSecretStatus, struct{}{})
				if !errors.Is(errs[i], peer.ErrUnauthenticated) {
					return
				}
			}
		})
	}
	wg.Wait()
	peers, failures := rotation.Peers{}, map[string]error{}
	for i, member := range members {
		peers[member] = statuses[i]
		if errs[i] != nil {
			failures[member] = errs[i]
		}
	}
	return peers, failures
}

// selectSigningKey makes this node sign with the old or the new key of a rotation.
func (e *env) selectSigningKey(signsOld bool) error {
	changed, err := e.inputs.keyHistory.SetSignsOld(signsOld)
	switch {
	case changed && signsOld:
		e.log.Warn("signing login tokens with the old key again, because a node lacks the new secret")
	case changed:
		e.log.Info("signing login tokens with the new key")
	}
	return err
}

// rotationWatcher follows the secrets of the other members while this node has an old value.
type rotationWatcher struct {
	cluster *clusterPart
	started time.Time
	lagging atomic.Pointer[[]string] // the members that are not known to have the new values
}

func watchRotation(p *clusterPart) *rotationWatcher {
	w := &rotationWatcher{cluster: p, started: time.Now()}
	w.lagging.Store(new([]string))
	if p.peer == nil {
		return w
	}
	peer.Handle(p.peer, rpcSecretStatus, func(context.Context, struct{}) (*rotation.Status, error) {
		s := p.env.secretStatus()
		for _, m := range p.members.View().Peers() {
			if m.Fails == 0 && !m.Refresh.IsZero() {
				s.Connected = append(s.Connected, m.Addr)
			}
		}
		return s, nil
	})
	if len(p.env.settings.OldSecretNames()) > 0 {
		p.env.clusterLoops = append(p.env.clusterLoops, w.run)
	}
	return w
}

func (w *rotationWatcher) run(ctx context.Context) error {
	for {
		if err := w.update(ctx); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(rotationInterval):
		}
	}
}

// update asks all members for their secrets, including those that are down, and selects the signing key.
func (w *rotationWatcher) update(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, rotationInterval)
	defer cancel()
	p := w.cluster
	caughtUp, view := p.readiness.HasCaughtUp(), p.members.View()
	var members []string
	for i := range view.Members {
		if addr := view.Members[i].Addr; addr != view.Self {
			members = append(members, addr)
		}
	}
	peers, _ := fetchSecretStatus(ctx, p.peer, members)
	own := p.env.secretStatus()
	w.lagging.Store(new(own.Lagging(peers)))
	defer p.env.saveKeyHistory()
	// A node that knows no other member may not have been admitted yet.
	return p.env.selectSigningKey(own.SignsOld(peers, caughtUp || len(members) > 0))
}

// progress describes the rotation for the doctor.
func (w *rotationWatcher) progress() selfcheck.Rotation {
	e := w.cluster.env
	names := e.settings.OldSecretNames()
	if len(names) == 0 {
		return selfcheck.Rotation{}
	}
	keys := e.inputs.keyHistory.State()
	return selfcheck.Rotation{OldKeys: names, Lagging: *w.lagging.Load(), Started: w.started, SignsOld: keys.SignsOld, Switched: keys.Switched}
}
