package drain

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/persistence/sleep"
)

// A failed readiness probe does not move open connections. A node that cannot serve, or whose data
// may be stale, therefore redirects its clients as in a drain, but only while a healthier node
// exists. A fault that all nodes share, even at slightly different times, moves no client.

const (
	// evacuationDelay is how long a node must be unhealthy before it evacuates. The delay outlasts
	// an election or a switch to a relayed peer connection, so that these events do not disturb
	// clients.
	evacuationDelay     = 10 * time.Second
	healthCheckInterval = time.Second
	// stableDelay is how long the same peer must have been healthier. Nodes that are all short of CPU
	// take turns at being healthy.
	stableDelay = 7 * time.Second
	// stallDelay replaces both delays for a stall, which is already seconds old when it is detected.
	// The nodes do not recover from a stall of shared storage at the same instant.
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
		return 2
	}
}

// watchHealth starts and stops evacuation as the node's health changes, until ctx is canceled.
func (s *Service) watchHealth(ctx context.Context) {
	w := healthWatch{lastFit: time.Now()}
	for {
		select {
		case <-ctx.Done():
			return
		case <-sleep.Tick(healthCheckInterval):
		}
		if reason := s.evacuationReason(ctx, &w); ctx.Err() == nil {
			s.setEvacuating(reason)
		}
		hasHealthierPeer := len(w.healthierSince) > 0
		s.o.Readiness.SetHealthierPeer(hasHealthierPeer)
		if hasHealthierPeer && s.o.Overdue != nil && s.o.Overdue() {
			s.o.ReleasePolls() // the next polls are relayed
		}
	}
}

// healthWatch is the history that evacuationReason needs.
type healthWatch struct {
	lastFit        time.Time            // when checkFit last succeeded
	healthierSince map[string]time.Time // by peer address, since when the peer has been healthier without a break
}

// evacuationReason updates w, and returns why this node should move its clients now, or nil.
func (s *Service) evacuationReason(ctx context.Context, w *healthWatch) error {
	if fit := s.checkFit() == nil; fit {
		*w = healthWatch{lastFit: time.Now()}
		return nil
	}
	local := s.peerStatus(nil)
	local.Current = false // also if the node has only just fallen behind
	queriedAt := time.Now()
	since := map[string]time.Time{}
	var stable time.Duration // the longest time for which one peer has been healthier
	for _, addr := range s.healthierPeers(ctx, &local) {
		since[addr] = cmp.Or(w.healthierSince[addr], queriedAt)
		stable = max(stable, time.Since(since[addr])+healthCheckInterval) // each check stands for one interval
	}
	w.healthierSince = since
	// An evacuation continues while any peer is healthier. It starts only after the delays, which are
	// shorter for a stalled disk.
	switch {
	case s.o.Readiness.IsEvacuating() && len(since) > 0,
		local.Stalled && stable >= stallDelay,
		time.Since(w.lastFit) >= evacuationDelay && stable >= stableDelay:
		return s.checkFit() // this node may have recovered while it waited for its peers
	default:
		return nil
	}
}

// checkFit returns why a healthier node should have this node's clients, or nil.
func (s *Service) checkFit() error {
	if s.o.Unfit != nil {
		return s.o.Unfit()
	}
	return cmp.Or(s.o.Ready(), s.o.Stale())
}

func (s *Service) setEvacuating(reason error) {
	evacuate := reason != nil
	if !s.o.Readiness.SetEvacuating(evacuate) {
		return
	}
	if evacuate {
		s.o.Logger.Warn("moving clients to healthier nodes", "error", reason)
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

// healthierPeers returns the addresses of the peers that would serve clients better than this node.
func (s *Service) healthierPeers(ctx context.Context, local *peerStatus) (healthier []string) {
	ctx, cancel := context.WithTimeout(ctx, 2*healthCheckInterval)
	defer cancel()
	faster, stalled := s.diskState()
	// A stalled node starts to evacuate only if a peer's disk is healthy. During an evacuation, the peers'
	// disks are ignored, because one slow probe must not bring the clients back.
	needsFasterDisk := stalled && !s.o.Readiness.IsEvacuating()
	others, _ := s.statuses.Others(ctx, nil) // a missing node is not healthier
	for _, a := range others {
		bothUnwritable := local.Ready && local.Unwritable && a.Value.Unwritable
		bothSlow := needsFasterDisk && !slices.Contains(faster, a.Address)
		sameFault := bothUnwritable || bothSlow
		if !a.Value.Draining && a.Value.healthRank() > local.healthRank() && !sameFault {
			healthier = append(healthier, a.Address)
		}
	}
	return healthier
}
