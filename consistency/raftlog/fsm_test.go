package raftlog

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

func TestApplySkipsOnlyIgnorableKinds(t *testing.T) {
	for _, tt := range []struct {
		name, entry, want string
		applied           uint64
	}{
		{"ignorable kind", "\x01\x82x", "", 7},
		{"unknown kind", "\x01\x02x", "log entry 7: unknown kind 2; upgrade this node", 0},
		{"unknown format", "\x09\x01x", "log entry 7: malformed Raft log entry: unknown format 9", 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := new(Node)
			_, err := n.apply([]*raft.Log{{Index: 7, Type: raft.LogCommand, Data: []byte(tt.entry)}})
			if (err == nil) != (tt.want == "") || (err != nil && !strings.Contains(err.Error(), tt.want)) {
				t.Errorf("got %v, want %q", err, tt.want)
			}
			if got := n.Applied(); got != tt.applied {
				t.Errorf("applied index = %d, want %d", got, tt.applied)
			}
		})
	}
}
