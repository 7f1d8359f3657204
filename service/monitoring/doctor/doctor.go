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
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/config/dbsync"
	"github.com/pharos-registry/pharos/service/governance/catalog"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
)

// Peer RPC names.
const (
	rpcClock  = "doctor.clock"
	rpcReport = "doctor.exam"
)

const (
	probeTimeout  = 3 * time.Second  // limit for one RPC or connection attempt
	reportTimeout = 4 * probeTimeout // limit for another node's complete report
)

// Dial opens a TCP connection, like net.Dialer.DialContext.
type Dial func(ctx context.Context, network, address string) (net.Conn, error)

// Options configures a Service.
type Options struct {
	Self    string // this node's address
	Peers   *peers.Nodes
	Version string
	Skip    []string                 // IDs of the checks to omit from reports
	Shared  func() map[string]string // returns the settings that must match on all nodes; values are never reported
	Unsaved bool                     // this node has no backup schedule
	Now     func() time.Time
	Local   func(context.Context) Findings // checks the local machine and process

	Auth    *auth.Service
	Naming  *naming.Service  // nil if the naming module is disabled
	Config  *config.Service  // nil if the config module is disabled
	Catalog *catalog.Service // optional
	Alarms  *alarm.Service   // optional

	Namespaces *namespace.Service  // optional
	Approvals  *changerequest.Gate // optional
	ClientList *clients.Service    // optional

	Follower    *dbsync.Follower // nil without an external database
	Unsupported *Unsupported     // optional

	// The following fields are nil on a standalone server.
	Members *cluster.Membership
	Peer    *peer.Node
	Log     *raftlog.Node
	Dial    Dial // connects to other members' ports
}

// Service runs the doctor's checks on all nodes.
type Service struct {
	o       Options
	reports *peers.Query[*string, nodeReport] // the request is the name of the user
}

// New returns a node's Service. It registers peer RPC handlers, so call it before the node starts
// serving.
func New(o Options) *Service {
	s := &Service{o: o}
	s.reports = peers.NewQueryRPC(o.Peers, rpcReport, reportTimeout, func(user *string) nodeReport {
		ctx, cancel := context.WithTimeout(context.Background(), reportTimeout)
		defer cancel()
		return s.localReport(ctx, o.Auth.Viewer(user))
	})
	if o.Peer != nil {
		peer.Handle(o.Peer, rpcClock, func(context.Context, struct{}) (time.Time, error) { return o.Now(), nil })
	}
	return s
}

// Report is the result of a doctor run.
type Report struct {
	At       int64    `json:"at"`       // time of the run, in Unix ms
	Examined []string `json:"examined"` // nodes that returned their own report
	Skipped  []string `json:"skipped"`  // IDs of the skipped checks
	Findings Findings `json:"findings"`
}

// nodeReport holds one node's results for itself and for its links to the other nodes.
type nodeReport struct {
	Node     string            `json:"node"`
	Version  string            `json:"version"`
	Shared   map[string]string `json:"shared"`  // settings that must match on all nodes
	Current  bool              `json:"current"` // a quorum has just confirmed that the node has all writes
	Links    []linkProbe       `json:"links"`
	Old      []string          `json:"old"`     // Nacos 1.x clients
	Wide     []string          `json:"wide"`    // application accounts that may administer services
	Holders  []string          `json:"holders"` // applications that use an administrator's password
	Unsaved  bool              `json:"unsaved"` // the node has no backup schedule
	Findings Findings          `json:"findings"`

	Leads bool `json:"leads"` // the node considers itself the leader
	Empty bool `json:"empty"` // the node has no Raft log, so it cannot vote

	Unclaimed   []int64  `json:"unclaimed"`   // config history rows that the node did not write
	AIClients   []string `json:"aiClients"`   // clients that sent unsupported AI requests
	Denied      []string `json:"denied"`      // clients that are being denied
	Lacking     []string `json:"lacking"`     // clients that would be denied for a missing permission
	Unsupported []string `json:"unsupported"` // requests for other missing features
}

// Examine runs the checks on all nodes. The report names only services and clients that the viewer may
// see.
func (s *Service) Examine(ctx context.Context, viewer auth.Viewer) Report {
	// A report can take seconds, so this node works while it waits. checkCluster reports the missing nodes.
	var others []peers.Response[nodeReport]
	var wg sync.WaitGroup
	wg.Go(func() { others, _ = s.reports.Others(ctx, viewer.User) })
	var namespaces map[string]string
	wg.Go(func() { namespaces = s.namespaceNames(ctx) })
	reports := []nodeReport{s.localReport(ctx, viewer)}
	wg.Wait()
	for i := range others {
		others[i].Value.Node = others[i].Address
		reports = append(reports, others[i].Value)
	}
	r := Report{At: s.o.Now().UnixMilli(), Skipped: append([]string{}, s.o.Skip...)}
	var found Findings
	var legacyClients []string
	for i := range reports {
		r.Examined = append(r.Examined, reports[i].Node)
		found = append(found, reports[i].Findings...)
		legacyClients = append(legacyClients, reports[i].Old...)
	}
	if len(legacyClients) > 0 {
		found.Add("old_clients", "", "clients", abbreviateList(legacyClients))
	}
	found.checkDeniedClients(reports)
	found.checkUnsupported(reports)
	s.checkOtherWriter(&found, reports, viewer)
	found.checkOverprivilegedAccounts(reports)
	s.checkCredentials(&found, reports, viewer)
	s.checkLoginPolicy(ctx, &found, viewer)
	s.checkProduction(&found, reports)
	if s.o.Peer != nil {
		s.checkCluster(&found, reports)
	}
	s.checkReferences(&found, namespaces, viewer)
	if s.o.Config != nil {
		s.checkForgottenRollouts(&found, viewer)
	}
	if s.o.Naming != nil {
		found.checkSwitches(s.o.Naming)
		s.checkDeprecatedServices(ctx, &found, namespaces, viewer)
	}
	if s.o.Alarms != nil {
		firing := s.o.Alarms.List(false, "en", viewer)
		s.o.Alarms.NameNamespaces(ctx, firing, "en")
		found.addAlarms(firing)
	}
	slices.Sort(r.Examined)
	r.Findings = found.Sorted(s.o.Skip)
	return r
}

// checkProduction reports unmet recommendations of docs/production.md. reports[0] must be this
// node's report.
func (s *Service) checkProduction(found *Findings, reports []nodeReport) {
	if len(reports[0].Links) == 0 {
		found.Add("single_node", "")
	}
	var withoutBackups []string
	for i := range reports {
		if reports[i].Unsaved {
			withoutBackups = append(withoutBackups, reports[i].Node)
		}
	}
	if len(withoutBackups) > 0 {
		found.Add("no_backups", "", "nodes", abbreviateList(withoutBackups))
	}
	if s.o.Alarms != nil && len(s.o.Alarms.Receivers()) == 0 {
		found.Add("no_receiver", "")
	}
}

func (s *Service) localReport(ctx context.Context, viewer auth.Viewer) nodeReport {
	e := nodeReport{Node: s.o.Self, Version: s.o.Version, Unsaved: s.o.Unsaved}
	if s.o.Shared != nil {
		e.Shared = s.o.Shared()
	}
	var wg sync.WaitGroup
	if s.o.Peer != nil {
		wg.Go(func() { e.Links = s.probeMembers(ctx) })
	}
	if s.o.Log != nil {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, 2*probeTimeout)
			defer cancel()
			e.Current = s.o.Log.Read(ctx) == nil
			e.Leads = s.o.Log.Leads()
			e.Empty = s.o.Log.Stats().Last == 0
		})
	}
	e.Findings = s.o.Local(ctx)
	e.Old = s.legacyClients(viewer)
	if s.o.ClientList != nil {
		e.Denied, e.Lacking = describeDenied(s.o.ClientList.DeniedClients("", viewer)), describeDenied(s.o.ClientList.MissingPermissions(viewer))
	}
	e.Wide = s.overprivilegedAccounts(viewer)
	if s.canListUsers(viewer) {
		e.Holders = s.o.Auth.Holders()
		if u := s.o.Unsupported; u != nil {
			e.AIClients, e.Unsupported = u.ai.list(), u.other.list()
		}
	}
	e.Unclaimed = s.unclaimedRows()
	wg.Wait()
	return e
}
