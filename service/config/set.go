package config

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// Set is a change set: writes to the configs of one namespace that belong together. It is the one
// way to change several configs. An operation is planned by running it in the context of Plan,
// where its writes are checked and answered as usual, but only recorded. Apply then makes them
// through the journal, or hands them to a draft.
type Set struct {
	Tenant string
	Name   string // what it is, such as "import"
	By     Author
	Writes []*Write
	Extras []Extra
	Halts  bool `json:",omitempty"` // a write that is refused, and not just overtaken, ends it

	// Lock names what no other set may hold meanwhile; "" is nothing.
	Lock string `json:"-"`
	// Anyway applies it without the journal if that cannot be written, as Nacos's routes need no majority.
	Anyway bool `json:"-"`

	s    *Service
	sink func(context.Context, *Write) error // takes the writes of a proposal

	mu   sync.Mutex        // guards the following fields and, while it is planned, Tenant and Writes
	last map[target]string // the digests after the writes so far
	size int
}

type target struct {
	key  Key
	gray string
}

// Write is one step of a Set. It is made only over the version that it was planned for.
type Write struct {
	Key           Key
	Gray          string `json:",omitempty"`
	Before, After string // digests, or ExpectAbsent
	Stored        []byte // Op, in the journal

	Op  persistence.Op `json:"-"`
	Err error          `json:"-"` // after Apply: why it was not made
}

// String returns GROUP/NAME, and the name of a gray copy behind it.
func (w *Write) String() string {
	return strings.TrimSpace(w.Key.Group + "/" + w.Key.DataID + " " + w.Gray)
}

// Extra is what a Set changes besides configs. The Finisher of its kind reads the data.
type Extra struct {
	Kind string
	Data json.RawMessage
	Says []string // what it does, for a reviewer
}

// Finisher does the extras of one kind, on whichever node completes their set. Before and After may
// be nil, and both may run again. An error that Transient knows leaves the set in the journal; any
// other one of Before ends the set with nothing written.
type Finisher struct {
	Before, After func(ctx context.Context, data []byte, out *Applied) error

	// Locks returns the locks that an extra holds besides the Lock of its set. It may be nil.
	// An extra thus keeps its lock when it becomes part of another set, such as that of a draft.
	Locks func(data []byte) []string
}

// Finish registers the Finisher of a kind. Call it before the node serves.
func (s *Service) Finish(kind string, f Finisher) { s.finishers[kind] = f }

// NewSet returns an empty change set.
func (s *Service) NewSet(name, tenant string, by Author) *Set {
	return &Set{s: s, Name: name, Tenant: tenant, By: by, last: map[target]string{}}
}

type setKey struct{}

// Plan returns a context whose changes of configs are added to the set. Several goroutines may use it.
func (c *Set) Plan(ctx context.Context) context.Context { return context.WithValue(ctx, setKey{}, c) }

// Propose returns a context of DryRun in which every planned write goes to each, and nothing is
// stored. The set that it returns collects the extras.
func (s *Service) Propose(ctx context.Context, each func(context.Context, *Write) error) (context.Context, *Set) {
	c := s.NewSet("proposal", "", Author{})
	c.sink = each
	return DryRun(c.Plan(ctx), c.record), c
}

// Add adds an extra.
func (c *Set) Add(kind string, data any, says ...string) error {
	b, err := json.Marshal(data)
	c.Extras = append(c.Extras, Extra{kind, b, says})
	return err
}

// Full reports whether the set should be applied before more is added. A long operation goes on in
// another one, so that its memory and its entry in the journal stay small.
func (c *Set) Full(more int) bool {
	const most, mostBytes = 1000, 4 << 20
	return len(c.Writes) >= most || len(c.Writes) > 0 && c.size+more > mostBytes
}

// record answers an op as the database would, and adds it as a compare-and-set.
func (c *Set) record(ctx context.Context, op persistence.Op) (none persistence.Result, err error) {
	w, want, ok := describe(op)
	if !ok {
		return none, service.Errorf(service.Unsupported, "this operation is not supported in a change set")
	}
	if w.Before, err = c.s.present(ctx, w.Key, w.Gray); err != nil {
		return none, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	w.Before = cmp.Or(c.last[target{w.Key, w.Gray}], w.Before)
	w.After = cmp.Or(w.After, w.Before)
	switch exists := w.Before != ExpectAbsent; {
	case !exists && w.After == ExpectAbsent:
		return none, persistence.ErrNotFound
	case exists && want.absent:
		return none, persistence.ErrExists
	case !exists && want.present, exists && want.md5 != "" && want.md5 != w.Before:
		return none, persistence.ErrConflict
	}
	if w.Op = guarded(op, w.Before); c.sink != nil {
		if err := c.checkPlanned(w); err != nil {
			return none, err
		}
	}
	return none, c.add(ctx, w)
}

func (c *Set) add(ctx context.Context, w *Write) error {
	c.last[target{w.Key, w.Gray}] = w.After
	if c.sink != nil {
		return c.sink(ctx, w)
	}
	if w.Key.Tenant != c.Tenant {
		return bad("a change set cannot span namespaces; send a separate request for each namespace")
	}
	c.Writes, c.size = append(c.Writes, w), c.size+len(contentOf(w.Op))
	return nil
}

// present returns the digest of a copy as the database has it. One that no key opens can be replaced too.
func (s *Service) present(ctx context.Context, k Key, gray string) (string, error) {
	if gray != "" {
		g, err := s.db.Gray(ctx, k, gray)
		if g == nil {
			return ExpectAbsent, service.Stored(err)
		}
		return cmp.Or(g.MD5, ExpectAny), nil
	}
	r, err := s.db.Config(ctx, k)
	if r == nil {
		return ExpectAbsent, service.Stored(err)
	}
	return cmp.Or(r.MD5, ExpectAny), nil // a row that was written by hand may have no digest
}

// precondition is what an op demands of its copy.
type precondition struct {
	md5             string
	absent, present bool
}

func describe(op persistence.Op) (*Write, precondition, bool) {
	switch o := op.(type) {
	case persistence.PublishConfig:
		return &Write{Key: o.ConfigKey, After: cmp.Or(o.MD5, ExpectAny)}, precondition{o.CAS, o.InsertOnly, o.UpdateOnly}, true
	case persistence.PublishGray:
		return &Write{Key: o.ConfigKey, Gray: o.Name, After: cmp.Or(o.MD5, ExpectAny)}, precondition{o.CAS, o.InsertOnly, o.UpdateOnly}, true
	case persistence.UpdateMetadata:
		return &Write{Key: o.ConfigKey}, precondition{}, true
	case persistence.RemoveConfig:
		return &Write{Key: o.ConfigKey, After: ExpectAbsent}, precondition{md5: o.CAS}, true
	case persistence.RemoveGray:
		return &Write{Key: o.ConfigKey, Gray: o.Name, After: ExpectAbsent}, precondition{md5: o.CAS}, o.Name != ""
	}
	return nil, precondition{}, false
}

// guarded returns op as a compare-and-set, with the present time: the history must say when it
// took effect, which after an interruption is long after the plan.
func guarded(op persistence.Op, before string) persistence.Op {
	md5, absent := before, before == ExpectAbsent
	if absent || before == ExpectAny {
		md5 = ""
	}
	switch o := op.(type) {
	case persistence.PublishConfig:
		o.CAS, o.InsertOnly, o.UpdateOnly, o.Time = md5, absent, !absent, time.Now()
		return o
	case persistence.PublishGray:
		o.CAS, o.InsertOnly, o.UpdateOnly, o.Time = md5, absent, !absent, time.Now()
		return o
	case persistence.RemoveConfig:
		o.CAS, o.Time = md5, time.Now()
		return o
	case persistence.RemoveGray:
		o.CAS, o.Time = md5, time.Now()
		return o
	}
	return op
}

func contentOf(op persistence.Op) string {
	switch o := op.(type) {
	case persistence.PublishConfig:
		return o.Content
	case persistence.PublishGray:
		return o.Content
	}
	return ""
}

type completedKey struct{}

// CompletedSet returns the set if ctx belongs to the write that removes a completed set from the
// journal, and nil otherwise. Several nodes may complete a set, but that write takes effect only once.
func CompletedSet(ctx context.Context) *Set {
	c, _ := ctx.Value(completedKey{}).(*Set)
	return c
}

// OnApplied has fn told of each set that this node has completed. Call it before the node serves.
func (s *Service) OnApplied(fn func(context.Context, *Set)) { s.applied = fn }
