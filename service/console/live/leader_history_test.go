package live_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/service/console/live"
)

func TestLeaderHistory(t *testing.T) {
	t.Parallel()
	start := time.Unix(1_800_000_000, 0)
	at := func(s int) time.Time { return start.Add(time.Duration(s) * time.Second) }
	var l live.Leaders
	if l.Observe(live.Lead{At: at(0)}) || l.Last() != (live.Lead{}) {
		t.Error("that no node leads yet is news")
	}
	seen := []live.Lead{{at(1), "a", 1}, {at(2), "a", 1}, {at(3), "", 2}, {at(4), "", 3}, {at(5), "b", 3}, {at(6), "a", 4}}
	var changes []string
	for _, x := range seen {
		if l.Observe(x) {
			changes = append(changes, x.Leader)
		}
	}
	if diff := cmp.Diff([]string{"a", "", "b", "a"}, changes); diff != "" {
		t.Error(diff)
	}
	if l.Last() != seen[5] {
		t.Errorf("%+v", l.Last())
	}
	if diff := cmp.Diff([]live.Lead{seen[2], seen[4]}, l.Between(at(2), at(5))); diff != "" {
		t.Error(diff)
	}
	for i := range 1000 {
		l.Observe(live.Lead{At: at(10 + i), Leader: string(rune('a' + i%2))})
	}
	if all := l.Between(at(0), at(5000)); len(all) != 200 || all[199] != l.Last() {
		t.Errorf("%d changes are kept", len(all))
	}
}
