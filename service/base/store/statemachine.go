package store

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
)

// StateMachine adapts the embedded database to raftlog.Applier.
type StateMachine struct{ Log persistence.Log }

var _ raftlog.Applier = StateMachine{}

// Apply implements raftlog.Applier.
func (m StateMachine) Apply(all []raftlog.Command) (out []raftlog.Answer, err error) {
	defer func() {
		p := recover()
		if cause, ok := p.(error); ok && errors.Is(cause, persistence.ErrUnavailable) {
			err = fmt.Errorf("%w: %w", raftlog.ErrAgain, cause)
		} else if p != nil {
			panic(p)
		}
	}()
	entries := make([]persistence.Entry, len(all))
	for i, c := range all {
		entries[i] = persistence.Entry{Index: c.Index, Data: c.Data}
	}
	out = make([]raftlog.Answer, len(all))
	for i, result := range m.Log.ApplyBatch(entries) { // panics if an entry cannot be applied, which Raft treats as an error
		refusal, _ := errors.AsType[persistence.Refusal](result.Err)
		body, err := json.Marshal(result)
		if err != nil {
			return nil, err
		}
		out[i] = raftlog.Answer{Code: uint16(refusal), Body: body}
	}
	return out, nil
}

// Applied implements raftlog.Applier.
func (m StateMachine) Applied() (uint64, error) { return m.Log.Applied() }

// Snapshot implements raftlog.Applier.
func (m StateMachine) Snapshot() (io.ReadCloser, error) { return m.Log.Snapshot() }

// Restore implements raftlog.Applier.
func (m StateMachine) Restore(r io.Reader) error { return m.Log.Restore(r) }
