package sla

import (
	"cmp"
	"context"
	"slices"

	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/naming"
)

const rpcRecords = "sla"

// recordsRequest requests a node's records for Keys. If Keys is empty, it requests only the
// downtime of the services in Namespace, which is enough to rank them.
type recordsRequest struct {
	Namespace string
	Keys      []naming.Key
	Instances bool

	SubscribersOnly bool `json:",omitempty"` // request only subscriber counts
}

// snapshot is a copy of a service's record on one node, or the merged copies from several nodes.
type snapshot struct {
	Key         naming.Key
	Status      Status
	Days        calendar
	LastHour    Seconds    // downtime in the last hour
	Subscribers int        `json:",omitempty"`
	Pollers     []string   `json:",omitempty"` // IDs of the subscribers that use HTTP
	Outages     []Outage   `json:",omitempty"`
	Instances   []Instance `json:",omitempty"`
}

func (s *Service) localSnapshots(q recordsRequest) (all []snapshot) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, k := range q.Keys {
		x, r := snapshot{Key: k, Status: Status{State: Unknown}}, s.records[k]
		measured := r != nil && !q.SubscribersOnly
		if measured {
			x = s.takeSnapshot(k, r, q.Instances)
		}
		s.countSubscribers(&x)
		if measured || x.Subscribers > 0 {
			all = append(all, x)
		}
	}
	if len(q.Keys) > 0 {
		return all
	}
	for k, r := range s.records {
		if k.Namespace == q.Namespace && r.Trouble != nil && (r.isTroubled(s.clock.Now) || len(r.Trouble.Outages) > 0) {
			x := s.takeSnapshot(k, r, false)
			x.Days = slices.DeleteFunc(x.Days, func(d dayRange) bool { return d.Down == 0 })
			all = append(all, x)
		}
	}
	return all
}

func (s *Service) takeSnapshot(k naming.Key, r *record, detail bool) snapshot {
	c, accrued := &s.clock, *r
	accrued.Days = slices.Clone(r.Days)
	accrued.accrue(c)
	x := snapshot{Key: k, Status: s.status(k), Days: accrued.Days}
	var outages []Outage
	if r.Trouble != nil {
		outages = slices.Clone(r.Trouble.Outages)
	}
	if r.isDown() {
		o := r.currentOutage(c)
		o.Ongoing = x.Status.State == Down
		outages = append(outages, o)
	}
	for _, o := range outages {
		x.LastHour += c.observed(max(toUint32(o.Start/1000), c.Now-hour), toUint32(o.End/1000))
	}
	if !detail {
		return x
	}
	x.Outages = slices.DeleteFunc(outages, func(o Outage) bool { return o.Down == 0 || o.End < toMillis(c.firstDay(MaxDays)*day) })
	first := c.firstDay(s.Objective(k).Days)
	for i := range r.Instances {
		if in := r.Instances[i].report(c, first); in.State != Gone || in.Observed > 0 {
			x.Instances = append(x.Instances, in)
		}
	}
	x.Instances = worstInstances(x.Instances)
	return x
}

// collectSnapshots queries all nodes and merges their snapshots. This node's status takes
// precedence unless it is Unknown.
func (s *Service) collectSnapshots(ctx context.Context, q recordsRequest) (map[naming.Key]snapshot, peers.Statuses) {
	responses, statuses := s.recordsQuery.All(ctx, q)
	all := map[naming.Key]snapshot{}
	for _, r := range responses {
		for _, x := range r.Value {
			if have, ok := all[x.Key]; ok {
				if have.Status.State != Unknown {
					x.Status = have.Status
				}
				x.LastHour = max(x.LastHour, have.LastHour)
				x.mergeSubscribers(&have)
				x.Days, x.Outages, x.Instances = append(x.Days, have.Days...), append(x.Outages, have.Outages...), append(x.Instances, have.Instances...)
			}
			all[x.Key] = x
		}
	}
	return all, statuses
}

// mergeOutages merges the overlapping outages that different nodes observed, and returns them
// newest first.
func mergeOutages(all []Outage) []Outage {
	slices.SortFunc(all, func(a, b Outage) int { return cmp.Compare(a.Start, b.Start) })
	out := []Outage{}
	for _, o := range all {
		if len(out) == 0 || o.Start > out[len(out)-1].End {
			out = append(out, o)
			continue
		}
		p := &out[len(out)-1]
		p.End, p.Down, p.Ongoing = max(p.End, o.End), max(p.Down, o.Down), p.Ongoing || o.Ongoing
	}
	out = lastN(out, maxOutages)
	slices.Reverse(out)
	return out
}
