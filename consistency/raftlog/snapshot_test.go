package raftlog

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/hashicorp/raft"
)

// An incomplete snapshot must never be stored, because Raft then discards the entries that it
// should contain.
func TestSnapshotIsDiscardedAfterReadError(t *testing.T) {
	for name, cause := range map[string]error{
		"failed read":      io.ErrClosedPipe,
		"truncated source": io.ErrUnexpectedEOF,
		"wrapped EOF":      fmt.Errorf("failed to copy the database: %w", io.EOF),
	} {
		t.Run(name, func(t *testing.T) {
			snaps, err := raft.NewFileSnapshotStore(t.TempDir(), 1, io.Discard)
			if err != nil {
				t.Fatal(err)
			}
			sink, err := snaps.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, nil)
			if err != nil {
				t.Fatal(err)
			}
			s := &snapshot{sections: []section{{KindDB, io.NopCloser(io.MultiReader(strings.NewReader("partial"), iotest.ErrReader(cause)))}}}
			if err := s.Persist(sink); err == nil || !strings.Contains(err.Error(), cause.Error()) {
				t.Errorf("got %v, want %v", err, cause)
			}
			if list, err := snaps.List(); err != nil || len(list) != 0 {
				t.Errorf("%d snapshots are stored: %v", len(list), err)
			}
		})
	}
}

func TestRestoreValidatesSnapshot(t *testing.T) {
	const header = "PHSN\x01\x00\x00\x00\x02{}"
	const chunks = "\x00\x00\x00\x01x\x00\x00\x00\x00"
	for _, tt := range []struct{ name, data, want string }{
		{"ignorable kind", header + "\x81" + chunks + "\x00", ""},
		{"unknown kind", header + "\x02" + chunks + "\x00", "unknown kind 2; upgrade this node"},
		{"wrong magic", "XXXX" + header[4:] + "\x00", "malformed Raft snapshot"},
		{"later version", "PHSN\x02" + header[5:] + "\x00", "unknown version 2"},
		{"oversized header", "PHSN\x01\x00\x01\x00\x01", "malformed Raft snapshot"},
		{"oversized chunk", header + "\x81\x00\x10\x00\x01", "malformed Raft snapshot"},
		{"truncated section", header + "\x81" + chunks[:5], "unexpected EOF"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			err := new(Node).restore(strings.NewReader(tt.data))
			if (err == nil) != (tt.want == "") || (err != nil && !strings.Contains(err.Error(), tt.want)) {
				t.Errorf("got %v, want %q", err, tt.want)
			}
		})
	}
}
