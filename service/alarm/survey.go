package alarm

import (
	"crypto/x509"
	"maps"
	"slices"
	"strconv"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/nodes"
	"github.com/pharos-registry/pharos/service/sla"
)

// maxQueue is the number of instance changes queued for a node above which the node counts as
// lagging.
const maxQueue = 1000

// Values of Facts.Detail for NodeLagging.
const (
	lagUnreachable = "unreachable"
	lagLog         = "log"
	lagInstances   = "instances"
)

// findings maps causes to findings. If Since is 0, the time at which the finding was first seen is
// used.
type findings map[Cause]Finding

// add stores f. If its cause is already present, add sums the counts and retains the earlier start.
func (all findings) add(f Finding) {
	if old, ok := all[f.Cause]; ok {
		f.Count, f.Since = f.Count+old.Count, min(f.Since, old.Since)
	}
	all[f.Cause] = f
}

func nodeFinding(condition, address string, facts Facts) Finding {
	return Finding{Cause: Cause{condition, service.Subject{Kind: ofNode, Name: address}}, Facts: facts}
}

func (s *Service) lateConfigs() []Finding {
	if !s.o.Lags.Any() {
		return nil
	}
	all := findings{}
	for _, l := range s.o.Lags.All() {
		if l.Connected() {
			subject := service.Subject{Kind: ofConfig, Namespace: service.NamespaceID(l.Key.Tenant), Group: l.Key.Group, Name: l.Key.DataID}
			all.add(Finding{Cause{ConfigBehind, subject}, Facts{Count: 1}, l.Since.UnixMilli()})
		}
	}
	return slices.Collect(maps.Values(all))
}

// certificateFindings reports the certificate that expires first, if it expires soon.
func (s *Service) expiring() []Finding {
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

// Watch adds a source of findings. It is polled every few seconds, so it must be cheap. Findings
// with the same cause are merged across nodes. Call Watch before Run.
func (s *Service) Watch(source func() []Finding) { s.sources = append(s.sources, source) }

func (s *Service) watched() (all []Finding) {
	for _, source := range s.sources {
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
type world struct {
	findings

	members, down int
	silent        []string // members that did not respond
}

func (w *world) minority() bool { return w.down > 0 && 2*w.down >= w.members }

func (s *Service) survey(all map[string]*status) *world {
	w := &world{findings: findings{}}
	for _, f := range s.availability() {
		w.add(f)
	}
	for _, st := range all {
		for _, f := range slices.Concat(st.Findings, st.Watched) {
			w.add(f)
		}
		w.addQueues(st.Node.Distro)
	}
	if s.o.Members != nil {
		s.surveyNodes(w, all)
	}
	return w
}

func threshold(o sla.Objective) string {
	how := "below"
	if o.AtMinShare {
		how = "atMost"
	}
	return how + "=" + strconv.FormatFloat(o.MinShare, 'f', -1, 64)
}

func (w *world) lags(address, how string) {
	w.add(nodeFinding(NodeLagging, address, Facts{Detail: how}))
}

func (w *world) addQueues(d *nodes.Distro) {
	if d == nil {
		return
	}
	for _, p := range d.Peers {
		if p.Queue > maxQueue {
			w.lags(p.Address, lagInstances)
		}
	}
}

func (s *Service) surveyNodes(w *world, all map[string]*status) {
	led, commit := false, uint64(0)
	for _, m := range s.o.Members() {
		w.members++
		st := all[m.Address]
		if st == nil {
			w.silent = append(w.silent, m.Address)
			if isDown(&m) { // otherwise it may run a release without alarms
				w.down++
				w.lags(m.Address, lagUnreachable)
			}
			continue
		}
		if d := st.Node.Distro; d != nil && !d.Ready {
			w.lags(m.Address, lagInstances)
		}
		if r := st.Node.Raft; r != nil {
			led, commit = led || knowsLeader(&st.Node), max(commit, r.Commit)
			if r.Failure != "" || r.Applied < s.commit { // a full round behind, regardless of the write rate
				w.lags(m.Address, lagLog)
			}
		}
	}
	if s.commit = commit; !led {
		w.add(nodeFinding(NoLeader, "", Facts{}))
	}
}
