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

// Set is a change set: a group of config writes in one namespace. An operation on several configs
// first runs in the context returned by Plan, where its writes are validated and return their usual
// results, but are only recorded. Apply then performs the writes through the journal, or adds them
// to a change request.
type Set struct {
	Tenant string
	Name   string // the operation, such as "import"
	By     Author // the author
	Writes []*Write
	Extras []Extra
	Halts  bool `json:",omitempty"` // stop on error: abort at the first write that fails for a reason other than a conflict

	// Lock, if not empty, names a lock that this set holds while it is in the journal. It excludes
	// the other sets in the namespace that need the same lock.
	Lock string `json:"-"`
	// Anyway makes journaling best-effort: if the journal is unavailable, the set is applied
	// without it. Nacos endpoints set Anyway because they must work without a quorum.
	Anyway bool `json:"-"`

	s    *Service
	sink func(context.Context, *Write) error // receives the planned writes; set only by NewDryRunSet

	mu           sync.Mutex            // guards the following fields and, during planning, Tenant and Writes
	plannedMD5   map[versionRef]string // the MD5 of each version after the writes planned so far
	contentBytes int

	quotas *quotaCheck // checks the planned writes
}

type versionRef struct {
	key  Key
	gray string
}

// Write is one step of a Set. It succeeds only if its target is unchanged since planning.
type Write struct {
	Key           Key
	Gray          string `json:",omitempty"`
	Before, After string // the version's MD5 before and after the write, or ExpectAbsent
	Stored        []byte // Op, serialized for the journal
	// Modified is the main version's modification time before the write, if it exists and no earlier write
	// of the set changes it. A retry from the journal requires it; see forRetry.
	Modified time.Time `json:",omitzero"`

	Op  persistence.Op `json:"-"`
	Err error          `json:"-"` // set by Apply if the write was skipped or is outstanding

	isWritten bool
}

// String returns GROUP/DATAID, followed by the canary name if there is one.
func (w *Write) String() string {
	return strings.TrimSpace(w.Key.Group + "/" + w.Key.DataID + " " + w.Gray)
}

// Extra is a non-config change in a Set, such as a write to a service's record. The Finisher for
// Kind interprets Data.
type Extra struct {
	Kind string
	Data json.RawMessage
	Says []string // a human-readable description of the change, for a reviewer
	// Repeatable means that Data depends on no earlier state, so its author can submit it again.
	// If the content of a rollout changes on resubmission, its MD5 is replaced wherever Data has it.
	Repeatable bool `json:",omitempty"`
	// Bookkeeping means that the extra only describes the config writes, so a resubmission drops it.
	Bookkeeping bool `json:",omitempty"`
}

// Finisher is the handler for one kind of Extra. It runs on the node that completes the set: Before
// runs before the config writes, and After runs after them. Each may be nil, and must be
// idempotent. A [Transient] error leaves the set in the journal for a retry. Any other error from
// Before cancels the set before any config is written.
type Finisher struct {
	Before, After func(ctx context.Context, data []byte, out *Applied) error

	// Locks returns the locks that an extra holds in addition to its set's Lock. The extra retains
	// these locks when it becomes part of another set, such as a change request. Locks may be nil.
	Locks func(data []byte) []string

	// Derive returns the data of an extra that a set's writes imply, or nil. Apply calls it for each
	// set that has no extra of this kind. Derive may be nil.
	Derive func(ctx context.Context, set *Set) ([]byte, error)

	// Divide returns the share of an extra's data that belongs to one part of a divided set, or nil. If Divide
	// is nil, the last part gets the whole extra.
	Divide func(data []byte, part Part) ([]byte, error)
}

// Finish registers f as the handler for one kind of Extra. Call it before the node serves requests.
func (s *Service) Finish(kind string, f Finisher) { s.finishers[kind] = f }

// NewSet returns an empty change set.
func (s *Service) NewSet(name, tenant string, author Author) *Set {
	return &Set{s: s, Name: name, Tenant: tenant, By: author, plannedMD5: map[versionRef]string{}, quotas: s.newQuotaCheck()}
}

// NewDryRunSet returns the [service.Recorder] for a dry run. That set calls onWrite with every planned write
// instead of retaining it, and collects the non-config changes in its Extras field. It cannot be applied.
func (s *Service) NewDryRunSet(onWrite func(context.Context, *Write) error) *Set {
	set := s.NewSet("proposal", "", Author{})
	set.sink = onWrite
	return set
}

// Plan returns a context whose [service.Plan] adds config writes to the set. Several goroutines may write
// in that context concurrently.
func (s *Set) Plan(ctx context.Context) context.Context {
	ctx, _ = service.WithPlan(ctx, service.ForChangeSet, s)
	return ctx
}

// plannedSet returns the set that receives the config writes of ctx, or nil.
func plannedSet(ctx context.Context) *Set {
	set, _ := service.PlanOf(ctx).Configs().(*Set)
	return set
}

// Add appends an Extra with the JSON encoding of data.
func (s *Set) Add(kind string, data any, descriptions ...string) error {
	b, err := json.Marshal(data)
	s.Extras = append(s.Extras, Extra{Kind: kind, Data: b, Says: descriptions})
	return err
}

// Full reports whether the set should be applied before adding a write whose content has nextBytes
// bytes. A long operation continues in a new set, which bounds its memory and the size of the
// journal entry.
func (s *Set) Full(nextBytes int) bool {
	const maxWrites, maxBytes = 1000, 4 << 20
	return len(s.Writes) >= maxWrites || (len(s.Writes) > 0 && s.contentBytes+nextBytes > maxBytes)
}

// Record adds op to the set as a compare-and-set. It returns the error that the database would
// return after the writes planned so far. It implements [service.Recorder], and bypasses the approval
// gate, so an operation must write through the Service instead.
func (s *Set) Record(ctx context.Context, op persistence.Op) (err error) {
	w, want, ok := writeFromOp(op)
	if !ok {
		return service.Errorf(service.Unsupported, "this operation is not supported in a change set")
	}
	if w.Before, w.Modified, err = s.s.storedVersion(ctx, w.Key, w.Gray); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// A write that is already planned for this version takes precedence over the stored state.
	if planned, ok := s.plannedMD5[versionRef{w.Key, w.Gray}]; ok {
		w.Before, w.Modified = planned, time.Time{}
	}
	w.After = cmp.Or(w.After, w.Before) // After is empty for a metadata update, which leaves the MD5 unchanged
	switch exists := w.Before != ExpectAbsent; {
	case !exists && w.After == ExpectAbsent:
		return persistence.ErrNotFound
	case exists && want.absent:
		return persistence.ErrExists
	case !exists && want.present, exists && want.md5 != "" && want.md5 != w.Before:
		return persistence.ErrConflict
	}
	w.Op = asCompareAndSet(op, w.Before)
	if s.sink != nil {
		if err := s.checkPlanned(w); err != nil {
			return err
		}
	}
	return s.add(ctx, w)
}

func (s *Set) add(ctx context.Context, w *Write) error {
	s.plannedMD5[versionRef{w.Key, w.Gray}] = w.After
	if s.sink != nil {
		return s.sink(ctx, w)
	}
	if w.Key.Tenant != s.Tenant {
		return badParamf("a change set cannot span namespaces; send a separate request for each namespace").Because("one_namespace")
	}
	s.Writes = append(s.Writes, w)
	s.contentBytes += len(contentOf(w.Op))
	return nil
}

// storedVersion returns the MD5 of a version in the database, ExpectAbsent if the version does not
// exist, or ExpectAny if its row has no MD5. For a main version, it also returns the modification time.
// It ignores content errors, so that a version that cannot be decrypted can still be replaced.
func (s *Service) storedVersion(ctx context.Context, k Key, gray string) (md5 string, modified time.Time, _ error) {
	if gray != "" {
		g, err := s.db.Gray(ctx, k, gray)
		if g == nil {
			return ExpectAbsent, modified, service.Stored(err)
		}
		return cmp.Or(g.MD5, ExpectAny), modified, nil
	}
	r, err := s.readRow(ctx, k)
	if r == nil {
		return ExpectAbsent, modified, service.Stored(err)
	}
	return cmp.Or(r.MD5, ExpectAny), r.Modified, nil // a manually inserted row may have no MD5
}

// precondition is the state that an op requires of the version that it writes.
type precondition struct {
	md5             string // the required MD5; empty if any is accepted
	absent, present bool   // the version must not exist, or must exist
}

// writeFromOp returns the Write for op and its precondition. It reports false if a change set does
// not support op.
func writeFromOp(op persistence.Op) (*Write, precondition, bool) {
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

// asCompareAndSet returns op with expectedMD5, which may be ExpectAbsent or ExpectAny, as its
// precondition. It also sets the op's time to now, because the history must show when the op took
// effect, which may be long after planning. A metadata update is returned unchanged.
func asCompareAndSet(op persistence.Op, expectedMD5 string) persistence.Op {
	md5, absent := expectedMD5, expectedMD5 == ExpectAbsent
	if absent || expectedMD5 == ExpectAny {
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

// forRetry returns op with the precondition that its config still has the given modification time. After a set
// has failed, an operator may publish the earlier content again, which the MD5 does not show.
func forRetry(op persistence.Op, modified time.Time) persistence.Op {
	switch o := op.(type) {
	case persistence.PublishConfig:
		o.LastModified = modified
		return o
	case persistence.RemoveConfig:
		o.LastModified = modified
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

// OnApplied registers fn to be called for each set that this node completes. Call it before the
// node serves requests.
func (s *Service) OnApplied(fn func(context.Context, *Set)) { s.onApplied = fn }
