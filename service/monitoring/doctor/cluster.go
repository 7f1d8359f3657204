package doctor

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
)

// maxClockSkew is the maximum tolerated clock difference between nodes.
const maxClockSkew = time.Second

// checkCluster compares the reports of all nodes. reports[0] must be this node's report.
func (s *Service) checkCluster(found *Findings, reports []nodeReport) {
	alive := map[string]bool{}
	for i := range reports {
		alive[reports[i].Node] = true
		for _, l := range reports[i].Links {
			alive[l.To] = alive[l.To] || l.Answers
		}
	}
	members := []string{s.o.Self}
	for _, l := range reports[0].Links {
		members = append(members, l.To)
		if l.Answers && !slices.ContainsFunc(reports, func(e nodeReport) bool { return e.Node == l.To }) {
			found.Add("node_silent", l.To)
		}
	}
	found.Addresses(members)
	found.checkLinks(reports, alive)
	found.checkClocks(&reports[0])
	found.checkVersionsAndSettings(reports)
	if s.o.Log == nil {
		return
	}
	var voters []string
	for _, x := range s.o.Log.Stats().Servers {
		if x.Voter {
			voters = append(voters, offsetAddress(x.Addr, portOffset))
		}
	}
	if len(voters) == 0 { // the cluster has not formed yet
		voters = members
	}
	found.checkQuorum(reports, voters, alive)
}

// Addresses reports member addresses that mix loopback and remote hosts, or whose ports overlap.
func (list *Findings) Addresses(members []string) {
	loopback := func(member string) bool {
		host, _ := splitAddress(member)
		return host == "localhost" || net.ParseIP(host).IsLoopback()
	}
	remote := slices.IndexFunc(members, func(m string) bool { return !loopback(m) })
	for _, m := range members {
		if remote >= 0 && loopback(m) {
			list.Add("address_loopback", m, "other", members[remote])
		}
		for _, other := range []string{offsetAddress(m, portOffset), offsetAddress(m, 2*portOffset)} {
			if slices.Contains(members, other) {
				list.Add("ports_overlap", other, "other", m, "port", offsetPort(m, portOffset))
			}
		}
	}
}

// checkLinks adds one finding for each connection fault of a node, listing the nodes that observe
// it.
func (list *Findings) checkLinks(reports []nodeReport, alive map[string]bool) {
	from := map[linkProbe][]string{}
	for i := range reports {
		for _, l := range reports[i].Links {
			if alive[l.To] && (l.Fault == "node_down" || l.Fault == "node_hangs") {
				l.Fault = "link_broken"
			}
			if k := (linkProbe{To: l.To, Fault: l.Fault}); Known(l.Fault) {
				from[k] = append(from[k], reports[i].Node)
			}
		}
	}
	for l, nodes := range from {
		if l.Fault == "versions_differ" { // the node is too old to send a report
			list.Add(l.Fault, l.To, "groups", l.To+" (< "+peer.PreviousRelease+")")
			continue
		}
		offset := -portOffset
		if l.Fault == "grpc_port_closed" {
			offset = portOffset
		}
		list.Add(l.Fault, l.To, "from", abbreviateList(nodes), "port", offsetPort(l.To, offset))
	}
}

// checkClocks reports the nodes whose clocks differ from the median by more than maxClockSkew.
// Comparing with the median identifies the outlier even if it is this node.
func (list *Findings) checkClocks(local *nodeReport) {
	readings := slices.DeleteFunc(append([]linkProbe{{To: local.Node, Answers: true}}, local.Links...), func(l linkProbe) bool { return !l.Answers })
	slices.SortStableFunc(readings, func(a, b linkProbe) int { return cmp.Compare(a.Ahead, b.Ahead) })
	median := readings[len(readings)/2]
	for _, l := range readings {
		if d := (l.Ahead - median.Ahead).Abs(); d > maxClockSkew {
			list.Add("clock_skew", l.To, "other", median.To, "offset", d.Round(maxClockSkew/10).String())
		}
	}
}

func (list *Findings) checkVersionsAndSettings(reports []nodeReport) {
	versions, settings := map[string][]string{}, map[string]map[string][]string{}
	for i := range reports {
		e := &reports[i]
		versions[e.Version] = append(versions[e.Version], e.Node+" ("+e.Version+")")
		for key, value := range e.Shared {
			if settings[key] == nil {
				settings[key] = map[string][]string{}
			}
			settings[key][value] = append(settings[key][value], e.Node)
		}
	}
	if len(versions) > 1 {
		list.Add("versions_differ", "", "groups", describeGroups(versions))
	}
	for key, nodes := range settings {
		if len(nodes) > 1 {
			list.Add("settings_differ", "", "key", key, "groups", describeGroups(nodes))
		}
	}
}

// describeGroups lists the groups of nodes that share a value. It omits the values, because some
// are digests of secrets.
func describeGroups(byValue map[string][]string) string {
	var texts []string
	for nodes := range maps.Values(byValue) {
		texts = append(texts, abbreviateList(nodes))
	}
	slices.Sort(texts)
	return strings.Join(texts, " ≠ ")
}

func (e *nodeReport) has(check string) bool {
	return slices.ContainsFunc(e.Findings, func(f Finding) bool { return f.Check == check })
}

// checkQuorum reports a missing quorum, a lack of fault tolerance, an even number of voters, and the nodes
// that cannot catch up with the leader.
func (list *Findings) checkQuorum(reports []nodeReport, voters []string, alive map[string]bool) {
	// A voter is up if it is reachable and has its Raft log.
	up := len(slices.DeleteFunc(slices.Clone(voters), func(v string) bool {
		return !alive[v] || slices.ContainsFunc(reports, func(e nodeReport) bool { return e.Node == v && e.Empty })
	}))
	counts := []string{"up", strconv.Itoa(up), "all", strconv.Itoa(len(voters))}
	// If a quorum has just confirmed some node's read, a leader exists.
	confirmed := slices.ContainsFunc(reports, func(e nodeReport) bool { return e.Current })
	stalled := slices.ContainsFunc(reports, func(e nodeReport) bool { return e.has("disk_stalled") })
	// A quorum that is up, and has a stalled disk or a node that considers itself the leader, is taken to be
	// waiting for its disks. It is not reported as missing, because restarting or recovering nodes does not help.
	waiting := up > len(voters)/2 && (stalled || slices.ContainsFunc(reports, func(e nodeReport) bool { return e.Leads }))
	switch condition := alarm.QuorumCondition(confirmed || waiting, up, len(voters)); {
	case condition == alarm.NoLeader:
		list.Add("no_quorum", "", counts...)
		return
	case condition == alarm.NoReserve:
		list.Add(alarm.NoReserve, "", counts...)
	case len(voters)%2 == 0:
		list.Add("even_voters", "", counts...)
	}
	if stalled && !confirmed {
		return // the stalled disk explains why no node is current
	}
	for i := range reports {
		r := &reports[i]
		// The findings disk_stalled and not_ready already give the reason why a node is behind.
		if !r.Current && !r.has("disk_stalled") && !r.has("not_ready") {
			list.Add("node_behind", r.Node)
		}
	}
}
