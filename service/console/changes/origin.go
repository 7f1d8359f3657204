package changes

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/base/audit"
)

// origin holds the fields of a write's events that cannot be derived from its op, such as the
// author and the time. It is attached to the op's Raft log entry as an annotation, so that every
// node that applies the entry records the same events.
type origin struct {
	ID      string `json:"id"`
	At      int64  `json:"at"`
	Node    string `json:"node"`
	Act     string `json:"act"`
	User    string `json:"user,omitempty"`
	Address string `json:"address,omitempty"`
	Job     string `json:"job,omitempty"`
	Call    string `json:"call,omitempty"`
	Note    string `json:"note,omitempty"`
	NoUndo  bool   `json:"noUndo,omitempty"`
	Timed   bool   `json:"timed,omitempty"`

	Protective bool `json:"protective,omitempty"`

	Set *Event `json:"set,omitempty"` // the change set that the op completes
}

func (s *Service) originOf(act *audit.Act) *origin {
	return &origin{
		At: time.Now().UnixMilli(), Node: s.o.Peers.Self(), Protective: act.Protective,
		Act: act.ID, User: act.User, Address: act.Address, Job: act.Job, Call: act.Call, Note: act.Note, NoUndo: act.NoUndo, Timed: act.TimedStep,
	}
}

// attribute fills in who caused an event, where and when.
func (o *origin) attribute(e *Event) {
	e.At = o.At
	e.Node = o.Node
	e.Act = o.Act
	e.TimedStep = o.Timed
	e.Protective = o.Protective
	e.User = cmp.Or(e.User, o.User)
	e.Address = o.Address
	e.Job = o.Job
	e.Call = o.Call
	e.Note = o.Note
	// Copy the names, because the event outlives the request.
	x := &e.Subject
	*x = newSubject(x.Kind, strings.Clone(x.Namespace), strings.Clone(x.Group), strings.Clone(x.Name), strings.Clone(x.Part))
}

// entryHooks returns the hooks that record the events of an annotated log entry on this node.
func (s *Service) entryHooks(op persistence.Op, annotation []byte) (h persistence.Hooks) {
	var from origin
	if err := json.Unmarshal(annotation, &from); err != nil {
		s.o.Log.Error("invalid annotation in a log entry; the change is missing from the change history", "error", err)
		return h
	}
	var events []*Event
	// observe reads the state before the write. The function that it returns reads the state afterward, and
	// sets events.
	observe := func(ctx context.Context) func(context.Context, persistence.Result) {
		after := s.prepareWrite(ctx, op, &from)
		return func(ctx context.Context, r persistence.Result) {
			if after != nil {
				events = after(ctx, r)
			}
		}
	}
	// One transaction applies several entries. To see the effect of this entry alone, a subject in
	// the database is read inside the transaction, before and after the entry's write. A subject in
	// memory is read before and after the entry's observers run.
	if readsDatabase(op) {
		h.Write = observe
		observe = nil // h.Notify then only records the events
	}
	h.Notify = func(ctx context.Context) func(context.Context, persistence.Result) {
		after := func(context.Context, persistence.Result) {}
		if observe != nil {
			after = observe(ctx)
		}
		return func(ctx context.Context, r persistence.Result) {
			after(ctx, r)
			s.recordApplied(&from, events)
		}
	}
	return h
}

// readsDatabase reports whether the subject of an op is read from the database rather than from memory.
func readsDatabase(op persistence.Op) bool {
	switch op.(type) {
	case persistence.UpdateMetadata, persistence.CreateTenant, persistence.UpdateTenant, persistence.RemoveTenant, persistence.PutPolicy,
		persistence.PutService, persistence.RemoveService, persistence.PutCluster:
		return true
	}
	return false
}

// recordApplied adds the events of a log entry. It does not wait for the disk.
func (s *Service) recordApplied(from *origin, events []*Event) {
	for i, e := range events {
		from.attribute(e)
		e.ID = from.ID
		if i > 0 {
			e.ID = fmt.Sprintf("%s_%05d", from.ID, i)
		}
		if s.log.add(e) {
			s.o.Changed(e)
		}
	}
	if len(events) > 0 {
		s.saves.Go(s.save)
	}
}
