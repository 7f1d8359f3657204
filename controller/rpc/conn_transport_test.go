package rpc

import (
	"testing"
	"time"
)

// The cluster would treat two clients with the same ID as one, and one of them would lose its
// instances.
func TestIDsDifferBetweenNodes(t *testing.T) {
	const nodes, each = 3, 100
	ids, now := map[string]bool{}, time.Now()
	for place := range nodes {
		s := &Server{o: Options{Place: func() (int, int) { return place, nodes }}}
		for range each {
			ids[s.nextID("127.0.0.1:40000", now)] = true
		}
	}
	if len(ids) != nodes*each {
		t.Errorf("%d ids for %d connections from one port of a proxy", len(ids), nodes*each)
	}
}
