package peers

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/service"
)

// locateTimeout limits the search for a holder. It exceeds requestTimeout, because a late response
// fails the user's request, and the search ends as soon as the holder responds.
const locateTimeout = 3 * time.Second

// Locate returns the address of another node that holds an item of node-local state, such as a bulk
// plan. It sends the named request, whose handler must return a bool, to all other nodes, and
// chooses the first node that returns true.
//
// The address is empty if no other node holds the item. If no holder was found and a node did not
// respond, Locate returns a service.Unavailable error that names the node, and calls the item subject.
func Locate[Q any](ctx context.Context, n *Nodes, name string, q Q, subject string) (string, error) {
	if n == nil || n.members == nil {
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
	view := n.members.View()
	running := view.Peers()
	responses := make(chan response, len(running))
	for i := range running {
		calls.Go(func() {
			holds, err := peer.Call[Q, bool](ctx, n.peer, running[i].PeerAddr(), rpcPrefix+name, q)
			responses <- response{running[i].Addr, holds, err}
		})
	}
	responded := []string{view.Self}
	for range running {
		r := <-responses
		if r.holds {
			return r.address, nil
		}
		if r.err == nil {
			responded = append(responded, r.address)
		}
	}

	var unreachable []string
	for i := range view.Members {
		if address := view.Members[i].Addr; !slices.Contains(responded, address) {
			unreachable = append(unreachable, address)
		}
	}
	if len(unreachable) == 0 {
		return "", nil
	}
	nodes := strings.Join(unreachable, ", ")
	return "", service.Errorf(service.Unavailable, "%s was not found, but may be on a node that did not respond (%s); try again when the node is reachable",
		subject, nodes).Keyed("holder_unreachable", "nodes", nodes)
}
