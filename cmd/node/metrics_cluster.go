package node

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/raftlog"
)

// clusterCollector reads membership and Raft statistics on each scrape.
type clusterCollector struct {
	membership *cluster.Membership
	raft       *raftlog.Node

	members, leader, hasLeader, term, commit, applied, lag, snapshot, lastContact, queued, applyFailed *prometheus.Desc
	proposed, entries, forwarded, writeFailures                                                        *prometheus.Desc
}

func newClusterCollector(membership *cluster.Membership, raft *raftlog.Node) *clusterCollector {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("pharos_"+name, help, labels, nil)
	}
	return &clusterCollector{
		membership:    membership,
		raft:          raft,
		members:       desc("members", "Number of cluster nodes as seen by this node, by state: STARTING, UP, SUSPICIOUS or DOWN.", "state"),
		leader:        desc("raft_leader", "Whether this node is the Raft leader (1) or not (0)."),
		hasLeader:     desc("raft_has_leader", "Whether this node knows of a Raft leader (1) or not (0)."),
		term:          desc("raft_term", "Current Raft term, which increases with each election."),
		commit:        desc("raft_commit_index", "Index of the last Raft log entry that this node knows to be committed."),
		applied:       desc("raft_applied_index", "Index of the last write in the Raft log that this node has applied to its database."),
		lag:           desc("raft_lag_entries", "Number of committed Raft log entries that this node has not applied yet."),
		snapshot:      desc("raft_snapshot_index", "Index of the last Raft log entry in the latest snapshot."),
		lastContact:   desc("raft_last_contact_seconds", "Time since the last contact with the leader, or -1 if there has been no contact."),
		queued:        desc("raft_queued", "Number of writes that are waiting to be batched into a Raft log entry."),
		applyFailed:   desc("raft_failure", "Whether this node has stopped applying the Raft log because of an error (1) or not (0)."),
		proposed:      desc("raft_proposed_total", "Total writes that this node submitted to the Raft log."),
		entries:       desc("raft_entries_total", "Total Raft log entries that this node appended as the leader."),
		forwarded:     desc("raft_forwarded_total", "Total Raft log entries that this node forwarded to the leader."),
		writeFailures: desc("raft_failures_total", "Total writes on this node that the Raft log rejected or did not confirm."),
	}
}

var _ prometheus.Collector = (*clusterCollector)(nil)

// Describe implements prometheus.Collector.
func (c *clusterCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		c.members, c.leader, c.hasLeader, c.term, c.commit, c.applied, c.lag, c.snapshot, c.lastContact, c.queued, c.applyFailed,
		c.proposed, c.entries, c.forwarded, c.writeFailures,
	} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c *clusterCollector) Collect(ch chan<- prometheus.Metric) {
	emit := func(d *prometheus.Desc, kind prometheus.ValueType, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, kind, v, labels...)
	}
	states := map[cluster.State]int{}
	for _, x := range c.membership.View().Members {
		states[x.State]++
	}
	for s := range cluster.Isolation {
		emit(c.members, prometheus.GaugeValue, float64(states[s]), s.String())
	}
	st := c.raft.Stats()
	contact := -1.0
	if st.LastContact >= 0 {
		contact = st.LastContact.Round(time.Millisecond).Seconds()
	}
	for d, v := range map[*prometheus.Desc]float64{
		c.leader: boolToFloat(c.raft.Leads()), c.hasLeader: boolToFloat(st.Leader != ""), c.term: float64(st.Term), c.commit: float64(st.Commit),
		c.applied: float64(st.Applied), c.lag: float64(st.Commit - min(st.Commit, st.Handled)), c.snapshot: float64(st.Snapshot),
		c.lastContact: contact, c.queued: float64(st.Queued), c.applyFailed: boolToFloat(st.Failure != nil),
	} {
		emit(d, prometheus.GaugeValue, v)
	}
	for d, v := range map[*prometheus.Desc]uint64{c.proposed: st.Proposed, c.entries: st.Entries, c.forwarded: st.Forwarded, c.writeFailures: st.Failed} {
		emit(d, prometheus.CounterValue, float64(v))
	}
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
