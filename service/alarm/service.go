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
	"time"

	"github.com/pharos-registry/pharos/persistence/notes"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/doctable"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/nodes"
	"github.com/pharos-registry/pharos/service/notify"
	"github.com/pharos-registry/pharos/service/peers"
	"github.com/pharos-registry/pharos/service/sla"
)

const (
	every = 5 * time.Second
	// vacancy is after how many rounds without an acting node another one takes over.
	vacancy = 3

	topic = "alarms" // of the console's live feed

	askStatus  = "alarms"
	tellLedger = "alarms.changed"
)

// Options are what a Service needs.
type Options struct {
	SLA          *sla.Service
	Lags         *config.Lags
	Certificates func() []*x509.Certificate // those that this node uses
	Self         func() nodes.State         // Raft and Distro of this node
	Members      func() []nodes.State       // as this node sees them; nil: alone
	Removed      func() bool                // whether this node has left its cluster; nil: alone
	// Incomplete reports whether instances may be missing from this node; nil: they never are.
	Incomplete func() bool
	Owner      func(naming.Key) (owner, team string)
	Writes     func(role string, r auth.Resource) bool // nil: only cards name teams
	Console    string                                  // its URL, for links; "": no links
	Send       func(context.Context, *notify.Target, notify.Message) error
	Store      doctable.Store
	Peers      *peers.Nodes
	File       string // keeps the ledger over restarts
	Log        *slog.Logger
}

// Service has the alarms, their receivers and the silences.
type Service struct {
	o         Options
	receivers *doctable.Table[Receiver]
	silences  *doctable.Table[Silence]
	positions *doctable.Table[progress] // of the receivers that subscribe to changes
	changes   ChangeSource
	sources   []func() []Finding
	deleted   sync.Map // when an operator last deleted each service, in unix ms

	// Of Run alone.
	vacant  int             // rounds
	commit  uint64          // the highest one of the last round
	pending map[Cause]int64 // since when findings hold
	absent  map[Cause]int64 // since when those of firing alarms do not

	mu         sync.Mutex // guards the following fields; taken before the locks of other services
	ledger     ledger
	acting     bool
	deliveries map[string]Delivery // by receiver
	// changeDeliveries are separate so that change notifications do not delay alarms.
	changeDeliveries map[string]Delivery
}

// New loads receivers, silences and alarms. It registers answers for the other nodes, so call it
// before the node serves.
func New(ctx context.Context, o Options) (s *Service, err error) {
	s = &Service{
		o: o, pending: map[Cause]int64{}, absent: map[Cause]int64{}, deliveries: map[string]Delivery{}, changeDeliveries: map[string]Delivery{},
		ledger: ledger{all: map[string]*entry{}, active: map[string]*entry{}, unsaved: map[string]*entry{}},
	}
	s.load()
	o.Store.DB.Observe(s.noteDeletion)
	peers.Handle(o.Peers, askStatus, s.status)
	peers.Handle(o.Peers, tellLedger, func(changed []*entry) bool {
		s.learn(&status{Entries: changed})
		return true
	})
	// A receiver has no history, so that its secrets go with it.
	s.receivers, err = doctable.Open(ctx, o.Store, doctable.Kind{Name: "receiver", Plural: "receivers", Total: maxReceivers, Secret: true, Topic: topic}, doctable.Hooks[Receiver]{})
	if err != nil {
		return nil, err
	}
	// The limit leaves room for the positions of deleted receivers, which the leader removes later.
	s.positions, err = doctable.Open(ctx, o.Store, doctable.Kind{Name: "receiver position", Plural: "receiver positions", Total: 2 * maxReceivers, Secret: true}, doctable.Hooks[progress]{})
	if err != nil {
		return nil, err
	}
	s.silences, err = doctable.Open(ctx, o.Store, doctable.Kind{Name: "silence", Plural: "silences", Limit: 200, Total: 2000, History: 1, Topic: topic, Resource: "console/alarms"},
		doctable.Hooks[Silence]{Namespace: func(x *Silence) string { return x.Namespace }})
	return s, err
}

// Reload reads receivers and silences again.
func (s *Service) Reload(ctx context.Context) error {
	return errors.Join(s.receivers.Reload(ctx), s.positions.Reload(ctx), s.silences.Reload(ctx))
}

// Run evaluates and notifies until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	file := notes.New(s.o.File)
	defer func() { _ = file.Close() }()
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			s.save(file)
			return nil
		case <-tick.C:
			s.round(ctx)
			s.expireDeletions()
			s.save(file)
		}
	}
}

// question asks a node for its status.
type question struct {
	Digest   digest
	Findings bool
}

type status struct {
	Ready, Acting bool
	Node          nodes.State         `json:",omitzero"`
	Findings      []Finding           `json:",omitempty"` // that only this node can make
	Watched       []Finding           `json:",omitempty"` // the same, of conditions that 66254ba does not know
	Entries       []*entry            `json:",omitempty"`
	Deliveries    map[string]Delivery `json:",omitempty"`

	ChangeDeliveries map[string]Delivery `json:",omitempty"`
}

func (s *Service) status(q question) *status {
	st := &status{Ready: !s.o.SLA.Settling() && (s.o.Removed == nil || !s.o.Removed())}
	if q.Findings {
		st.Node, st.Findings = s.o.Self(), append(s.lateConfigs(), s.expiring()...)
		st.Watched = s.watched()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	st.Acting, st.Entries, st.Deliveries = s.acting, s.ledger.differing(q.Digest), maps.Clone(s.deliveries)
	st.ChangeDeliveries = maps.Clone(s.changeDeliveries)
	return st
}

func (s *Service) learn(st *status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ledger.merge(st.Entries...)
	s.mergeDeliveries(s.deliveries, st.Deliveries)
	s.mergeDeliveries(s.changeDeliveries, st.ChangeDeliveries)
}

// mergeDeliveries keeps the latest delivery to each existing receiver.
func (s *Service) mergeDeliveries(into, from map[string]Delivery) {
	for name, d := range from {
		if d.At >= into[name].At {
			into[name] = d
		}
	}
	maps.DeleteFunc(into, func(name string, _ Delivery) bool { return s.receivers.Get(name) == nil })
}

func (s *Service) round(ctx context.Context) {
	s.mu.Lock()
	q := question{s.ledger.digest, s.acting || s.o.Members == nil}
	s.mu.Unlock()
	all := map[string]*status{s.o.Peers.Self(): s.status(q)}
	for _, a := range peers.Each[question, *status](ctx, s.o.Peers, askStatus, q) {
		if a.Err == nil {
			all[a.Address] = a.Value
			s.learn(a.Value)
		}
	}
	acting := s.elect(all)
	s.mu.Lock()
	s.acting = acting
	s.mu.Unlock()
	// A node that takes over waits for a round, in which it would see a rival.
	if !acting || !q.Findings || ctx.Err() != nil {
		clear(s.pending)
		clear(s.absent)
		return
	}
	w, began := s.survey(all), time.Now()
	s.judge(w)
	s.deliver(ctx, w.minority(), s.coming(began))
	s.announce(ctx)
}

// elect reports whether this node acts. One that does goes on, so that a node that returns
// causes no handover; among equals the lowest address wins.
func (s *Service) elect(all map[string]*status) bool {
	self := s.o.Peers.Self()
	me, taken, lowest := all[self], false, true
	for address, st := range all {
		taken = taken || st.Acting
		if address < self && (st.Acting || st.Ready && !me.Acting) {
			lowest = false
		}
	}
	if s.vacant++; taken {
		s.vacant = 0
	}
	return me.Ready && lowest && (me.Acting || s.vacant >= vacancy || s.o.Members == nil)
}

// announce tells the others at once what they would learn in their next round: this node may be
// gone by then.
func (s *Service) announce(ctx context.Context) {
	s.mu.Lock()
	changed := s.ledger.changed
	s.ledger.changed = nil
	s.mu.Unlock()
	if len(changed) > 0 {
		peers.Each[[]*entry, bool](context.WithoutCancel(ctx), s.o.Peers, tellLedger, changed)
	}
}

// List returns the alarms that a user may see: those that fire, the most urgent first, or those
// that have ended, the last first.
func (s *Service) List(ended bool, language string, who auth.Viewer) []View {
	s.mu.Lock()
	all := slices.Collect(maps.Values(s.ledger.all))
	s.mu.Unlock()
	all = slices.DeleteFunc(all, func(e *entry) bool { return (e.State == Firing) == ended || !who.Sees(e.resource()) })
	slices.SortFunc(all, func(a, b *entry) int { return cmp.Or(cmp.Compare(b.Ended, a.Ended), byUrgency(a, b)) })
	out, silenced := make([]View, len(all)), s.Silencer()
	for i, e := range all {
		out[i] = wording(language).view(&e.Alarm)
		out[i].Silenced = !ended && silenced(&e.Cause)
	}
	return out
}

func byUrgency(a, b *entry) int {
	order := Conditions()
	return cmp.Or(
		strings.Compare(a.State, b.State), slices.Index(order, a.Condition)-slices.Index(order, b.Condition),
		cmp.Compare(b.Fired, a.Fired), strings.Compare(a.Subject.Name, b.Subject.Name), strings.Compare(a.ID, b.ID),
	)
}

// Counts returns how many alarms fire, by condition and by the node that they are about, if any.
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
		if e.Subject.Kind == ofNode {
			node = e.Subject.Name
		}
		all[e.Condition][node]++
	}
	return all
}
