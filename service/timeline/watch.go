package timeline

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/audit"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

// maxStateBytes limits the combined size of an event's Before and After. A larger change is
// recorded without its states, and cannot be undone from the change history.
const maxState = 32 << 10

// Watch performs a write and, if ctx carries an audit.Act, records the resulting events. If the
// write goes through the Raft log, each node records the events when it applies the entry; see
// entryHooks.
func (s *Service) Watch(ctx context.Context, op persistence.Op, write config.Writer) (persistence.Result, error) {
	act := audit.ActOf(ctx)
	if act == nil {
		return write(ctx, op)
	}
	if put, ok := op.(persistence.PutDocument); ok && put.Author == "" && s.o.Records.Find(put.Kind) != nil {
		put.Author = act.User
		op = put
	}
	from := s.originOf(act)
	if c := config.CompletedSet(ctx); c != nil {
		from.Set = eventOfSet(c)
	}
	after := s.prepareWrite(ctx, op, from)
	if after == nil {
		return write(ctx, op)
	}
	var annotation persistence.Annotation
	writing := ctx
	if !inConfigHistory(op) {
		from.ID = s.log.reserve()
		annotation.Data, writing = encode(from), persistence.WithAnnotation(ctx, &annotation)
	}
	r, err := write(writing, op)
	if err != nil { // if the entry commits despite the error, the nodes record it when they apply it
		return r, err
	}
	act.Wrote("", "")
	if events := after(context.WithoutCancel(ctx), r); !annotation.Logged {
		s.record(act, events...)
	} else if len(events) > 0 {
		s.report(act, events)
		s.saveSoon()
	}
	return r, nil
}

// prepareWrite is like prepare, but also sets each event's action and drops oversized states. It
// returns nil for an op that has no events.
func (s *Service) prepareWrite(ctx context.Context, op persistence.Op, from *origin) outcome {
	if from.Set != nil {
		return fixed(from.Set)
	}
	after := s.prepare(ctx, op)
	if after == nil {
		return nil
	}
	return func(ctx context.Context, r persistence.Result) []*Event {
		events := after(ctx, r)
		for _, e := range events {
			e.Action = cmp.Or(e.Action, actionOf(e.Before, e.After))
			if e.Undoable = e.Undoable && !from.NoUndo; len(e.Before)+len(e.After) > maxState {
				e.Before, e.After, e.Undoable = hidden(e.Before), hidden(e.After), false
			}
		}
		return events
	}
}

// inConfigHistory reports whether an op writes rows of config history, which are its events.
func inConfigHistory(op persistence.Op) bool {
	switch op.(type) {
	case persistence.PublishConfig, persistence.RemoveConfig, persistence.RemoveConfigs, persistence.PublishGray, persistence.RemoveGray, persistence.ImportHistory:
		return true
	}
	return false
}

// eventsFunc is called after a successful write and returns its events.
type outcome func(context.Context, persistence.Result) []*Event

// opaqueState returns the state of a subject that exists but whose details are not recorded.
func exists() json.RawMessage { return json.RawMessage("{}") }

func hidden(state json.RawMessage) json.RawMessage {
	if state == nil {
		return nil
	}
	return exists()
}

func encode[T any](v *T) json.RawMessage {
	if v == nil {
		return nil
	}
	b, err := json.Marshal(v)
	if err != nil {
		return exists()
	}
	return b
}

// prepare reads the state that an op is about to change. It returns nil for an unknown op, in which
// case the request itself is recorded as the event.
func (s *Service) prepare(ctx context.Context, op persistence.Op) outcome {
	if inConfigHistory(op) {
		return fixed()
	}
	switch o := op.(type) {
	case persistence.UpdateMetadata:
		return s.compare(ctx, subject(ofLabels, service.NamespaceID(o.Tenant), o.Group, o.DataID, ""))
	case persistence.CreateTenant:
		return s.compare(ctx, subject(ofNamespace, o.ID, "", "", ""))
	case persistence.UpdateTenant:
		return s.compare(ctx, subject(ofNamespace, o.ID, "", "", ""))
	case persistence.RemoveTenant:
		return s.compare(ctx, subject(ofNamespace, o.ID, "", "", ""))
	case persistence.PutPolicy:
		return s.compare(ctx, subject(ofProtection, service.NamespaceID(o.Tenant), "", "", ""))
	case persistence.PutDocument:
		return s.prepareRecord(&o)
	case persistence.PutZone:
		was, _ := s.o.Zones.Get(o.Name)
		return func(context.Context, persistence.Result) []*Event {
			now, _ := s.o.Zones.Get(o.Name)
			return []*Event{{Subject: subject(ofZone, "", "", strings.TrimSuffix(o.Name, "."), ""), Before: encode(was.Beyond(now)), After: encode(now.Beyond(was)), Undoable: true}}
		}
	}
	if after := s.prepareNaming(ctx, op); after != nil {
		return after
	}
	return s.prepareAccess(op)
}

func fixed(events ...*Event) outcome {
	return func(context.Context, persistence.Result) []*Event { return events }
}

// trackChanges reads subjects before a write. The returned function reads them again and returns an
// event for each subject that changed.
func (s *Service) compare(ctx context.Context, subjects ...Subject) outcome {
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
				e.Before, e.After, e.Undoable = exists(), exists(), false
				return false
			}
			e.Undoable = s.kinds[e.Subject.Kind].undoes(e)
			return bytes.Equal(e.Before, e.After)
		})
	}
}

func (s *Service) prepareRecord(o *persistence.PutDocument) outcome {
	t := s.o.Records.Find(o.Kind)
	if t == nil { // a journal entry or the content of a change request
		return nil
	}
	k := t.Kind().Parse(o.Key)
	e := &Event{Subject: subject(o.Kind, t.Namespace(k, []byte(o.Body)), k.Group, k.Name, ""), Undoable: t.Kind().Portable}
	if e.Before = encode(t.Read(k).Value); o.Body != "" {
		e.After = json.RawMessage(o.Body)
	}
	if t.Kind().Secret || e.After != nil && !json.Valid(e.After) {
		e.Before, e.After, e.Undoable = hidden(e.Before), hidden(e.After), false
	}
	return fixed(e)
}

func (s *Service) prepareNaming(ctx context.Context, op persistence.Op) outcome {
	of := func(kind string, k persistence.ServiceKey, part string) Subject {
		return subject(kind, k.Namespace, k.Group, k.Name, part)
	}
	overlaid := func(k persistence.ServiceKey, rows []persistence.Overlay) (all []Subject) {
		for _, r := range rows {
			all = append(all, of(ofInstance, k, partOf(r.Cluster, r.IP, r.Port)))
		}
		return all
	}
	at := func(kind string, k persistence.ServiceKey, ip string, port uint16) (all []Subject) {
		for _, in := range s.o.Naming.View(naming.Key{Namespace: k.Namespace, Group: k.Group, Service: k.Name}).Instances {
			if in.IP == ip && in.Port == port {
				all = append(all, of(kind, k, partOf(in.Cluster, ip, port)))
			}
		}
		return all
	}
	switch o := op.(type) {
	case persistence.PutOverlays:
		return s.compare(ctx, overlaid(o.ServiceKey, o.Overlays)...)
	case persistence.RemoveOverlays:
		return s.compare(ctx, overlaid(o.ServiceKey, o.Overlays)...)
	case persistence.PutInstance:
		return s.compare(ctx, of(ofInstance, o.ServiceKey, partOf(o.Cluster, o.IP, o.Port)))
	case persistence.RemoveInstance:
		return s.compare(ctx, at(ofInstance, o.ServiceKey, o.IP, o.Port)...)
	case persistence.SetHealth:
		return s.compare(ctx, at(ofHealth, o.ServiceKey, o.IP, o.Port)...)
	case persistence.PutService:
		return s.compare(ctx, of(ofService, o.ServiceKey, ""))
	case persistence.RemoveService:
		if row, err := s.o.DB.ServiceRow(ctx, o.ServiceKey); row == nil && err == nil { // the service had no stored settings
			return fixed(&Event{Subject: of(ofService, o.ServiceKey, ""), Before: exists()})
		}
		return s.compare(ctx, of(ofService, o.ServiceKey, ""))
	case persistence.PutCluster:
		return s.compare(ctx, of(ofCluster, o.ServiceKey, o.Cluster.Cluster))
	case persistence.SetSwitch:
		if x := subject(ofSwitch, "", "", listedSwitch(o.Entry), ""); s.switchOf(&x) != nil {
			return s.compare(ctx, x)
		}
	}
	return nil
}

// prepareAccess handles ops on users, roles and permissions. It need not read the previous state,
// because an op that would change nothing either fails or affects no rows.
func (s *Service) prepareAccess(op persistence.Op) outcome {
	removed := func(e *Event) outcome {
		return func(_ context.Context, r persistence.Result) []*Event {
			if e.Before = exists(); r.N == 0 {
				return nil
			}
			return []*Event{e}
		}
	}
	switch o := op.(type) {
	case persistence.CreateUser:
		return fixed(&Event{Subject: subject(ofUser, "", "", o.Name, ""), After: exists()})
	case persistence.RemoveUser:
		return fixed(&Event{Subject: subject(ofUser, "", "", o.Name, ""), Before: exists()})
	case persistence.UpdatePassword:
		return fixed(&Event{Subject: subject(ofPassword, "", "", o.Name, ""), Before: exists(), After: exists()})
	case persistence.AddRole:
		return fixed(&Event{Subject: subject(ofRole, "", "", o.Role, o.User), After: exists(), Undoable: true, RoleNamespaces: s.namespacesOfRole(o.Role)})
	case persistence.RemoveRole:
		return removed(&Event{Subject: subject(ofRole, "", "", o.Role, o.User), Undoable: o.User != "", RoleNamespaces: s.namespacesOfRole(o.Role)})
	case persistence.AddPermission:
		return fixed(&Event{Subject: subject(ofPermission, "", o.Role, o.Resource, o.Action), After: exists(), Undoable: true})
	case persistence.RemovePermission:
		return removed(&Event{Subject: subject(ofPermission, "", o.Role, o.Resource, o.Action), Undoable: true})
	}
	return nil
}
