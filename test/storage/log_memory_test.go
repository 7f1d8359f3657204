package storage

import (
	"net/http"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/server"
	"github.com/pharos-registry/pharos/test/wait"
)

// The replicated log is bounded in bytes: on the nodes that take large publishes, and on one that
// has missed them all. With PHAROS_MEMORY there are 500 of them.
func TestMemoryOfTheLog(t *testing.T) {
	const size, writers = 1 << 20, 4
	publishes := 60
	if os.Getenv("PHAROS_MEMORY") != "" {
		publishes = 500
	}
	nodes := server.StartCluster(t, 3, server.ClusterOptions{Settings: map[string]string{"maxContent": "4MB"}}).Nodes
	away := nodes[2]
	away.Stop()
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			c, end := clientOf(nodes[w%2]), time.Now().Add(10*time.Minute)
			for i := w; i < publishes; {
				switch status, body := c.publish(t.Context(), nameOf(i), textOf(i, size)); {
				case status == http.StatusOK:
					i += writers
				case status != http.StatusServiceUnavailable && status != 0 || time.Now().After(end):
					t.Errorf("publish %d: %d %s", i, status, body)
					return
				default: // the node that left may have been the leader, or the machine is busy
					t.Logf("publish %d is repeated: %s", i, body)
				}
			}
		})
	}
	wg.Wait()
	away.Launch()
	away.WaitReady(5 * time.Minute)
	for _, i := range []int{0, publishes - 1} {
		wait.Equal(t, "the returning node has "+nameOf(i), true, func() bool {
			_, body := clientOf(away).get(t.Context(), nameOf(i))
			return body == textOf(i, size)
		})
	}
	for i, limit := range []int64{200, 200, 150} {
		most, err := server.PeakRSS(nodes[i].PID())
		if err != nil {
			t.Skip(err)
		}
		if t.Logf("node %d: %d MB at most", i+1, most>>20); most>>20 >= limit {
			t.Errorf("node %d had %d MB resident, want less than %d", i+1, most>>20, limit)
		}
	}
}
