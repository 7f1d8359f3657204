package node

import (
	"context"
	"net/netip"
	"time"

	"github.com/pharos-registry/pharos/consistency/backlog"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/readiness"
)

const (
	// rpcAnswerDNS returns the response to a relayedQuery, or nothing if the peer is behind too.
	rpcAnswerDNS = "node.answer-dns"
	// dnsRelayTimeout limits the attempts at all peers. Resolvers repeat a query after one to five seconds.
	dnsRelayTimeout = 800 * time.Millisecond
)

type relayedQuery struct {
	Message []byte     `json:"message"`
	Client  netip.Addr `json:"client"`
}

// dnsSubstitute implements dns.Substitute with the peers.
type dnsSubstitute struct{ cluster *clusterPart }

// IsNeeded implements dns.Substitute.
func (s dnsSubstitute) IsNeeded() bool {
	r := s.cluster.readiness
	return r.NeedsSubstitute() && r.Fitness() < readiness.Impaired
}

// Answer implements dns.Substitute.
func (s dnsSubstitute) Answer(ctx context.Context, query []byte, client netip.Addr) []byte {
	p := s.cluster
	if p.readiness.Fitness() == readiness.Behind && p.backlog.Await(ctx, backlog.Patience) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, dnsRelayTimeout)
	defer cancel()
	peers := p.members.View().Peers()
	for i := range peers {
		if peers[i].State != cluster.Up {
			continue
		}
		response, err := peer.Call[relayedQuery, []byte](ctx, p.peer, peers[i].PeerAddr(), rpcAnswerDNS, relayedQuery{query, client})
		if err == nil && response != nil {
			return response
		}
	}
	p.readiness.CountIfStale(readiness.DNS)
	return nil
}

// answerForPeer implements rpcAnswerDNS.
func (p *dnsPart) answerForPeer(ctx context.Context, q relayedQuery) ([]byte, error) {
	if p.cluster.readiness.Fitness() < readiness.Impaired {
		return nil, nil
	}
	return p.server.Answer(ctx, q.Message, q.Client), nil
}
