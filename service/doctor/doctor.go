// Package doctor finds what is wrong with a server or a cluster, and says what to do about it.
// It writes nothing to the replicated log, so it works without a quorum.
package doctor

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/service/alarm"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/card"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

// The calls between nodes.
const (
	callClock = "doctor.clock"
	callExam  = "doctor.exam"
)

const (
	probeTime = 3 * time.Second // for one call or connection
	examTime  = 4 * probeTime   // for all probes of another node
)

// Dial opens a TCP connection, as net.Dialer.DialContext.
type Dial func(ctx context.Context, network, address string) (net.Conn, error)

// Options are what the service needs.
type Options struct {
	Self    string // the address of this node
	Version string
	Skip    []string          // checks that are not reported
	Shared  map[string]string // settings that all nodes must agree on, by key; they are compared, never reported
	Unsaved bool              // this node has no schedule of backups
	Now     func() time.Time
	Local   func(context.Context) Findings // examines the machine and the process

	Auth   *auth.Service
	Naming *naming.Service // nil: switched off
	Config *config.Service // nil: switched off
	Cards  *card.Service   // nil: none
	Alarms *alarm.Service  // nil: none

	// Of a member of a cluster; nil on a standalone server.
	Members *cluster.Membership
	Peer    *peer.Node
	Log     *raftlog.Node
	Dial    Dial // to the ports of other members
}

// Service examines the cluster.
type Service struct{ o Options }

// New returns the service of a node. It registers answers for the other nodes, so call it
// before the node serves.
func New(o Options) *Service {
	s := &Service{o}
	if o.Peer != nil {
		peer.Handle(o.Peer, callClock, func(context.Context, struct{}) (time.Time, error) { return o.Now(), nil })
		peer.Handle(o.Peer, callExam, func(ctx context.Context, user *string) (exam, error) { return s.exam(ctx, o.Auth.Viewer(user)), nil })
	}
	return s
}

// Report is the result of an examination.
type Report struct {
	At       int64    `json:"at"`       // unix ms
	Examined []string `json:"examined"` // the nodes that reported on themselves
	Skipped  []string `json:"skipped"`  // checks
	Findings Findings `json:"findings"`
}

// exam is what one node finds of itself, and of its links to the others.
type exam struct {
	Node     string            `json:"node"`
	Version  string            `json:"version"`
	Shared   map[string]string `json:"shared"`
	Current  bool              `json:"current"` // a majority has just confirmed that it has all writes
	Links    []link            `json:"links"`
	Old      []string          `json:"old"`     // clients
	Wide     []string          `json:"wide"`    // accounts of applications
	Holders  []string          `json:"holders"` // programs with an administrator's password
	Unsaved  bool              `json:"unsaved"`
	Findings Findings          `json:"findings"`
}

// Examine examines all nodes. It names only services and clients that a user may see.
func (s *Service) Examine(ctx context.Context, who auth.Viewer) Report {
	var others []cluster.Answer[exam]
	var wg sync.WaitGroup
	if s.o.Peer != nil {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, examTime)
			defer cancel()
			others = cluster.Ask[*string, exam](ctx, s.o.Members, s.o.Peer, callExam, who.User)
		})
	}
	exams := []exam{s.exam(ctx, who)}
	wg.Wait()
	for i := range others {
		if a := &others[i]; a.Err == nil {
			a.Value.Node = a.Address
			exams = append(exams, a.Value)
		}
	}
	r := Report{At: s.o.Now().UnixMilli(), Skipped: append([]string{}, s.o.Skip...)}
	var found Findings
	var old []string
	for i := range exams {
		r.Examined, found, old = append(r.Examined, exams[i].Node), append(found, exams[i].Findings...), append(old, exams[i].Old...)
	}
	if len(old) > 0 {
		found.Add("old_clients", "", "clients", some(old))
	}
	found.wideAccounts(exams)
	s.credentials(&found, exams, who)
	s.judgeProduction(&found, exams)
	if s.o.Peer != nil {
		s.judgeCluster(&found, exams)
	}
	if s.o.Naming != nil {
		found.switches(s.o.Naming)
		s.deprecatedServices(ctx, &found, who)
	}
	if s.o.Alarms != nil {
		found.addAlarms(s.o.Alarms.List(false, "en", who))
	}
	slices.Sort(r.Examined)
	r.Findings = found.Sorted(s.o.Skip)
	return r
}

// judgeProduction adds what docs/production.md asks for. The first exam is that of this node.
func (s *Service) judgeProduction(found *Findings, exams []exam) {
	if len(exams[0].Links) == 0 {
		found.Add("single_node", "")
	}
	var unsaved []string
	for i := range exams {
		if exams[i].Unsaved {
			unsaved = append(unsaved, exams[i].Node)
		}
	}
	if len(unsaved) > 0 {
		found.Add("no_backups", "", "nodes", some(unsaved))
	}
	if s.o.Alarms != nil && len(s.o.Alarms.Receivers()) == 0 {
		found.Add("no_receiver", "")
	}
}

func (s *Service) exam(ctx context.Context, who auth.Viewer) exam {
	e := exam{Node: s.o.Self, Version: s.o.Version, Shared: s.o.Shared, Unsaved: s.o.Unsaved}
	var wg sync.WaitGroup
	if s.o.Peer != nil {
		wg.Go(func() { e.Links = s.probeAll(ctx) })
	}
	if s.o.Log != nil {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, 2*probeTime)
			defer cancel()
			e.Current = s.o.Log.Read(ctx) == nil
		})
	}
	e.Findings, e.Old, e.Wide = s.o.Local(ctx), s.oldClients(who), s.governing(who)
	if s.listsUsers(who) {
		e.Holders = s.o.Auth.Holders()
	}
	wg.Wait()
	return e
}
