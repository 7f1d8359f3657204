package raftlog_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/raftlog"
)

// op is a test command. It sets Key to Value; with CAS, only if the current value is Old.
type op struct {
	Key, Value string
	CAS        bool
	Old        string
	Poison     bool // makes Apply panic
}

const codeCASFailed = 7

// disk is a key-value Applier that survives restarts. It retains a few earlier states, to which a
// simulated crash can roll back.
type disk struct {
	mu       sync.Mutex // guards the following fields
	state    diskState
	history  []diskState
	fail     error // if not nil, returned by Apply
	restores int   // number of calls to Restore

	restoreDelay time.Duration // duration of Restore
}

type diskState struct {
	Applied uint64
	Values  map[string]string
	Chain   uint64 // hash chain over all applied commands, in order
	Count   int
	Cluster string // the cluster ID
}

var _ raftlog.Applier = (*disk)(nil)

func newDisk() *disk { return &disk{state: diskState{Values: map[string]string{}}} }

// Apply implements raftlog.Applier.
func (d *disk) Apply(cmds []raftlog.Command) ([]raftlog.Answer, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.fail != nil {
		return nil, d.fail
	}
	next := d.state
	next.Values = maps.Clone(next.Values)
	var out []raftlog.Answer
	for _, c := range cmds {
		if c.Index <= d.state.Applied || c.Index < next.Applied {
			return nil, fmt.Errorf("entry %d after %d", c.Index, d.state.Applied)
		}
		var o op
		if err := o.decode(c.Data); err != nil {
			return nil, err
		}
		if o.Poison {
			panic("poison")
		}
		out = append(out, next.run(o))
		h := fnv.New64a()
		_, _ = fmt.Fprint(h, next.Chain, c.Index, string(c.Data))
		next.Chain, next.Applied, next.Count = h.Sum64(), c.Index, next.Count+1
	}
	d.history = append(d.history, d.state)
	if len(d.history) > 8 {
		d.history = d.history[1:]
	}
	d.state = next
	return out, nil
}

func (s *diskState) run(o op) raftlog.Answer {
	if old := s.Values[o.Key]; o.CAS && old != o.Old {
		return raftlog.Answer{Code: codeCASFailed, Body: []byte(old)}
	}
	s.Values[o.Key] = o.Value
	return raftlog.Answer{Body: []byte(o.Key)}
}

// Applied implements raftlog.Applier.
func (d *disk) Applied() (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.state.Applied, nil
}

// Snapshot implements raftlog.Applier.
func (d *disk) Snapshot() (io.ReadCloser, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	b, err := json.Marshal(d.state)
	return io.NopCloser(bytes.NewReader(b)), err
}

// Restore implements raftlog.Applier.
func (d *disk) Restore(r io.Reader) error {
	var s diskState
	if err := json.NewDecoder(r).Decode(&s); err != nil {
		return err
	}
	time.Sleep(d.restoreDelay)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.state, d.history = s, nil
	d.restores++
	return nil
}

func (d *disk) get(key string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.state.Values[key]
}

func (d *disk) currentState() diskState {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.state
}

// rollBack reverts to an earlier state, like a crash that loses unsynced transactions.
func (d *disk) rollBack(pick func(int) int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.history) > 0 {
		i := pick(len(d.history))
		d.state, d.history = d.history[i], slices.Clone(d.history[:i])
	}
}

var errDisk = errors.New("no space left on device")

// encode appends Value after the JSON, because encoding megabytes is slow under the race detector.
func (o *op) encode() ([]byte, error) {
	head := *o
	head.Value = ""
	b, err := json.Marshal(head)
	return append(append(b, '\n'), o.Value...), err
}

func (o *op) decode(data []byte) error {
	head, value, _ := bytes.Cut(data, []byte("\n"))
	err := json.Unmarshal(head, o)
	o.Value += string(value)
	return err
}
