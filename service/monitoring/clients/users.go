package clients

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/inventory"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/governance/usage"
)

// maxUsers limits each list in a Users response.
const maxUsers = 1000

// User is a client that listens to a config or has read it.
type User struct {
	Name     string `json:"name,omitempty"`     // display name: its account, the only service at its address, or its application
	Inferred bool   `json:"inferred,omitempty"` // Name is the service that is registered at the client's address
	Account  string `json:"account,omitempty"`
	App      string `json:"app"`
	IP       string `json:"ip"`
	Listens  bool   `json:"listens"`
	Read     int64  `json:"lastRead"` // time of the last read, in Unix ms; 0 if no read is recorded
	Reads    int64  `json:"reads"`    // number of recorded reads
}

func (u *User) identity() inventory.Identity { return inventory.Identify(u.IP, u.App, u.Account) }

// Users lists the clients that use a config, and the clients that probably intend to use it.
type Users struct {
	Items     []User          `json:"items"`  // clients that only read come first, because no other list shows them
	Misses    []listeners.Row `json:"misses"` // listeners of a missing config whose name is similar
	Truncated bool            `json:"truncated"`
	Nodes     []peers.Answer  `json:"nodes"`
}

type usersRequest struct {
	User *string    `json:"user,omitempty"`
	Key  config.Key `json:"key"`
}

// UsersOf returns the clients of a config on all nodes. The caller must check that the viewer may
// read the config.
func (s *Service) UsersOf(ctx context.Context, k config.Key, viewer auth.Viewer) Users {
	u := s.localUsers(k, viewer)
	responses, nodes := s.usersQuery.Others(ctx, usersRequest{viewer.User, k})
	u.Nodes = nodes
	for i := range responses {
		more := &responses[i].Value
		u.Items = append(u.Items, more.Items...)
		u.Misses = append(u.Misses, more.Misses...)
		u.Truncated = u.Truncated || more.Truncated
	}
	u.normalize(maxUsers)
	name := s.o.Usage.Namer(viewer)
	for i := range u.Items {
		x := &u.Items[i]
		x.Name, x.Inferred = x.identity().DisplayName(name)
	}
	for i := range u.Misses {
		x := &u.Misses[i]
		x.Name, x.Inferred = x.Identity().DisplayName(name)
	}
	return u
}

func (s *Service) localUsers(k config.Key, viewer auth.Viewer) (u Users) {
	if s.o.Listeners == nil {
		return u
	}
	lines := s.o.Listeners.Here(k)
	for i := range lines {
		u.Items = append(u.Items, User{App: inventory.AppName(lines[i].App), Account: lines[i].Account, IP: lines[i].IP, Listens: true})
	}
	reads, full := s.o.Usage.ReadsHere(time.Time{}, func(r *usage.Read) bool { return r.Key == k })
	for _, r := range reads {
		u.Items = append(u.Items, User{App: inventory.AppName(r.App), Account: r.Account, IP: r.IP, Read: r.Last, Reads: r.Count})
	}
	u.Misses = s.o.Listeners.MissesHere(k, viewer)
	u.Truncated = full
	u.normalize(peers.MaxRows)
	return u
}

// normalize merges the rows of each client, sorts both lists, and truncates each to at most limit
// rows.
func (u *Users) normalize(limit int) {
	items := inventory.Merge(append([]User{}, u.Items...), func(x *User) inventory.Row { return inventory.Row{Client: x.identity()} }, func(into, x *User) {
		into.App = cmp.Or(into.App, x.App)
		into.Listens = into.Listens || x.Listens
		into.Read = max(into.Read, x.Read)
		into.Reads += x.Reads
	})
	listens := map[inventory.Identity]bool{}
	for i := range items {
		listens[items[i].identity()] = items[i].Listens
	}
	// A client that also listens to the correct name is not missing the config.
	misses := slices.DeleteFunc(append([]listeners.Row{}, u.Misses...), func(r listeners.Row) bool { return listens[r.Identity()] })
	slices.SortFunc(items, compareUsers)
	slices.SortFunc(misses, func(a, b listeners.Row) int { return listeners.Compare(a.Line, b.Line) })
	u.Items = items[:min(len(items), limit)]
	u.Misses = misses[:min(len(misses), limit)]
	u.Truncated = u.Truncated || len(items) > limit || len(misses) > limit
}

func compareUsers(a, b User) int {
	switch {
	case a.Listens == b.Listens:
		return cmp.Or(cmp.Compare(b.Read, a.Read), cmp.Compare(a.App, b.App), service.CompareAddresses(a.IP, b.IP), cmp.Compare(a.Account, b.Account))
	case a.Listens:
		return 1
	default:
		return -1
	}
}
