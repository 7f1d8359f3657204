package changes

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/consistency/stall"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/dns/zones"
	"github.com/pharos-registry/pharos/service/governance/intention"
	"github.com/pharos-registry/pharos/service/governance/rollout"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
)

// Options configures a Service.
type Options struct {
	File    string // the path of the file that persists the events across restarts
	Peers   *peers.Nodes
	Audit   *audit.Log
	Changed func(*Event) // called for each new event from any node; must not block
	Log     *slog.Logger
	Masker  *mask.Masker // masks secrets in undo conflicts and in metadata; may be nil

	// The following fields are used to read the state of subjects, and to write it back in an undo.
	Store      *store.Store // the embedded database
	Main       *store.Store // stores configs; identical to Store unless it is external
	Records    *records.Registry
	Config     *config.Service
	Naming     *naming.Service
	Zones      *zones.Service
	Namespaces *namespace.Service
	Auth       *auth.Service
	Intentions *intention.Service
	Rollouts   *rollout.Service

	SLA *sla.Service // knows when services ran; if nil, a creation is never the cause of a service's problem

	// Listeners and Guards let notifications name the clients that keep removed keys. Both may be nil.
	Listeners *listeners.Service
	Guards    *rollout.Configs
}

// Service records, lists and undoes changes.
type Service struct {
	o     Options
	log   *eventLog
	kinds map[string]subjectKind
	saves stall.Queue
	fetch *peers.Query[versionVector, eventBatch]
}

// New returns a Service with the events stored in o.File. The Service observes the writes of both
// stores, so call New before the node serves requests.
func New(o Options) *Service {
	s := &Service{o: o, log: newEventLog(o.File, maxBytes)}
	s.kinds = s.subjectKinds()
	if err := s.log.load(o.File); err != nil {
		o.Log.Warn("failed to load change history; missing events will be fetched from other nodes, if any", "file", o.File, "error", err)
	}
	s.fetch = peers.NewQuery(o.Peers, rpcFetchEvents, s.log.eventsSince)
	o.Store.Observe(s)
	if o.Main != o.Store {
		o.Main.Observe(s)
	}
	o.Store.DB.ObserveAnnotated(s.entryHooks)
	o.Audit.OnCall(s.recordCall)
	o.Config.OnApplied(s.recordChangeSet)
	o.Naming.KeptBy(s.operatorEvents)
	if o.Rollouts != nil {
		o.Rollouts.OnDrain(s.recordDrain)
	}
	return s
}

// Run periodically fetches events from the other nodes until ctx is canceled.
func (s *Service) Run(ctx context.Context) error {
	sleep.Every(ctx, fetchInterval, func() { s.fetchFromPeers(ctx) })
	return nil
}

// Close waits for pending saves and flushes the file to disk.
func (s *Service) Close() error {
	if err := s.saves.Flush(); err != nil {
		return err
	}
	s.log.saveMu.Lock()
	defer s.log.saveMu.Unlock()
	return s.log.file.Close()
}

// fetchFromPeers merges the events that other nodes have and this node lacks, and saves the log. It
// returns each node's last response status.
func (s *Service) fetchFromPeers(ctx context.Context) (statuses peers.Statuses) {
	for more := true; more; {
		var batches []peers.Response[eventBatch]
		batches, statuses = s.fetch.Others(ctx, s.log.cloneVersions())
		more = false
		for _, r := range batches {
			for _, e := range s.log.mergeBatch(r.Value) {
				s.o.Changed(e)
			}
			more = more || (len(r.Value.Events) > 0 && r.Value.Have == nil)
		}
	}
	s.saveSoon()
	return statuses
}

// save writes new events to the file. A failure is logged rather than returned, because the change
// has already been made and the server must keep running when the disk is full.
func (s *Service) save() {
	if err := s.log.save(); err != nil {
		s.o.Log.Error("failed to save change history", "file", s.o.File, "error", err)
	}
}

// record adds events that are not part of any Raft log entry.
func (s *Service) record(act *audit.Act, events ...*Event) {
	if len(events) == 0 { // true for every publish, which thus avoids a goroutine, a timer and the file lock
		return
	}
	s.attributeAndAudit(act, events)
	for _, e := range events {
		s.log.add(e)
		s.o.Changed(e)
	}
	s.saveSoon()
}

// attributeAndAudit attributes events to a request or job, and passes them to the audit log.
func (s *Service) attributeAndAudit(act *audit.Act, events []*Event) {
	from := s.originOf(act)
	for _, e := range events {
		from.attribute(e)
		s.auditEvent(e)
		act.Wrote(string(e.Before), string(e.After))
	}
}

// saveSoon starts a save and waits briefly for it: long enough for an append, but not for a rewrite
// or a slow disk.
func (s *Service) saveSoon() {
	const saveTimeout = 20 * time.Millisecond
	s.saves.Do(saveTimeout, s.save)
}

// recordCall records an audited request that wrote to no database.
func (s *Service) recordCall(r *audit.Record, act *audit.Act) {
	e := &Event{Action: actionCall, User: r.User, Params: r.Params, Subject: newSubject(kindServer, "", "", s.o.Peers.Self(), "")}
	ns := service.NamespaceID(cmp.Or(r.Params["namespaceId"], r.Params["tenant"]))
	group := cmp.Or(r.Params["groupName"], r.Params["group"], naming.DefaultGroup)
	switch name := r.Params["serviceName"]; {
	case r.Resource == "console/permissions": // the role already had the permission, so nothing happened
		return
	case r.Resource == "": // login is the only public endpoint that writes nothing
		e.User = cmp.Or(r.User, r.Params["username"])
		e.Subject, e.Params = newSubject(kindLogin, "", "", e.User, ""), nil
	case r.Resource == auth.Naming && name != "" && !strings.Contains(name, "@@"):
		e.Subject = newSubject(kindService, ns, group, name, "")
	case r.Resource == auth.Config && r.Params["dataId"] != "":
		e.Subject = newSubject(kindConfig, ns, group, r.Params["dataId"], "")
	}
	s.record(act, e)
}

// undoSetName is the name of the change set that an undo writes.
const undoSetName = "undo"

// undoneIDsKey is the context key of the event IDs that an undo reverts.
type undoneIDsKey struct{}

// maxUndoConfigs is the number of configs in the largest change set that can be undone as a whole.
const maxUndoConfigs = 1000

// recordChangeSet audits a change set, and records its event if it was applied without the journal.
// The event of a journaled set is recorded by the write that removes the set from the journal,
// because that write succeeds on only one node.
func (s *Service) recordChangeSet(ctx context.Context, c *config.Set) {
	s.auditSet(audit.ActOf(ctx), c)
	if config.CompletedSet(ctx) != nil {
		return
	}
	if e := eventOfSet(ctx, c); e != nil {
		s.record(audit.ActOf(ctx), e)
	}
}

// eventOfSet returns the event of a change set. It returns nil if no write succeeded, or if only
// one did and the set is neither a change request nor an undo, because the config history then
// describes the set fully.
func eventOfSet(ctx context.Context, c *config.Set) *Event {
	e := &Event{Action: actionUpdate, Approver: c.By.Approver, Subject: newSubject(kindChangeSet, service.NamespaceID(c.Tenant), "", c.Name, c.By.Draft)}
	e.Undoes, _ = ctx.Value(undoneIDsKey{}).([]string)
	inHistory := true // false if the set edits metadata; such an edit has its own undoable event
	for _, w := range c.Writes {
		if w.Err == nil {
			_, metadata := w.Op.(persistence.UpdateMetadata)
			inHistory = inHistory && !metadata
			e.Configs = append(e.Configs, config.Made{
				Group: strings.Clone(w.Key.Group), DataID: strings.Clone(w.Key.DataID), Gray: strings.Clone(w.Gray), Before: w.Before, After: w.After,
			})
		}
	}
	e.Count = len(e.Configs)
	if e.Count > 1 || (e.Count == 1 && c.By.Draft != "") {
		e.Configs, e.Undoable = e.Configs[:min(e.Count, maxUndoConfigs)], inHistory && e.Count <= maxUndoConfigs
		return e
	}
	e.Unlisted = e.Count == 1 && c.Name == undoSetName
	if e.Unlisted {
		return e
	}
	return nil
}

// operatorEvents returns the changes that operators made to a service's instances through this
// node, as instance events, oldest first.
func (s *Service) operatorEvents(k naming.Key) (events []naming.Happening) {
	self := s.o.Peers.Self()
	found := s.log.find(func(e *Event) bool {
		return e.Subject.Kind == kindInstance && e.Action == actionUpdate && e.Node == self && e.Subject.serviceKey() == k &&
			!e.Drain // the registry journals drains itself
	})
	slices.SortFunc(found, newestFirst)
	for _, e := range slices.Backward(found) {
		var previous, now instanceState
		if json.Unmarshal(e.Before, &previous) != nil || json.Unmarshal(e.After, &now) != nil {
			continue
		}
		set, at := naming.Operator{Metadata: !maps.Equal(previous.Metadata, now.Metadata)}, parseInstancePart(e.Subject.Part)
		if previous.Weight != now.Weight {
			set.Weight = &now.Weight
		}
		if previous.Enabled != now.Enabled {
			set.Enabled = &now.Enabled
		}
		events = append(events, naming.Happening{At: e.At, Kind: naming.Operated, Key: k, IP: at.IP, Port: at.Port, Cluster: at.Cluster, By: e.User, Set: &set})
	}
	return events
}
