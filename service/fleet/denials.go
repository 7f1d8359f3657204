package fleet

import (
	"context"
	"hash/maphash"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// Limits on the denials that a node stores. A denial beyond a limit is not recorded.
const (
	denialTTL             = 10 * time.Minute
	maxDenials            = 10_000
	maxDenialsPerHost     = 256 // so that one host cannot use up maxDenials
	maxDenialStringLength = 256 // bytes of each string that a client supplies
	hostBuckets           = 4096
)

// Attempt is a client's request for access to a resource. It contains no credentials.
type Attempt struct {
	Host       string // IP address of the socket
	Connection string // gRPC only: address of the socket, with its port
	IP, App    string // HTTP only: as the client reports them
	Resource   auth.Resource
	Action     auth.Action
	Observed   bool // the request was allowed, because it needed no login
}

// key identifies an attempt. It omits the namespace, so that a client that corrects its
// namespace clears the denial.
func (a *Attempt) key() Attempt {
	k := a.mapStrings(truncate)
	k.Resource.Namespace, k.Observed = "", false
	return k
}

func (a *Attempt) mapStrings(fn func(string) string) Attempt {
	r := &a.Resource
	return Attempt{
		Host: fn(a.Host), Connection: fn(a.Connection), IP: fn(a.IP), App: fn(a.App), Action: a.Action, Observed: a.Observed,
		Resource: auth.Resource{Namespace: fn(r.Namespace), Group: fn(r.Group), Kind: r.Kind, Name: fn(r.Name)},
	}
}

func truncate(s string) string { return s[:min(len(s), maxDenialStringLength)] }

type deniedAttempt struct {
	Attempt

	user        string // empty if authentication failed
	lastDenied  time.Time
	firstDenied time.Time // when the attempt was first denied

	rejectedToken bool // authentication failed because of the access token
}

// Denials remembers the client requests that this node has recently denied.
type Denials struct {
	seed   maphash.Seed
	total  atomic.Int32
	byHost [hostBuckets]atomic.Int32 // entry counts, indexed by the hash of the host

	mu        sync.Mutex // guards the following fields
	entries   map[Attempt]deniedAttempt
	lastSweep time.Time
}

// NewDenials returns an empty Denials.
func NewDenials() *Denials {
	return &Denials{seed: maphash.MakeSeed(), entries: map[Attempt]deniedAttempt{}}
}

func (d *Denials) bucket(host string) *atomic.Int32 {
	return &d.byHost[maphash.String(d.seed, host)%hostBuckets]
}

// Any reports whether any denial is recorded. It does not lock, and d may be nil.
func (d *Denials) Any() bool { return d != nil && d.total.Load() > 0 }

// MayHave reports whether a denial might be recorded for host. False positives are possible,
// because hosts share buckets. MayHave does not lock.
func (d *Denials) MayHave(host string) bool { return d.bucket(host).Load() > 0 }

// Record remembers that an attempt was denied, unless the attempt is new and maxDenials or
// maxDenialsPerHost has been reached. user is empty if authentication failed.
func (d *Denials) Record(a *Attempt, user string) { d.record(a, user, false) }

func (d *Denials) record(a *Attempt, user string, rejectedToken bool) {
	// Clone the strings, because they share memory with the request body.
	now := time.Now()
	e := deniedAttempt{a.mapStrings(func(s string) string { return strings.Clone(truncate(s)) }), strings.Clone(user), now, now, rejectedToken}
	k, count := e.key(), d.bucket(e.Host)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.expire(e.lastDenied)
	if old, known := d.entries[k]; known {
		e.firstDenied = old.firstDenied
	} else {
		if len(d.entries) >= maxDenials || count.Load() >= maxDenialsPerHost {
			return
		}
		count.Add(1)
		d.total.Add(1)
	}
	d.entries[k] = e
}

// Clear forgets the denial of an attempt that has now been allowed.
func (d *Denials) Clear(a *Attempt) {
	k, now := a.key(), time.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.remove(&k)
	d.expire(now)
}

func (d *Denials) remove(k *Attempt) {
	if _, known := d.entries[*k]; known {
		delete(d.entries, *k)
		d.bucket(k.Host).Add(-1)
		d.total.Add(-1)
	}
}

// expire removes the denials that have not repeated for denialTTL. It scans the entries at most
// once a second. The caller must hold d.mu.
func (d *Denials) expire(now time.Time) {
	if now.Sub(d.lastSweep) < time.Second {
		return
	}
	d.lastSweep = now
	for k := range d.entries {
		if now.Sub(d.entries[k].lastDenied) >= denialTTL {
			d.remove(&k)
		}
	}
}

func (d *Denials) recent() []deniedAttempt {
	if !d.Any() {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	d.expire(now)
	all := make([]deniedAttempt, 0, len(d.entries))
	for k := range d.entries {
		if now.Sub(d.entries[k].lastDenied) < denialTTL && !d.entries[k].Observed { // expire may have skipped its scan
			all = append(all, d.entries[k])
		}
	}
	return all
}

// Denial is the latest denied request of a client. User and Resource are both empty if the
// viewer cannot read the resource.
type Denial struct {
	User     string `json:"user"`     // empty if authentication failed
	Resource string `json:"resource"` // as written in a permission
	Action   string `json:"action"`
	At       int64  `json:"at"` // time of the latest denial, in Unix ms

	// These fields are set if the client sent a namespace's display name instead of its ID.
	NamespaceName string `json:"namespaceName,omitempty"`
	NamespaceID   string `json:"namespaceId,omitempty"`

	since int64 // when this node first denied the request, in Unix ms
}

// minDenialWindow is how long a denial that does not repeat is reported as a problem.
const minDenialWindow = time.Minute

// isOngoing reports whether d is still reported as a problem. After its last occurrence, a denial
// is reported for as long as it had been repeating, and at least for minDenialWindow.
func (d *Denial) isOngoing() bool {
	return time.Since(time.UnixMilli(d.At)) < max(minDenialWindow, time.Duration(d.At-d.since)*time.Millisecond)
}

// separateDenials prevents a denial from being attributed to the persistent instances at the same
// address, which send no requests. If the viewer can see a denial or other nonpersistent activity
// at a denied address, separateDenials drops the records of the persistent instances there.
// Otherwise it drops the record of the hidden denial. It then clears all Persistent flags.
func separateDenials(parts []*Client) []*Client {
	denied, active := map[string]bool{}, map[string]bool{}
	for _, p := range parts {
		if !p.Hidden && !p.Persistent {
			active[p.IP] = true
		}
		if p.Denial != nil {
			denied[p.IP] = true
		}
	}
	parts = slices.DeleteFunc(parts, func(p *Client) bool {
		return (p.Persistent && denied[p.IP] && active[p.IP]) || (p.Hidden && !active[p.IP])
	})
	for _, p := range parts {
		p.Persistent = false
	}
	return parts
}

// mergeDenial retains the latest denial, but prefers one whose resource the viewer can see.
func (c *Client) mergeDenial(d *Denial) {
	switch old := c.Denial; {
	case d == nil: // nothing to merge
	case old == nil, old.Resource == "" && d.Resource != "": // d is the first denial, or the first visible one
		c.Denial = d
	case old.Resource != "" && d.Resource == "": // a hidden denial never replaces a visible one
	case d.At > old.At, d.At == old.At && d.Resource < old.Resource: // the resource breaks a tie
		c.Denial = d
	}
}

// namespaceIDs maps display names to namespace IDs, except for names that are also an ID.
// The result only improves the description of denials, so it is empty after an error.
func (s *Service) namespaceIDs(ctx context.Context, viewer auth.Viewer) map[string]string {
	if s.o.Denials == nil || s.o.Namespaces == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	all, _ := s.o.Namespaces.Named(ctx)
	ids := map[string]string{}
	for i := range all {
		if viewer.Knows(all[i].ID) {
			ids[all[i].Name] = service.NamespaceID(all[i].ID)
		}
	}
	for i := range all {
		delete(ids, service.NamespaceID(all[i].ID))
	}
	delete(ids, "")
	return ids
}

// addDenials adds the clients whose requests were denied, unless the permission has since been
// granted or the client's gRPC connection has closed.
func (c *collector) addDenials(namespaceIDs map[string]string) {
	all := c.Denials.recent()
	for i := range all {
		e := &all[i]
		id, agent, ok := c.identifySender(&e.Attempt)
		if !ok || !c.includesIP(id.ip) {
			continue
		}
		if e.user != "" && c.Auth.Authorize(e.user, e.Resource, e.Action) == nil { // granted since the denial
			continue
		}
		d := &Denial{Action: string(e.Action), At: e.lastDenied.UnixMilli(), since: e.firstDenied.UnixMilli()}
		target := e.Resource // the resource that the viewer must be able to see
		if target.Kind == auth.Discovery {
			target.Kind = auth.Naming
		}
		intended, misnamed := namespaceIDs[target.Namespace] // the client may have sent a display name as the ID
		if misnamed {
			target.Namespace = intended
		}
		known := c.parts[id] != nil
		p := c.partFor(id)
		if c.viewer.Sees(target) {
			d.User, d.Resource = e.user, c.Auth.DescribeDenial(e.user, e.Resource, e.Action, true).Resource
			if misnamed {
				d.NamespaceName, d.NamespaceID = e.Resource.Namespace, intended
			}
			c.recordActivity(p, service.NamespaceID(target.Namespace), stateDenied)
		} else {
			p.Hidden = p.Hidden || !known // a record that exists only for this denial is hidden too
			p.escalateState(stateDenied)
		}
		p.mergeDenial(d)
		p.Seen = max(p.Seen, d.At)
		if p.Agent == "" {
			p.Agent = agent
		}
	}
}

// identifySender identifies the client that made an attempt. It reports false if the client's
// connection has closed.
func (c *collector) identifySender(a *Attempt) (id clientIdentity, agent string, ok bool) {
	if a.Connection == "" {
		if _, err := netip.ParseAddr(a.IP); err != nil {
			return newClientIdentity(a.Host, a.App), "", true
		}
		return newClientIdentity(a.IP, a.App), "", true
	}
	conn := c.conns[a.Connection]
	if conn == nil {
		return clientIdentity{}, "", false
	}
	return newClientIdentity(conn.IP, conn.App), conn.Version, true
}
