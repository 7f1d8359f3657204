package clients

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/peers"
)

// Lengths of the lists of the loudest clients. Each node reports more clients than the final list
// has, because a client's requests can be spread over the nodes.
const (
	maxLoudest        = 50
	maxLoudestPerNode = 4 * maxLoudest
)

// requestCounts counts a client's requests in the current and the previous minute.
type requestCounts struct {
	latest            time.Duration // the latest time passed to advance
	inSecond          uint32        // requests in the second that contains latest
	current, previous minuteCounts
}

type minuteCounts struct{ requests, rejected, peak uint32 }

// advance moves the counts forward to at. It returns the latest time that it has seen, because
// concurrent requests are not counted in the order of their arrival.
func (c *requestCounts) advance(at time.Duration) time.Duration {
	if at <= c.latest {
		return c.latest
	}
	if at/time.Second != c.latest/time.Second {
		c.inSecond = 0
	}
	switch at/time.Minute - c.latest/time.Minute {
	case 0:
	case 1:
		c.previous, c.current = c.current, minuteCounts{}
	default:
		c.previous, c.current = minuteCounts{}, minuteCounts{}
	}
	c.latest = at
	return at
}

// add counts one request at the time of the last call to advance.
func (c *requestCounts) add(allowed bool) {
	c.inSecond++
	c.current.requests++
	c.current.peak = max(c.current.peak, c.inSecond)
	if !allowed {
		c.current.rejected++
	}
}

// lastMinute estimates the counts for the 60 seconds before at. It assumes that the requests of the
// previous minute were spread evenly.
func (c *requestCounts) lastMinute(at time.Duration) LoudClient {
	remaining := 1 - (c.advance(at) % time.Minute).Minutes()
	estimate := func(current, previous uint32) int { return int(current) + int(float64(previous)*remaining+0.5) }
	out := LoudClient{Requests: estimate(c.current.requests, c.previous.requests), Rejected: estimate(c.current.rejected, c.previous.rejected)}
	out.Peak = min(out.Requests, int(max(c.current.peak, c.previous.peak)))
	return out
}

// LoudClient holds the recent request counts of a client, as a Limiter identifies it.
type LoudClient struct {
	Address  string `json:"address"`  // "" if the limit applies to the account at all addresses
	Account  string `json:"account"`  // "" for unauthenticated requests
	Requests int    `json:"requests"` // in the last minute, including rejected requests
	Rejected int    `json:"rejected"` // requests over the limit in the last minute
	Peak     int    `json:"peak"`     // the most requests to one node in one second
}

// Loudest lists the clients that sent the most requests to the cluster in the last minute.
type Loudest struct {
	Rate    int            `json:"rate"` // this node's limit in requests per second; 0 if there is none
	Burst   int            `json:"burst"`
	Clients []LoudClient   `json:"items"`
	Nodes   []peers.Answer `json:"nodes"`
}

// Loudest returns the clients with the most requests on all nodes, loudest first.
func (s *Service) Loudest(ctx context.Context) Loudest {
	type key struct{ address, account string }
	var all []LoudClient
	index := map[key]int{}
	merge := func(clients []LoudClient) {
		for _, c := range clients {
			k := key{c.Address, c.Account}
			i, found := index[k]
			if !found {
				index[k], all = len(all), append(all, c)
				continue
			}
			all[i].Requests += c.Requests
			all[i].Rejected += c.Rejected
			all[i].Peak = max(all[i].Peak, c.Peak)
		}
	}
	l := s.o.Limiter
	responses, answers := s.loudestQuery.All(ctx, struct{}{})
	merge(peers.Concat(responses))
	out := Loudest{Clients: append([]LoudClient{}, firstLoudest(all, maxLoudest)...), Nodes: answers}
	if l != nil && l.o.Rate > 0 {
		out.Rate, out.Burst = l.o.Rate, l.o.Burst
	}
	return out
}

// loudest returns this node's loudest clients. A nil Limiter has none.
func (l *Limiter) loudest(now time.Time) []LoudClient {
	if l == nil {
		return nil
	}
	var all []LoudClient
	for i := range l.sets {
		set := &l.sets[i]
		set.mu.Lock()
		for j := range set.clients {
			c := &set.clients[j]
			if row := c.counts.lastMinute(now.Sub(l.start)); row.Requests > 0 {
				row.Address, row.Account = c.address.String(), strings.ToValidUTF8(c.account.String(), "")
				all = append(all, row)
			}
		}
		set.mu.Unlock()
	}
	return firstLoudest(all, maxLoudestPerNode)
}

// firstLoudest sorts clients by their requests, and returns at most the first n.
func firstLoudest(clients []LoudClient, n int) []LoudClient {
	slices.SortFunc(clients, func(a, b LoudClient) int {
		if a.Requests != b.Requests {
			return b.Requests - a.Requests
		}
		return cmp.Or(service.CompareAddresses(a.Address, b.Address), strings.Compare(a.Account, b.Account))
	})
	return clients[:min(len(clients), n)]
}
