package peers

import (
	"context"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer"
)

// locateTimeout limits the search for a holder. It exceeds requestTimeout, because a late response
// fails the user's request, and the search ends as soon as the holder responds.
const locateTimeout = 3 * time.Second

// Locate returns the address of another node that holds an item of node-local state, such as a bulk
// plan. It sends request to all other nodes, and chooses the first node that responds with true.
//
// The address is empty if no other node holds the item. If no holder was found and a node did not
// respond, Locate returns a service.Unavailable error that names the node, and calls the item subject.
func Locate[Q any](ctx context.Context, q *Query[Q, bool], request Q, subject string) (string, error) {
	return q.locate(ctx, request, subject)
}

func (e *endpoint) locate(ctx context.Context, request any, subject string) (string, error) {
	n := e.nodes
	if n.members == nil {
		return "", nil
	}
	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithTimeout(ctx, locateTimeout)
	defer cancel()

	type response struct {
		address string
		holds   bool
		err     error
	}
	running := n.members.View().Peers()
	responses := make(chan response, len(running))
	for i := range running {
		calls.Go(func() {
			holds, err := peer.Call[any, bool](ctx, n.peer, running[i].PeerAddr(), e.rpc, request)
			responses <- response{running[i].Addr, holds, err}
		})
	}
	statuses := Statuses{{Address: n.self, OK: true}}
	for range running {
		r := <-responses
		if r.holds {
			return r.address, nil
		}
		statuses = append(statuses, Answer{Address: r.address, OK: r.err == nil})
	}
	return "", n.addDownMembers(statuses).NotFound(subject)
}
