package clients

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/governance/usage"
)

// maxUsers limits each list in a Users response.
const maxUsers = 1000

// User is a client that listens to a config or has read it.
type User struct {
	Name    string `json:"name,omitempty"` // display name: the only service at its address, or its application
	App     string `json:"app"`
	IP      string `json:"ip"`
	Listens bool   `json:"listens"`
	Read    int64  `json:"lastRead"` // time of the last read, in Unix ms; 0 if no read is recorded
	Reads   int64  `json:"reads"`    // number of recorded reads
}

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
		u.Items[i].Name = name(u.Items[i].IP, u.Items[i].App)
	}
	for i := range u.Misses {
		u.Misses[i].Name = name(u.Misses[i].IP, u.Misses[i].App)
	}
	return u
}

func (s *Service) localUsers(k config.Key, viewer auth.Viewer) (u Users) {
	if s.o.Listeners == nil {
		return u
	}
	lines := s.o.Listeners.Here(k)
	for i := range lines {
		u.Items = append(u.Items, User{App: lines[i].App, IP: lines[i].IP, Listens: true})
	}
	reads, full := s.o.Usage.ReadsHere(time.Time{}, func(r *usage.Read) bool { return r.Key == k })
	for _, r := range reads {
		u.Items = append(u.Items, User{App: r.App, IP: r.IP, Read: r.Last, Reads: r.Count})
	}
	u.Misses = s.o.Listeners.MissesHere(k, viewer)
	u.Truncated = full
	u.normalize(peers.MaxRows)
	return u
}

// normalize merges the rows of each client, sorts both lists, and truncates each to at most limit
// rows.
func (u *Users) normalize(limit int) {
	items := []User{}
	index := map[clientIdentity]int{} // each client's position in items
	for _, x := range u.Items {
		id := newClientIdentity(x.IP, x.App)
		i, ok := index[id]
		if !ok {
			i = len(items)
			index[id] = i
			items = append(items, User{App: id.app, IP: id.ip})
		}
		merged := &items[i]
		merged.Listens = merged.Listens || x.Listens
		merged.Read = max(merged.Read, x.Read)
		merged.Reads += x.Reads
	}
	// A client that also listens to the correct name is not missing the config.
	misses := slices.DeleteFunc(append([]listeners.Row{}, u.Misses...), func(r listeners.Row) bool {
		i, ok := index[newClientIdentity(r.IP, r.App)]
		return ok && items[i].Listens
	})
	slices.SortFunc(items, compareUsers)
	slices.SortFunc(misses, func(a, b listeners.Row) int { return listeners.Compare(a.Line, b.Line) })
	u.Items = items[:min(len(items), limit)]
	u.Misses = misses[:min(len(misses), limit)]
	u.Truncated = u.Truncated || len(items) > limit || len(misses) > limit
}

func compareUsers(a, b User) int {
	switch {
	case a.Listens == b.Listens:
		return cmp.Or(cmp.Compare(b.Read, a.Read), cmp.Compare(a.App, b.App), service.CompareAddresses(a.IP, b.IP))
	case a.Listens:
		return 1
	default:
		return -1
	}
}
