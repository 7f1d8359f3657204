package auth

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/peers"
)

const (
	queryPasswordUses = "password-uses"
	maxClientsInError = 10
)

// PasswordClient is a client that has used a password, directly or through a login token. Clients with
// the same address and name count as one.
type PasswordClient struct {
	Address  string `json:"address"` // as the client or its proxy reports it; empty for the clients beyond the limit
	Client   string `json:"client"`  // the User-Agent or SDK version
	LastUsed int64  `json:"lastUsed"`
	Running  bool   `json:"running"` // the client has sent a request in the last minutes, or is connected
}

// String describes the client for a message.
func (c PasswordClient) String() string {
	age := max(0, time.Since(time.UnixMilli(c.LastUsed))).Truncate(time.Second)
	if c.Address == "" {
		return fmt.Sprintf("further clients (%s ago)", age)
	}
	return fmt.Sprintf("%s at %s (%s ago)", cmp.Or(c.Client, "an unnamed client"), c.Address, age)
}

// peerUse is a use that a node reports. Its age is independent of that node's clock.
type peerUse struct {
	Source

	Password passwordID `json:"password"`
	Age      int64      `json:"age"` // milliseconds
}

// localPasswordUses returns this node's uses of a user's passwords. For an empty user, it returns the
// last use of each password of each application.
func (s *Service) localPasswordUses(user string) (all []peerUse) {
	now := time.Now().UnixMilli()
	for c, uses := range s.uses.list(func(c Credential) bool { return user == "" || c.User == user }) {
		if user == "" && !s.IsApplication(c.User) {
			continue
		}
		if user == "" {
			uses = uses[:1]
		}
		for _, u := range uses {
			all = append(all, peerUse{u.Source, u.Password, now - u.At})
		}
	}
	return all
}

// passwordUses are the uses that the nodes know of.
type passwordUses struct {
	byPassword  map[passwordID][]passwordUse
	unreachable []string // the nodes that did not report their uses
}

// passwordUses collects localPasswordUses from all nodes, and adds the stored uses.
func (s *Service) passwordUses(ctx context.Context, user string) passwordUses {
	responses, nodes := s.queries.passwordUses.All(ctx, user)
	all, now := passwordUses{map[passwordID][]passwordUse{}, nodes.Missing()}, time.Now().UnixMilli()
	for _, u := range peers.Concat(responses) {
		all.byPassword[u.Password] = append(all.byPassword[u.Password], passwordUse{u.Source, u.Password, now - u.Age})
	}
	names := []string{user}
	if user == "" {
		names = s.applicationNames()
	}
	for _, name := range names {
		if r := s.applications.get(name); r != nil {
			for _, u := range r.Uses {
				all.byPassword[u.Password] = append(all.byPassword[u.Password], u)
			}
		}
	}
	return all
}

// clients returns the clients of the given passwords, the most recent first.
func (p passwordUses) clients(ids ...passwordID) []PasswordClient {
	var uses []passwordUse
	for _, id := range ids {
		uses = append(uses, p.byPassword[id]...)
	}
	slices.SortFunc(uses, compareUses)
	clients, seen := []PasswordClient{}, map[Source]bool{}
	for _, u := range uses {
		if !seen[u.Source] {
			seen[u.Source] = true
			clients = append(clients, PasswordClient{u.Address, u.Client, u.At, time.Since(time.UnixMilli(u.At)) < runningWindow})
		}
	}
	return clients
}

func (p passwordUses) running(ids ...passwordID) []PasswordClient {
	return slices.DeleteFunc(p.clients(ids...), func(c PasswordClient) bool { return !c.Running })
}

// checkUnused returns an error if there are running clients, or if a node could know of some. subject
// names what the clients use.
func (p passwordUses) checkUnused(running []PasswordClient, subject string) error {
	if len(running) == 0 {
		if nodes := strings.Join(p.unreachable, ", "); nodes != "" {
			return service.Errorf(service.Conflict, "%s may be in use on nodes that did not respond: %s; start or remove them first", subject, nodes).
				Keyed("password_in_use", "nodes", nodes)
		}
		return nil
	}
	var names []string
	for _, c := range running[:min(len(running), maxClientsInError)] {
		names = append(names, c.String())
	}
	if more := len(running) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	clients := strings.Join(names, ", ")
	wait := time.Until(time.UnixMilli(running[0].LastUsed).Add(runningWindow + time.Second)).Truncate(time.Second)
	return service.Errorf(service.Conflict, "%s is in use by %s; if these clients have stopped, try again in %s", subject, clients, wait).
		Keyed("password_in_use", "clients", clients)
}

// RunningClients returns the running clients that use a user's passwords, and the nodes that did not
// report theirs.
func (s *Service) RunningClients(ctx context.Context, user string) (running []PasswordClient, unreachable []string) {
	hashes := s.hashesOf(user)
	if hashes.current == "" {
		return []PasswordClient{}, nil
	}
	uses := s.passwordUses(ctx, user)
	return uses.running(idOfHash(hashes.current), idOfHash(hashes.previous)), uses.unreachable
}
