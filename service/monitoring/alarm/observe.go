package alarm

import (
	"crypto/x509"
	"maps"
	"slices"
	"strconv"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

// maxDistroQueue is the number of instance changes queued for a node above which the node counts as
// lagging.
const maxDistroQueue = 1000

// Values of Facts.Detail for NodeLagging.
const (
	lagUnreachable = "unreachable"
	lagLog         = "log"
	lagInstances   = "instances"
)

// findings maps causes to findings. If a finding's Since is 0, evaluate substitutes the time at
// which it first saw the finding.
type findings map[Cause]Finding

// add stores f. If its cause is already present, add sums the counts, joins the lists of clients,
// and retains the earlier start.
func (m findings) add(f Finding) {
	if old, ok := m[f.Cause]; ok {
		f.Count, f.Since = f.Count+old.Count, min(f.Since, old.Since)
		if f.Condition == tokenRejected {
			f.Params = mergeClientParams(f.Params, old.Params)
		}
	}
	m[f.Cause] = f
}

func nodeFinding(condition, address string, facts Facts) Finding {
	return Finding{Cause: Cause{condition, service.Subject{Kind: subjectNode, Name: address}}, Facts: facts}
}

func (s *Service) outdatedConfigFindings() []Finding {
	if !s.o.Lags.Any() {
		return nil
	}
	all := findings{}
	for _, l := range s.o.Lags.All() {
		if l.Connected() {
			subject := service.Subject{Kind: subjectConfig, Namespace: service.NamespaceID(l.Key.Tenant), Group: l.Key.Group, Name: l.Key.DataID}
			all.add(Finding{Cause{ConfigBehind, subject}, Facts{Count: 1}, l.Since.UnixMilli()})
		}
	}
	return slices.Collect(maps.Values(all))
}

// certificateFindings reports the certificate that expires first, if it expires soon.
func (s *Service) certificateFindings() []Finding {
	var first *x509.Certificate
	for _, c := range s.o.Certificates() {
		if ExpiresSoon(c) && (first == nil || c.NotAfter.Before(first.NotAfter)) {
			first = c
		}
	}
	if first == nil {
		return nil
	}
	name := first.Subject.CommonName
	if name == "" && len(first.DNSNames) > 0 {
		name = first.DNSNames[0]
	}
	return []Finding{nodeFinding(CertificateExpiring, s.o.Peers.Self(), Facts{Detail: name, Expires: first.NotAfter.UnixMilli()})}
}

// Watch adds a source of findings. The source is polled every few seconds, so it must be cheap.
// Findings with the same cause are merged across nodes. Call Watch before Run.
func (s *Service) Watch(source func() []Finding) { s.findingSources = append(s.findingSources, source) }

func (s *Service) watchedFindings() (all []Finding) {
	for _, source := range s.findingSources {
		all = append(all, source()...)
	}
	for _, r := range s.Receivers() {
		if r.Last.Error != "" {
			all = append(all, Found(ReceiverFailing, service.Subject{Kind: "receiver", Name: r.Name}, "error", r.Last.Error))
		}
	}
	return all
}

// observation holds the results of one evaluation round.
type observation struct {
	findings

	memberCount, downCount int
	unresponsive           []string // members that did not respond
}

func (o *observation) isMinority() bool { return o.downCount > 0 && 2*o.downCount >= o.memberCount }

func (s *Service) observe(statuses map[string]*nodeStatus) *observation {
	obs := &observation{findings: findings{}}
	for _, f := range s.availabilityFindings() {
		obs.add(f)
	}
	for _, st := range statuses {
		for _, f := range slices.Concat(st.Findings, st.Watched) {
			obs.add(f)
		}
		obs.noteDenials(st.Denied)
		obs.addQueueLags(st.Node.Distro)
	}
	if s.o.Members != nil {
		s.observeNodes(obs, statuses)
		s.mergeDatabaseFindings(obs, slices.Sorted(maps.Keys(statuses)))
	}
	return obs
}

func thresholdParams(o sla.Objective) string {
	kind := "below"
	if o.AtMinShare {
		kind = "atMost"
	}
	return kind + "=" + strconv.FormatFloat(o.MinShare, 'f', -1, 64)
}

func (o *observation) addLag(address, kind string) {
	o.add(nodeFinding(NodeLagging, address, Facts{Detail: kind}))
}

func (o *observation) addQueueLags(d *nodes.Distro) {
	if d == nil {
		return
	}
	for _, p := range d.Peers {
		if p.Queue > maxDistroQueue {
			o.addLag(p.Address, lagInstances)
		}
	}
}

// observeNodes adds the findings about lagging nodes and a missing leader to obs, and remembers the
// highest commit index for the next round.
func (s *Service) observeNodes(obs *observation, statuses map[string]*nodeStatus) {
	hasLeader, commit := false, uint64(0)
	for _, m := range s.o.Members() {
		obs.memberCount++
		st := statuses[m.Address]
		if st == nil {
			obs.unresponsive = append(obs.unresponsive, m.Address)
			if isDown(&m) { // an unresponsive node that is not down may run a release without alarms
				obs.downCount++
				obs.addLag(m.Address, lagUnreachable)
			}
			continue
		}
		if d := st.Node.Distro; d != nil && !d.Ready {
			obs.addLag(m.Address, lagInstances)
		}
		if r := st.Node.Raft; r != nil {
			hasLeader, commit = hasLeader || knowsLeader(&st.Node), max(commit, r.Commit)
			if r.Failure != "" || r.Applied < s.lastCommit { // comparing with the previous round's commit index works at any write rate
				obs.addLag(m.Address, lagLog)
			}
		}
	}
	s.lastCommit = commit
	if !hasLeader {
		obs.add(nodeFinding(NoLeader, "", Facts{}))
	}
}
