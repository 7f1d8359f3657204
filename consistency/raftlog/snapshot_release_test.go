package raftlog

import (
	"io"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// closeCounter counts the calls to Close.
type closeCounter struct {
	io.Reader

	closed int
}

func (c *closeCounter) Close() error {
	c.closed++
	return nil
}

func TestPersistClosesSectionsOnce(t *testing.T) {
	r := &closeCounter{Reader: strings.NewReader("state")}
	s := &snapshot{sections: []section{{kind: 1, r: r}}}
	if err := s.Persist(&raft.DiscardSnapshotSink{}); err != nil {
		t.Fatal(err)
	}
	if r.closed != 1 {
		t.Errorf("after Persist, the section was closed %d times, want 1", r.closed)
	}
	s.Release()
	if r.closed != 1 {
		t.Errorf("after Release, the section was closed %d times, want 1", r.closed)
	}
}
