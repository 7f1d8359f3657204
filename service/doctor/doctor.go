// Package doctor diagnoses a server or a cluster and suggests fixes. It does not write to the Raft
// log, so it works without a quorum.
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

// Peer RPC names.
const (
	callClock = "doctor.clock"
	callExam  = "doctor.exam"
)

const (
	probeTime = 3 * time.Second // for one RPC or connection attempt
	examTime  = 4 * probeTime   // for another node's complete report
)

// Dial opens a TCP connection, like net.Dialer.DialContext.
type Dial func(ctx context.Context, network, address string) (net.Conn, error)

// Options configures a Service.
type Options struct {
	Self    string // this node's address
	Version string
	Skip    []string          // IDs of the checks to omit from reports
	Shared  map[string]string // settings that must match on all nodes; values are never reported
	Unsaved bool              // this node has no backup schedule
	Now     func() time.Time
	Local   func(context.Context) Findings // checks the local machine and process

	Auth   *auth.Service
	Naming *naming.Service // nil if the naming module is disabled
	Config *config.Service // nil if the config module is disabled
	Cards  *card.Service   // optional
	Alarms *alarm.Service  // optional

	// The following fields are nil on a standalone server.
	Members *cluster.Membership
	Peer    *peer.Node
	Log     *raftlog.Node
	Dial    Dial // connects to other members' ports
}

// Service runs the doctor's checks on all nodes.
type Service struct{ o Options }

// New returns a node's Service. It registers peer RPC handlers, so call it before the node starts
// serving.
func New(o Options) *Service {
	s := &Service{o}
	if o.Peer != nil {
		peer.Handle(o.Peer, callClock, func(context.Context, struct{}) (time.Time, error) { return o.Now(), nil })
		peer.Handle(o.Peer, callExam, func(ctx context.Context, user *string) (exam, error) { return s.exam(ctx, o.Auth.Viewer(user)), nil })
	}
	return s
}

// Report is the result of a doctor run.
type Report struct {
	At       int64    `json:"at"`       // Unix ms
	Examined []string `json:"examined"` // nodes that returned their own report
	Skipped  []string `json:"skipped"`  // IDs of the skipped checks
	Findings Findings `json:"findings"`
}

// nodeReport holds one node's results for itself and for its links to the other nodes.
type exam struct {
	Node     string            `json:"node"`
	Version  string            `json:"version"`
	Shared   map[string]string `json:"shared"`
	Current  bool              `json:"current"` // a quorum has just confirmed that the node has all writes
	Links    []link            `json:"links"`
	Old      []string          `json:"old"`     // Nacos 1.x clients
	Wide     []string          `json:"wide"`    // application accounts that may administer services
	Holders  []string          `json:"holders"` // applications that use an administrator's password
	Unsaved  bool              `json:"unsaved"`
	Findings Findings          `json:"findings"`
}

// Examine runs the checks on all nodes. The report names only services and clients that who may
// see.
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

// checkProduction reports unmet recommendations of docs/production.md. The first report is this
// node's.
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
