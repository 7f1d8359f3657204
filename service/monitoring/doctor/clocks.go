package doctor

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
)

const clockCheckInterval = 15 * time.Second

// readClock returns the minimum offset of a member's clock from the local clock.
func (s *Service) readClock(ctx context.Context, m *cluster.Member) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	sent := s.o.Now()
	remoteTime, err := peer.Call[struct{}, time.Time](ctx, s.o.Peer, m.PeerAddr(), rpcClock, struct{}{})
	if err != nil {
		return 0, err
	}
	return offsetFromInterval(remoteTime, sent, s.o.Now()), nil
}

// WatchClock returns a source for alarm.Service.Watch that reports whether this node's clock is
// skewed, and the loop that keeps the source current. It requires a cluster.
func (s *Service) WatchClock() (source func() []alarm.Finding, run func(context.Context) error) {
	var last atomic.Pointer[Findings]
	last.Store(new(Findings))
	return func() []alarm.Finding { return last.Load().Watched() }, func(ctx context.Context) error {
		for {
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(clockCheckInterval):
				last.Store(new(s.checkOwnClock(ctx)))
			}
		}
	}
}

func (s *Service) checkOwnClock(ctx context.Context) (found Findings) {
	others := s.o.Members.View().Peers()
	links := make([]linkProbe, len(others))
	var wg sync.WaitGroup
	for i := range others {
		wg.Go(func() {
			ahead, err := s.readClock(ctx, &others[i])
			links[i] = linkProbe{To: others[i].Addr, Answers: err == nil, Ahead: ahead}
		})
	}
	wg.Wait()
	found.checkClocks(&nodeReport{Node: s.o.Self, Links: links})
	return slices.DeleteFunc(found, func(f Finding) bool { return f.Node != s.o.Self })
}
