package health

import (
	"context"
	"time"

	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/naming"
)

// rpcCauses is the peer RPC that returns the causes known to a node.
const rpcCauses = "causes"

// Causes reports why instances are unhealthy or are not being checked. Only an instance's owner, the node
// that checks it or receives its heartbeats, has this information.
type Causes struct {
	naming *naming.Service
	checks *Scheduler // nil if this node does not check persistent instances
	peers  *peers.Nodes
	owner  func(tag string) string
	query  *peers.Query[causesRequest, []Cause]
}

// NewCauses returns a node's Causes. The owner function returns the node that owns an instance address,
// and checks may be nil. NewCauses registers a peer RPC handler, so call it before the node starts
// serving.
func NewCauses(n *naming.Service, checks *Scheduler, p *peers.Nodes, owner func(tag string) string) *Causes {
	s := &Causes{naming: n, checks: checks, peers: p, owner: owner}
	s.query = peers.NewQuery(p, rpcCauses, func(q causesRequest) []Cause { return s.localCauses(q.Instances) })
	return s
}

// Instance identifies an instance to look up.
type Instance struct {
	Key     naming.Key `json:"key"`
	At      naming.At  `json:"at"`
	Healthy bool       `json:"-"`
}

// ownerUnreachable is the cause reported for an unhealthy instance whose owner does not respond.
const ownerUnreachable = "unknown: the node that checks this instance is unreachable"

type causesRequest struct {
	Instances []Instance `json:"instances"`
}

// Cause describes why an instance is unhealthy or is not being checked.
type Cause struct {
	Text  string `json:"cause"` // "" if unknown
	Since int64  `json:"since"` // when the cause began, in Unix ms; 0 if unknown
}

// Of returns one cause for each instance, in the same order.
func (s *Causes) Of(ctx context.Context, all []Instance) []Cause {
	if !s.hasRemoteOwner(all) {
		return s.localCauses(all)
	}
	responses, _ := s.query.All(ctx, causesRequest{all}) // the instances of a missing node get ownerUnreachable
	out := responses[0].Value
	for _, r := range responses[1:] {
		for i, c := range r.Value {
			if i < len(out) && c.Text != "" {
				out[i] = c
			}
		}
	}
	for i := range out {
		if !all[i].Healthy && out[i].Text == "" {
			out[i].Text = ownerUnreachable
		}
	}
	return out
}

// hasRemoteOwner reports whether another node owns any of the instances.
func (s *Causes) hasRemoteOwner(all []Instance) bool {
	for i := range all {
		if !s.owns(&all[i]) {
			return true
		}
	}
	return false
}

func (s *Causes) owns(x *Instance) bool {
	return s.owner(naming.Address(x.At.IP, x.At.Port)) == s.peers.Self()
}

// localCauses returns one cause for each instance. The cause is empty unless this node owns the
// instance.
func (s *Causes) localCauses(all []Instance) []Cause {
	out, now := make([]Cause, len(all)), time.Now()
	for i := range all {
		x := &all[i]
		d, found := s.naming.DetailOf(x.Key, x.At)
		if !found || !s.owns(x) {
			continue
		}
		text, since := s.cause(x.Key, &d, now)
		out[i].Text = text
		if !since.IsZero() {
			out[i].Since = since.UnixMilli()
		}
	}
	return out
}

func (s *Causes) cause(k naming.Key, d *naming.Detail, now time.Time) (text string, since time.Time) {
	if d.Shown.Ephemeral || s.checks == nil {
		return d.Silence(now)
	}
	return s.checks.Cause(Key(k), d.Shown.IP, d.Shown.Port, d.Shown.Healthy)
}
