package naming_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// forget removes records from one node without creating tombstones.
func (n *node) forget(ids ...string) {
	for _, id := range ids {
		rec, _ := n.s.Encode(id)
		rec.Gone = true
		n.s.Merge(addr(n.i), []distro.Record{rec})
	}
}

// newSnapshotSource returns two nodes with small services and a service that spans several pages.
func newSnapshotSource(t *testing.T) *testCluster {
	t.Helper()
	l := newTestCluster(t, 2)
	for i := range 1500 {
		r := reg(fmt.Sprint("s", min(i/10, 50)), fmt.Sprintf("1.1.%d.%d", i/256, i%256), 80, meta(fmt.Sprintf(`{"v":"%d%s"}`, i%7, strings.Repeat("x", 600))))
		if err := l.nodes[0].s.Register(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
	return l
}

// A load preserves each record's revision, home, data and heartbeat time, and includes tombstones.
func TestSnapshotCopiesEveryRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSnapshotSource(t)
		source, n := l.nodes[0], l.nodes[1]
		source.s.Connect("conn", "2.2.2.1")
		if err := source.s.Publish("conn", keyOf("batch"), []naming.Registration{*reg("batch", "2.2.2.1", 80), *reg("batch", "2.2.2.2", 80)}); err != nil {
			t.Fatal(err)
		}
		l.send(0, "del", "s0", "1.1.0.0")
		faketime.Pass(11 * time.Second)
		ids := slices.Sorted(slices.Values(idsOf(source.s)))
		source.forget(ids[len(ids)-2]) // leaves a batch without slot 0
		n.forget(ids...)
		ids = idsOf(source.s)
		if len(ids) != 1500 || len(idsOf(n.s)) != 0 {
			t.Fatalf("before the load, the nodes have %d and %d records", len(ids), len(idsOf(n.s)))
		}

		if count, err := n.syncer.Pull(t.Context(), addr(0)); err != nil || count != len(ids)+1 {
			t.Fatalf("loaded %d records, want %d and a tombstone: %v", count, len(ids), err)
		}
		for _, id := range ids {
			want, _ := source.s.Encode(id)
			got, _ := n.s.Encode(id)
			if got.Rev != want.Rev || got.Home != want.Home || !got.Heard.Equal(want.Heard) || !bytes.Equal(got.Data, want.Data) {
				t.Fatalf("got %+v, want %+v", got, want)
			}
		}
	})
}

// A node has the unchanged instances when it becomes ready, although the source's tables and lists
// shift between pages.
func TestSnapshotDuringChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSnapshotSource(t)
		source := l.nodes[0].s
		unchanged := idsOf(source)
		l.nodes[1].stop()
		l.net.Delay(peerAt(0), peerAt(1), 20*time.Millisecond)
		l.startAgain(1)
		n := l.nodes[1]
		for i := 0; !n.syncer.Ready(); i++ {
			for _, err := range []error{
				source.Register(t.Context(), reg(fmt.Sprint("new", i), "1.0.0.1", 80)),
				source.Register(t.Context(), reg("s50", "1.0.0.1", uint16(i+2))),
				source.Deregister(t.Context(), reg("s50", "1.0.0.1", uint16(i+1))),
			} {
				if err != nil {
					t.Fatal(err)
				}
			}
			faketime.Pass(5 * time.Millisecond)
		}
		for _, id := range unchanged {
			if _, ok := n.s.Encode(id); !ok {
				t.Fatalf("the node is ready without %q", id)
			}
		}
		l.waitForList("s50", l.nodes[0].list("s50"), time.Second)
	})
}

// A source serves only the next page of a pass, so a load cannot skip instances unnoticed.
func TestSnapshotPagesAreSequential(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSnapshotSource(t)
		for _, tt := range []struct {
			name     string
			wait     time.Duration
			id, page byte
			rejected bool
		}{
			{"next page", 0, 7, 1, false},
			{"skipped page", 0, 7, 2, true},
			{"another pass", 0, 8, 1, true},
			{"abandoned pass", 70 * time.Second, 7, 1, true},
		} {
			if _, err := l.nodes[1].peer.Call(t.Context(), peerAt(0), "distro.snapshot", []byte{1, 7, 0}); err != nil {
				t.Fatal(err)
			}
			faketime.Pass(tt.wait)
			_, err := l.nodes[1].peer.Call(t.Context(), peerAt(0), "distro.snapshot", []byte{1, tt.id, tt.page})
			if (err != nil) != tt.rejected || (tt.rejected && peer.CodeOf(err) < peer.FirstFree) {
				t.Errorf("%s: got %v", tt.name, err)
			}
		}
	})
}

func TestMalformedSnapshotPage(t *testing.T) {
	const first, repeat = "\x01k\x00\x05\x01\x00\x01\x01v\x00\x01\x00", "\x00\x01\x00\x05\x01\x00"
	if recs, err := naming.DecodeSnapshotPage([]byte(first + repeat)); err != nil || len(recs) != 2 || recs[1].ID != "k" || string(recs[1].Data) != "v" {
		t.Fatalf("valid page: got %+v and %v", recs, err)
	}
	for name, page := range map[string]string{
		"truncated":         first[:len(first)-1],
		"suffix of nothing": repeat,
		"tombstone":         "\x01k\x00\x02\x02\x01\x00\x01\x00",
		"too large":         first + strings.Repeat(repeat, 50_000),
	} {
		if _, err := naming.DecodeSnapshotPage([]byte(page)); err == nil {
			t.Errorf("%s: the page was accepted", name)
		}
	}
}
