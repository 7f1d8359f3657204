package cluster

import (
	"fmt"
	"testing"
)

func TestRosterMerge(t *testing.T) {
	const known, unknown = "node0:8848", "other:8848"
	joined := rosterEntry{Stamp: 10, ID: "id"}
	for _, tt := range []struct {
		name    string
		size    int
		addr    string
		entry   rosterEntry
		adopted bool
	}{
		{"new member", maxMembers - 1, unknown, joined, true},
		{"invalid address", 1, "no port", joined, false},
		{"earlier removal", 1, known, rosterEntry{Stamp: 9, Left: true}, false},
		{"simultaneous removal", 1, known, rosterEntry{Stamp: 10, Left: true}, true},
		{"new member of a full roster", maxMembers, unknown, joined, false},
		{"removal from a full roster", maxMembers, known, rosterEntry{Stamp: 11, Left: true}, true},
		{"later join in a full roster", maxMembers, known, rosterEntry{Stamp: 11, ID: "new"}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := roster{}
			for i := range tt.size {
				r[fmt.Sprintf("node%d:8848", i)] = joined
			}
			changed := r.merge(roster{tt.addr: tt.entry})
			if adopted := r[tt.addr] == tt.entry; changed != tt.adopted || adopted != tt.adopted {
				t.Errorf("changed = %t, adopted = %t, want %t", changed, adopted, tt.adopted)
			}
		})
	}
}
