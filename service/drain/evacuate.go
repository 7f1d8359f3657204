package drain

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
)

// A failed readiness probe does not move open connections. A node that cannot serve, or whose data
// may be stale, therefore redirects its clients as in a drain, but only while a healthier node
// exists.

// ErrEvacuating is the readiness error of a node that is moving its clients to healthier nodes.
var ErrEvacuating = errors.New("this node is moving its clients to healthier nodes because its data may be stale")

const (
	// evacuationDelay is how long a node must be unhealthy before it evacuates. The delay outlasts
	// an election or a switch to a relayed peer connection, so that these events do not disturb
	// clients.
	evacuationDelay     = 10 * time.Second
	healthCheckInterval = time.Second
	// stallDelay replaces evacuationDelay for a stall, which is already seconds old when it is
	// detected. It counts from when a healthier node exists, because the nodes do not recover from a
	// stall of shared storage at the same instant.
	stallDelay = 2500 * time.Millisecond
)

// healthRank ranks the node for serving clients. Higher is better.
func (st *Status) healthRank() int {
	switch {
	case !st.Ready:
		return 0
	case !st.Current:
		return 1
	default:
		return rankHealthy
	}
}

const rankHealthy = 2

// watchHealth starts and stops evacuation as the node's health changes, until ctx is canceled.
func (s *Service) watchHealth(ctx context.Context) {
	tick := time.NewTicker(healthCheckInterval)
	defer tick.Stop()
	var lastHealthy time.Time // zero while the node is starting
	var lastBest time.Time    // when no healthier node was last known
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		local := s.applyAndGetStatus(nil)
		if local.healthRank() == rankHealthy {
			lastHealthy = time.Now()
		}
		evacuate := !lastHealthy.IsZero() && (local.Stalled || time.Since(lastHealthy) >= evacuationDelay) && s.hasHealthierPeer(ctx, local.healthRank())
		if !evacuate {
			lastBest = time.Now()
		} else if local.Stalled && !s.isEvacuating() {
			evacuate = time.Since(lastBest) >= stallDelay
		}
		if ctx.Err() == nil {
			s.setEvacuating(evacuate)
		}
	}
}

func (s *Service) setEvacuating(evacuate bool) {
	if s.o.Evacuating.Swap(evacuate) == evacuate {
		return
	}
	if evacuate {
		s.o.Logger.Warn("moving clients to healthier nodes", "error", errors.Join(s.o.Ready(), s.o.Stale()))
	} else {
		s.o.Logger.Info("accepting clients again")
	}
	s.wakeLoop()
}

// diskState reports whether this node is stalled, and if so, which members have healthy disks.
func (s *Service) diskState() (faster []string, stalled bool) {
	if s.o.Log == nil {
		return nil, false
	}
	faster, err := s.o.Log.Stall()
	return faster, err != nil
}

func (s *Service) hasHealthierPeer(ctx context.Context, localRank int) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*healthCheckInterval)
	defer cancel()
	faster, stalled := s.diskState()
	anyDisk := !stalled || s.isEvacuating() // one slow probe must not bring the clients back
	return slices.ContainsFunc(cluster.Ask[*bool, Status](ctx, s.o.Members, s.o.Peer, rpcStatus, nil), func(a cluster.Answer[Status]) bool {
		return a.Err == nil && !a.Value.Draining && a.Value.healthRank() > localRank && (anyDisk || slices.Contains(faster, a.Address))
	})
}

func (s *Service) isEvacuating() bool { return s.o.Evacuating != nil && s.o.Evacuating.Load() }
