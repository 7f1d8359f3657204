package changes

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

// maxStateBytes limits the combined size of an event's Before and After. A larger change is
// recorded without its states, and cannot be undone from the change history.
const maxStateBytes = 32 << 10

// Watch implements store.Observer. If ctx carries an audit.Act, it records the events that result from op. If the
// write goes through the Raft log, each node instead records the events when it applies the entry.
func (s *Service) Watch(ctx context.Context, op persistence.Op, next store.Next) (persistence.Result, error) {
	act := audit.ActOf(ctx)
	if act == nil {
		return next.Write(ctx, op)
	}
	if put, ok := op.(persistence.PutDocument); ok && put.Author == "" && s.o.Records.Find(put.Kind) != nil {
		put.Author = act.User
		op = put
	}
	from := s.originOf(act)
	if c := config.CompletedSet(ctx); c != nil {
		from.Set = eventOfSet(ctx, c)
	}
	after := s.prepareWrite(ctx, op, from)
	if after == nil {
		return next.Write(ctx, op)
	}
	var annotation persistence.Annotation
	writeCtx := ctx
	if !inConfigHistory(op) {
		from.ID = s.log.reserveID()
		annotation.Data, writeCtx = encode(from), persistence.WithAnnotation(ctx, &annotation)
	}
	r, err := next.Write(writeCtx, op)
	if err != nil { // if the entry commits despite the error, the nodes record it when they apply it
		return r, err
	}
	act.Wrote("", "")
	s.auditGuard(act, op)
	if events := after(context.WithoutCancel(ctx), r); !annotation.Logged {
		s.record(act, events...)
	} else if len(events) > 0 {
		s.attributeAndAudit(act, events)
		s.saveSoon()
	}
	return r, nil
}

// prepareWrite reads the state that op is about to change, and returns a function that builds the
// events after the write. That function sets each event's action and drops oversized states. If op
// completes a change set, the only event is from.Set. prepareWrite returns nil for an op that the
// change history does not track.
func (s *Service) prepareWrite(ctx context.Context, op persistence.Op, from *origin) eventsFunc {
	if from.Set != nil {
		return fixedEvents(from.Set)
	}
	if o, ok := op.(persistence.PublishConfig); ok && strings.HasSuffix(from.Call, "/gray/promote") {
		return fixedEvents(s.promotionEvent(o.ConfigKey))
	}
	after := s.prepareEvents(ctx, op, from)
	if after == nil {
		return nil
	}
	return func(ctx context.Context, r persistence.Result) []*Event {
		events := after(ctx, r)
		for _, e := range events {
			e.Action = cmp.Or(e.Action, actionOf(e.Before, e.After))
			e.Undoable = e.Undoable && !from.NoUndo
			if len(e.Before)+len(e.After) > maxStateBytes {
				e.Before, e.After, e.Undoable = redactState(e.Before), redactState(e.After), false
			}
		}
		return events
	}
}

// inConfigHistory reports whether an op writes rows of config history, which are its events.
func inConfigHistory(op persistence.Op) bool {
	switch op.(type) {
	case persistence.PublishConfig, persistence.RemoveConfig, persistence.ConfigBatch, persistence.PublishGray, persistence.RemoveGray,
		persistence.ImportHistory, persistence.ImportHistories:
		return true
	}
	return false
}

// eventsFunc is called after a successful write and returns its events.
type eventsFunc func(context.Context, persistence.Result) []*Event

// opaqueState returns the state of a subject that exists but whose details are not recorded.
func opaqueState() json.RawMessage { return json.RawMessage("{}") }

// redactState replaces an existing state with opaqueState, and leaves nil unchanged.
func redactState(state json.RawMessage) json.RawMessage {
	if state == nil {
		return nil
	}
	return opaqueState()
}

func encode[T any](v *T) json.RawMessage {
	if v == nil {
		return nil
	}
	b, err := json.Marshal(v)
	if err != nil {
		return opaqueState()
	}
	return b
}

// prepareEvents reads the state that an op is about to change, and returns a function that builds
// the events after the write. It returns nil for an op that it does not track, in which case the
// request itself is recorded as the event.
func (s *Service) prepareEvents(ctx context.Context, op persistence.Op, from *origin) eventsFunc {
	switch o := op.(type) {
	case persistence.PublishGray:
		return s.prepareCanary(o.ConfigKey, o.Name, &canaryState{o.MD5, o.Rule.Expr}, from)
	case persistence.RemoveGray:
		return s.prepareCanary(o.ConfigKey, o.Name, nil, from)
	case persistence.UpdateMetadata:
		return s.trackChanges(ctx, newSubject(kindConfigMetadata, service.NamespaceID(o.Tenant), o.Group, o.DataID, ""))
	case persistence.CreateTenant:
		return s.trackChanges(ctx, newSubject(kindNamespace, o.ID, "", "", ""))
	case persistence.UpdateTenant:
		return s.trackChanges(ctx, newSubject(kindNamespace, o.ID, "", "", ""))
	case persistence.RemoveTenant:
		return s.trackChanges(ctx, newSubject(kindNamespace, o.ID, "", "", ""))
	case persistence.PutPolicy:
		return s.trackChanges(ctx, newSubject(kindProtection, service.NamespaceID(o.Tenant), "", "", ""))
	case persistence.PutDocument:
		return s.prepareRecord(&o)
	case persistence.PutZone:
		previous, _ := s.o.Zones.Get(o.Name)
		return func(context.Context, persistence.Result) []*Event {
			now, _ := s.o.Zones.Get(o.Name)
			return []*Event{{Subject: newSubject(kindZone, "", "", strings.TrimSuffix(o.Name, "."), ""), Before: encode(previous.Beyond(now)), After: encode(now.Beyond(previous)), Undoable: true}}
		}
	}
	if inConfigHistory(op) {
		return fixedEvents()
	}
	if after := s.prepareNaming(ctx, op); after != nil {
		return after
	}
	return s.prepareAccess(op)
}

func fixedEvents(events ...*Event) eventsFunc {
	return func(context.Context, persistence.Result) []*Event { return events }
}

// trackChanges reads the state of the subjects before a write. The returned function reads the
// state again, and returns an event for each subject that changed or could not be read.
func (s *Service) trackChanges(ctx context.Context, subjects ...Subject) eventsFunc {
	events := make([]*Event, len(subjects))
	for i, x := range subjects {
		before, err := s.kinds[x.Kind].read(ctx, &x)
		events[i] = &Event{Subject: x, Before: before, Undoable: err == nil}
	}
	return func(ctx context.Context, _ persistence.Result) []*Event {
		return slices.DeleteFunc(events, func(e *Event) bool {
			var err error
			e.After, err = s.kinds[e.Subject.Kind].read(ctx, &e.Subject)
			if err != nil || !e.Undoable { // an unreadable state must not look like a missing subject
				e.Before, e.After, e.Undoable = opaqueState(), opaqueState(), false
				return false
			}
			e.Undoable = s.kinds[e.Subject.Kind].canUndo(e)
			return bytes.Equal(e.Before, e.After)
		})
	}
}

func (s *Service) prepareRecord(o *persistence.PutDocument) eventsFunc {
	t := s.o.Records.Find(o.Kind)
	if t == nil || t.Kind().Bookkeeping { // nil for a journal entry or the content of a change request
		return nil
	}
	k := t.Kind().Parse(o.Key)
	e := &Event{Subject: newSubject(o.Kind, t.Namespace(k, []byte(o.Body)), k.Group, k.Name, ""), Undoable: t.Kind().Portable}
	e.Before = encode(t.Read(k).Value)
	if o.Body != "" {
		e.After = json.RawMessage(o.Body)
	}
	if t.Kind().Secret || (e.After != nil && !json.Valid(e.After)) {
		e.Before, e.After, e.Undoable = redactState(e.Before), redactState(e.After), false
	}
	return fixedEvents(e)
}

func (s *Service) prepareNaming(ctx context.Context, op persistence.Op) eventsFunc {
	subjectOf := func(kind string, k persistence.ServiceKey, part string) Subject {
		return newSubject(kind, k.Namespace, k.Group, k.Name, part)
	}
	overlaySubjects := func(k persistence.ServiceKey, rows []persistence.Overlay) (all []Subject) {
		for _, r := range rows {
			all = append(all, subjectOf(kindInstance, k, formatInstancePart(r.Cluster, r.IP, r.Port)))
		}
		return all
	}
	subjectsAt := func(kind string, k persistence.ServiceKey, ip string, port uint16) (all []Subject) {
		for _, in := range s.o.Naming.View(naming.Key{Namespace: k.Namespace, Group: k.Group, Service: k.Name}).Instances {
			if in.IP == ip && in.Port == port {
				all = append(all, subjectOf(kind, k, formatInstancePart(in.Cluster, ip, port)))
			}
		}
		return all
	}
	switch o := op.(type) {
	case persistence.PutOverlays:
		return s.trackChanges(ctx, overlaySubjects(o.ServiceKey, o.Overlays)...)
	case persistence.RemoveOverlays:
		return s.trackChanges(ctx, overlaySubjects(o.ServiceKey, o.Overlays)...)
	case persistence.PutInstance:
		return s.trackChanges(ctx, subjectOf(kindInstance, o.ServiceKey, formatInstancePart(o.Cluster, o.IP, o.Port)))
	case persistence.RemoveInstance:
		return s.trackChanges(ctx, subjectsAt(kindInstance, o.ServiceKey, o.IP, o.Port)...)
	case persistence.SetHealth:
		return s.trackChanges(ctx, subjectsAt(kindHealth, o.ServiceKey, o.IP, o.Port)...)
	case persistence.PutService:
		return s.trackChanges(ctx, subjectOf(kindService, o.ServiceKey, ""))
	case persistence.RemoveService:
		if row, err := s.o.Store.DB.ServiceRow(ctx, o.ServiceKey); row == nil && err == nil { // the service had no stored settings
			return fixedEvents(&Event{Subject: subjectOf(kindService, o.ServiceKey, ""), Before: opaqueState()})
		}
		return s.trackChanges(ctx, s.withClusters(subjectOf(kindService, o.ServiceKey, ""))...)
	case persistence.PutCluster:
		return s.trackChanges(ctx, subjectOf(kindCluster, o.ServiceKey, o.Cluster.Cluster))
	case persistence.SetSwitch:
		if x := newSubject(kindSwitch, "", "", switchJSONName(o.Entry), ""); s.lookupSwitch(&x) != nil {
			return s.trackChanges(ctx, x)
		}
	}
	return nil
}

// prepareAccess returns the function that builds the events of an op on users, roles or
// permissions, or nil for any other op. It need not read the previous state, because an op that
// would change nothing either fails or affects no rows.
func (s *Service) prepareAccess(op persistence.Op) eventsFunc {
	removed := func(e *Event) eventsFunc {
		return func(_ context.Context, r persistence.Result) []*Event {
			e.Before = opaqueState()
			if r.N == 0 {
				return nil
			}
			return []*Event{e}
		}
	}
	switch o := op.(type) {
	case persistence.AccountBatch:
		return func(ctx context.Context, r persistence.Result) (events []*Event) {
			for _, one := range o.Ops() {
				if after := s.prepareAccess(one); after != nil {
					events = append(events, after(ctx, r)...)
				}
			}
			return events
		}
	case persistence.CreateUser:
		return fixedEvents(&Event{Subject: newSubject(kindUser, "", "", o.Name, ""), After: opaqueState()})
	case persistence.RemoveUser:
		return fixedEvents(&Event{Subject: newSubject(kindUser, "", "", o.Name, ""), Before: opaqueState()})
	case persistence.UpdatePassword:
		return fixedEvents(&Event{Subject: newSubject(kindPassword, "", "", o.Name, ""), Before: opaqueState(), After: opaqueState()})
	case persistence.AddRole:
		return fixedEvents(&Event{Subject: newSubject(kindRole, "", "", o.Role, o.User), After: opaqueState(), Undoable: true, RoleNamespaces: s.namespacesOfRole(o.Role)})
	case persistence.RemoveRole:
		return removed(&Event{Subject: newSubject(kindRole, "", "", o.Role, o.User), Undoable: o.User != "", RoleNamespaces: s.namespacesOfRole(o.Role)})
	case persistence.AddPermission:
		return fixedEvents(&Event{Subject: newSubject(kindPermission, "", o.Role, o.Resource, o.Action), After: opaqueState(), Undoable: true})
	case persistence.RemovePermission:
		return removed(&Event{Subject: newSubject(kindPermission, "", o.Role, o.Resource, o.Action), Undoable: true})
	}
	return nil
}
