package alarm

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/stall"
	"github.com/pharos-registry/pharos/persistence/notes"
	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/internal/tables"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
	"github.com/pharos-registry/pharos/service/monitoring/notify"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

const (
	evaluationInterval = 5 * time.Second
	// failoverRounds is the number of evaluation rounds without an active node after which another
	// node takes over.
	failoverRounds = 3

	eventTopic = "alarms" // topic of the console's change events

	rpcStatus        = "alarms"
	rpcLedgerChanged = "alarms.changed"
	rpcTested        = "alarms.tested"
)

// Options configures a Service.
type Options struct {
	SLA          *sla.Service
	Lags         *config.Lags
	Certificates func() []*x509.Certificate // returns the certificates that this node uses
	Self         func() nodes.State         // returns this node's Raft and Distro state
	Members      func() []nodes.State       // returns this node's view of the members; nil if standalone
	Removed      func() bool                // reports whether this node has left its cluster; nil if standalone
	// Incomplete reports whether this node may be missing instances. If Incomplete is nil, the node
	// is assumed to have all instances.
	Incomplete func() bool
	Owner      func(naming.Key) (owner, team string)   // returns the owner and team in a service's catalog entry
	Writes     func(role string, r auth.Resource) bool // reports whether role may write r; if nil, only catalog entries assign teams
	Console    string                                  // console URL for links; "" disables links
	Send       func(context.Context, *notify.Target, notify.Message) error
	Store      records.Store
	Peers      *peers.Nodes
	File       string // persists the alarm state across restarts
	Log        *slog.Logger

	// RejectedTokens returns the clients that keep sending a rejected access token to this node. It may be nil.
	RejectedTokens func() []string
	// DeniedProviders returns the services whose providers this node has denied. It is polled only while a
	// service is down, and may be nil.
	DeniedProviders func() map[naming.Key]bool

	Changes ChangeSource           // if nil, receivers cannot subscribe to changes
	Leads   func() bool            // reports whether this node sends change notifications
	Elected func() <-chan struct{} // returns a channel that signals the next leader change

	Causes     CauseFinder        // if nil, problems have no possible cause
	Namespaces *namespace.Service // provides display names; may be nil
}

// Service manages alarms, receivers and silences.
type Service struct {
	o               Options
	receivers       tables.Table[Receiver]
	silences        tables.Table[Silence]
	futureSilences  sync.Map                     // silenceVersion → time.Time; see cappedEnd
	positions       tables.Table[changeProgress] // change history positions of subscribed receivers
	findingSources  []func() []Finding
	deletedServices sync.Map                       // maps a naming.Key to the time an operator last deleted the service, in Unix ms
	lastNames       atomic.Pointer[namespaceNames] // used while the database is down
	deferred        mailQueue

	statusQuery    *peers.Query[statusRequest, *nodeStatus]
	ledgerChanged  *peers.Query[[]*entry, bool]
	receiverTested *peers.Query[map[string]Delivery, bool]

	// Only the Run goroutine uses the following fields.
	vacantRounds int             // consecutive rounds without an active node
	isResolver   bool            // no node can be active, and this node resolves alarms meanwhile
	lastCommit   uint64          // highest Raft commit index in the previous round
	pendingSince map[Cause]int64 // start time of each finding that is waiting to fire
	absentSince  map[Cause]int64 // when the finding of each firing alarm disappeared

	mu           sync.Mutex // guards the following fields; acquire it before other services' locks
	ledger       ledger
	isActiveNode bool
	deliveries   map[string]Delivery // latest attempt by receiver name
	// changeDeliveries holds the latest change notification attempt per receiver. It is separate
	// from deliveries so that change notifications do not delay alarms.
	changeDeliveries map[string]Delivery
}

// New loads the receivers, silences and alarms. It registers peer RPC handlers, so call it before
// the node starts serving.
func New(ctx context.Context, o Options) (s *Service, err error) {
	s = &Service{
		o: o, pendingSince: map[Cause]int64{}, absentSince: map[Cause]int64{}, deliveries: map[string]Delivery{}, changeDeliveries: map[string]Delivery{},
		ledger: ledger{all: map[string]*entry{}, active: map[string]*entry{}, unsaved: map[string]*entry{}},
	}
	if o.RejectedTokens != nil {
		s.Watch(s.findRejectedTokens)
	}
	s.load()
	o.Store.DB.Observe(s.recordDeletion)
	s.statusQuery = peers.NewQuery(o.Peers, rpcStatus, s.localStatus)
	s.ledgerChanged = peers.NewQuery(o.Peers, rpcLedgerChanged, func(changed []*entry) bool {
		s.mergeStatus(&nodeStatus{Entries: changed})
		return true
	})
	s.receiverTested = peers.NewQuery(o.Peers, rpcTested, func(deliveries map[string]Delivery) bool {
		s.mergeStatus(&nodeStatus{Deliveries: deliveries})
		return true
	})
	// Receivers have no history, so that deleting a receiver also deletes its secrets.
	s.receivers, err = records.Open(ctx, o.Store, records.Kind{Name: "receiver", Plural: "receivers", Total: maxReceivers, Secret: true, Topic: eventTopic}, records.Hooks[Receiver]{})
	if err != nil {
		return nil, err
	}
	// The limit leaves room for the positions of deleted receivers, which the leader removes later.
	s.positions, err = records.Open(ctx, o.Store, records.Kind{Name: "receiver position", Plural: "receiver positions", Total: 2 * maxReceivers, Secret: true}, records.Hooks[changeProgress]{})
	if err != nil {
		return nil, err
	}
	s.silences, err = records.Open(ctx, o.Store, records.Kind{Name: "silence", Plural: "silences", Limit: 200, Total: 2000, History: 1, Topic: eventTopic, Resource: "console/alarms"},
		records.Hooks[Silence]{Namespace: func(x *Silence) string { return x.Namespace }})
	return s, err
}

// Reload reloads the receivers, their positions and the silences from storage.
func (s *Service) Reload(ctx context.Context) error {
	return errors.Join(s.receivers.Reload(ctx), s.positions.Reload(ctx), s.silences.Reload(ctx))
}

// Run evaluates alarms and sends notifications until ctx is canceled.
func (s *Service) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		s.namespaceNames(ctx) // load the names before the database can fail
		s.retryDeferredMail(ctx)
	})
	wg.Go(func() { sleep.Every(ctx, silenceSweepInterval, func() { s.removeCappedSilences(ctx) }) })
	file := notes.New(s.o.File)
	var saves stall.Queue // a stalled disk must not delay the alarm about it
	sleep.Every(ctx, evaluationInterval, func() {
		s.runRound(ctx)
		s.expireDeletions()
		s.trimLedger()
		saves.Do(time.Second, func() { s.save(file) })
	})
	saves.Go(func() {
		s.save(file)
		_ = file.Close()
	})
	_ = saves.Flush() // at worst, notifications are repeated
	return nil
}

// statusRequest requests a node's status. The response includes the entries in the buckets that
// differ from Digest, and the node's findings if Findings is set.
type statusRequest struct {
	Digest   ledgerDigest
	Findings bool
}

type nodeStatus struct {
	Ready, Acting bool                // Ready: eligible to be the active node; Acting: is the active node
	Settling      bool                `json:",omitempty"` // will be Ready once its clients have had time to reconnect
	Node          nodes.State         `json:",omitzero"`
	Findings      []Finding           `json:",omitempty"` // findings that only this node can detect
	Watched       []Finding           `json:",omitempty"` // findings from Watch; separate because build 66254ba does not know their conditions
	Denied        []naming.Key        `json:",omitempty"` // see downAndDenied
	Entries       []*entry            `json:",omitempty"`
	Deliveries    map[string]Delivery `json:",omitempty"`

	ChangeDeliveries map[string]Delivery `json:",omitempty"`
}

func (s *Service) localStatus(q statusRequest) *nodeStatus {
	settling := s.o.SLA.Settling()
	isMember := s.o.Removed == nil || !s.o.Removed()
	st := &nodeStatus{Ready: isMember && !settling, Settling: isMember && settling}
	if q.Findings {
		st.Node = s.o.Self()
		st.Findings = append(s.outdatedConfigFindings(), s.certificateFindings()...)
		st.Watched, st.Denied = s.watchedFindings(), s.downAndDenied()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	st.Acting = s.isActiveNode
	st.Entries = s.ledger.differingEntries(q.Digest)
	st.Deliveries = maps.Clone(s.deliveries)
	st.ChangeDeliveries = maps.Clone(s.changeDeliveries)
	return st
}

func (s *Service) mergeStatus(st *nodeStatus) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ledger.merge(st.Entries...)
	s.mergeDeliveries(s.deliveries, st.Deliveries)
	s.mergeDeliveries(s.changeDeliveries, st.ChangeDeliveries)
}

// mergeDeliveries merges from into the map into, keeping the latest delivery to each receiver. It
// removes the entries of deleted receivers.
func (s *Service) mergeDeliveries(into, from map[string]Delivery) {
	for name, d := range from {
		// A delivery that is dated in the future must not hide the later ones.
		old := into[name]
		isFuture, oldIsFuture := wallclock.IsFuture(d.At), wallclock.IsFuture(old.At)
		correctsOld := oldIsFuture && !isFuture
		followsOld := isFuture == oldIsFuture && d.At >= old.At
		if old.At == 0 || correctsOld || followsOld {
			into[name] = d
		}
	}
	maps.DeleteFunc(into, func(name string, _ Delivery) bool { return s.receivers.Get(name) == nil })
}

// runRound exchanges state with the other nodes and decides whether this node is active. An active
// node then evaluates alarms and sends notifications.
func (s *Service) runRound(ctx context.Context) {
	s.mu.Lock()
	q := statusRequest{Digest: s.ledger.digest, Findings: s.isActiveNode || s.o.Members == nil}
	s.mu.Unlock()
	responses, _ := s.statusQuery.All(ctx, q) // a missing node has no entry in statuses, and observe accounts for that
	statuses := map[string]*nodeStatus{}
	for _, a := range responses {
		statuses[a.Address] = a.Value
		if a.Address != s.o.Peers.Self() {
			s.mergeStatus(a.Value)
		}
	}
	active, resolves := s.shouldBeActive(statuses), s.shouldResolve(statuses)
	s.mu.Lock()
	s.isActiveNode = active
	s.mu.Unlock()
	// A node that has just become active waits one round before it evaluates, so that it can detect
	// another active node first. In that round, it has not requested findings.
	if !active || !q.Findings || ctx.Err() != nil {
		clear(s.pendingSince)
		s.trackRecoveries()
		if resolves && ctx.Err() == nil {
			s.resolveRecovered(ctx)
		}
		return
	}
	obs, start := s.observe(statuses), time.Now()
	s.evaluate(obs)
	s.deliver(ctx, obs.isMinority(), s.upcomingTransitions(start))
	s.broadcastChanges(ctx)
}

// shouldBeActive reports whether this node should be the active node. An active node stays active
// while it is ready, so a returning node causes no failover. Among several active nodes or several
// candidates, the lowest address wins. Call shouldBeActive once per round, because it updates
// vacantRounds.
func (s *Service) shouldBeActive(statuses map[string]*nodeStatus) bool {
	self := s.o.Peers.Self()
	me := statuses[self]
	hasActive := false
	lowest := true // no rival has a lower address
	for address, st := range statuses {
		hasActive = hasActive || st.Acting
		isRival := st.Acting || (st.Ready && !me.Acting) // a mere candidate does not displace an active node
		if address < self && isRival {
			lowest = false
		}
	}
	s.vacantRounds++
	if hasActive {
		s.vacantRounds = 0
	}
	return me.Ready && lowest && (me.Acting || s.vacantRounds >= failoverRounds || s.o.Members == nil)
}

// broadcastChanges sends this node's ledger edits to the other nodes immediately, because this node
// may fail before they poll it.
func (s *Service) broadcastChanges(ctx context.Context) {
	s.mu.Lock()
	changed := s.ledger.pendingBroadcast
	s.ledger.pendingBroadcast = nil
	s.mu.Unlock()
	if len(changed) > 0 {
		s.ledgerChanged.Others(context.WithoutCancel(ctx), changed) // a missing node gets the edits in its next round
	}
}

// List returns the alarms that the viewer may see. If ended is false, it returns the firing alarms, most
// urgent first. Otherwise it returns the ended alarms, most recent first.
func (s *Service) List(ended bool, language string, viewer auth.Viewer) []View {
	s.mu.Lock()
	all := slices.Collect(maps.Values(s.ledger.all))
	s.mu.Unlock()
	all = slices.DeleteFunc(all, func(e *entry) bool { return (e.State == Firing) == ended || !viewer.Sees(e.resource()) })
	slices.SortFunc(all, func(a, b *entry) int { return cmp.Or(cmp.Compare(b.Ended, a.Ended), compareUrgency(a, b)) })
	out, silenced := make([]View, len(all)), s.Silencer()
	for i, e := range all {
		out[i] = localizer(language).view(&e.Alarm)
		out[i].Silenced = !ended && silenced(&e.Cause)
	}
	return out
}

func compareUrgency(a, b *entry) int {
	order := Conditions()
	return cmp.Or(
		strings.Compare(a.State, b.State), slices.Index(order, a.Condition)-slices.Index(order, b.Condition),
		cmp.Compare(b.Fired, a.Fired), strings.Compare(a.Subject.Name, b.Subject.Name), strings.Compare(a.ID, b.ID),
	)
}

// Counts returns the number of firing alarms by condition and then by node. The node is "" for
// alarms that are not about a node.
func (s *Service) Counts() map[string]map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[string]map[string]int{}
	for _, e := range s.ledger.active {
		if e.State != Firing {
			continue
		}
		if all[e.Condition] == nil {
			all[e.Condition] = map[string]int{}
		}
		node := ""
		if e.Subject.Kind == subjectNode {
			node = e.Subject.Name
		}
		all[e.Condition][node]++
	}
	return all
}
