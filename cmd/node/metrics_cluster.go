package node

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/raftlog"
)

// clusterCollector reads membership and Raft statistics on each scrape.
type clusterMonitor struct {
	membership *cluster.Membership
	raft       *raftlog.Node

	members, leader, known, term, commit, applied, lag, snapshot, contact, queued, failed *prometheus.Desc
	proposed, entries, forwarded, refused                                                 *prometheus.Desc
}

func newClusterMonitor(membership *cluster.Membership, raft *raftlog.Node) *clusterMonitor {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("pharos_"+name, help, labels, nil)
	}
	return &clusterMonitor{
		membership: membership,
		raft:       raft,
		members:    desc("members", "Number of cluster nodes as seen by this node, by state: STARTING, UP, SUSPICIOUS or DOWN.", "state"),
		leader:     desc("raft_leader", "Whether this node is the Raft leader (1) or not (0)."),
		known:      desc("raft_has_leader", "Whether this node knows of a Raft leader (1) or not (0)."),
		term:       desc("raft_term", "Current Raft term, which increases with each election."),
		commit:     desc("raft_commit_index", "Index of the last Raft log entry that this node knows to be committed."),
		applied:    desc("raft_applied_index", "Index of the last write in the Raft log that this node has applied to its database."),
		lag:        desc("raft_lag_entries", "Number of committed Raft log entries that this node has not applied yet."),
		snapshot:   desc("raft_snapshot_index", "Index of the last Raft log entry in the latest snapshot."),
		contact:    desc("raft_last_contact_seconds", "Time since the last contact with the leader, or -1 if there has been no contact."),
		queued:     desc("raft_queued", "Number of writes that are waiting to be batched into a Raft log entry."),
		failed:     desc("raft_failure", "Whether this node has stopped applying the Raft log because of an error (1) or not (0)."),
		proposed:   desc("raft_proposed_total", "Total writes that this node submitted to the Raft log."),
		entries:    desc("raft_entries_total", "Total Raft log entries that this node appended as the leader."),
		forwarded:  desc("raft_forwarded_total", "Total Raft log entries that this node forwarded to the leader."),
		refused:    desc("raft_failures_total", "Total writes on this node that the Raft log rejected or did not confirm."),
	}
}

var _ prometheus.Collector = (*clusterMonitor)(nil)

// Describe implements prometheus.Collector.
func (m *clusterMonitor) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		m.members, m.leader, m.known, m.term, m.commit, m.applied, m.lag, m.snapshot, m.contact, m.queued, m.failed,
		m.proposed, m.entries, m.forwarded, m.refused,
	} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m *clusterMonitor) Collect(ch chan<- prometheus.Metric) {
	put := func(d *prometheus.Desc, kind prometheus.ValueType, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, kind, v, labels...)
	}
	states := map[cluster.State]int{}
	for _, x := range m.membership.View().Members {
		states[x.State]++
	}
	for s := range cluster.Isolation {
		put(m.members, prometheus.GaugeValue, float64(states[s]), s.String())
	}
	st := m.raft.Stats()
	contact := -1.0
	if st.LastContact >= 0 {
		contact = st.LastContact.Round(time.Millisecond).Seconds()
	}
	for d, v := range map[*prometheus.Desc]float64{
		m.leader: truth(m.raft.Leads()), m.known: truth(st.Leader != ""), m.term: float64(st.Term), m.commit: float64(st.Commit),
		m.applied: float64(st.Applied), m.lag: float64(st.Commit - min(st.Commit, st.Handled)), m.snapshot: float64(st.Snapshot),
		m.contact: contact, m.queued: float64(st.Queued), m.failed: truth(st.Failure != nil),
	} {
		put(d, prometheus.GaugeValue, v)
	}
	for d, v := range map[*prometheus.Desc]uint64{m.proposed: st.Proposed, m.entries: st.Entries, m.forwarded: st.Forwarded, m.refused: st.Failed} {
		put(d, prometheus.CounterValue, float64(v))
	}
}

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
