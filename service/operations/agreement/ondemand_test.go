package agreement_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/test/support/faketime"
)

// checkNow runs an on-demand check. It returns each difference as "key local remote peer", and the
// peers that could not be compared.
func (n *node) checkNow(ctx context.Context) (mismatched, silent []string) {
	mismatched, silent = []string{}, []string{}
	r := n.Now(ctx)
	for _, d := range r.Differences {
		mismatched = append(mismatched, fmt.Sprint(d.Key, " ", d.Mine, " ", d.Theirs, " ", d.Addr))
	}
	for _, p := range r.Peers {
		if (p.Err != nil) != p.At.IsZero() {
			silent = append(silent, "both: "+p.Addr)
		}
		if p.Err != nil {
			silent = append(silent, p.Addr)
		}
	}
	return mismatched, silent
}

// An on-demand check finds lasting differences, ignores in-flight writes, lists unresponsive peers,
// and repairs nothing.
func TestNow(t *testing.T) {
	t.Parallel()
	withCluster(t, 3, func(l *testCluster) {
		want := func(what string, mismatched, silent []string) {
			t.Helper()
			faketime.Pass(1100 * time.Millisecond) // let the cached checksums expire
			d, s := l.nodes[0].checkNow(l.t.Context())
			if diff := cmp.Diff([][]string{mismatched, silent}, [][]string{d, s}); diff != "" {
				t.Errorf("%s: %s", what, diff)
			}
		}
		none := []string{}
		want("alike", none, none)
		l.nodes[1].set("key7", 99)
		l.nodes[2].set("key8", 0)
		l.nodes[2].set("new", 5)
		calls := l.nodes[0].repairCalls.Load()
		mismatched := []string{"key7 8 99 " + addr(1), "key8 9 0 " + addr(2), "new 0 5 " + addr(2)}
		want("three keys", mismatched, none)
		if l.nodes[0].repairCalls.Load() != calls {
			t.Error("a comparison mends")
		}
		written := time.AfterFunc(1600*time.Millisecond, func() { l.nodes[2].set("key8", 9) })
		want("while one is being written", []string{mismatched[0], mismatched[2]}, none)
		written.Stop()
		l.net.Isolate(host(1), host(0), host(2))
		want("one that is cut off", mismatched[2:], []string{addr(1)})
		l.nodes[2].starting.Store(true)
		want("one that starts", none, []string{addr(1), addr(2)})
		l.nodes[0].starting.Store(true)
		want("itself", none, []string{addr(1), addr(2)})
	})
}
