// Package team shows and changes a role together with its users, its permissions and its
// receivers. It stores nothing of its own, so a Nacos on the same database sees the same teams.
package team

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/alarm"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/namespace"
)

// The rights of a team on one kind of thing.
const (
	none  = ""
	read  = "r"
	write = "rw"
)

// ownership is the permission of an owner, behind the namespace.
const ownership = "*:" + auth.Owner + "/*"

// Rights are what a team may do with all configs and with all services of a namespace: nothing,
// "r" or "rw"; and whether its members own the namespace.
type Rights struct {
	Namespace string `json:"namespaceId"`
	Config    string `json:"config"`
	Naming    string `json:"naming"`
	Owner     bool   `json:"owner,omitempty"`
}

// Permission is one that Rights cannot express, as it is stored.
type Permission struct {
	Resource string `json:"resource"`
	Action   string `json:"action"`
}

// Team is a role.
type Team struct {
	Name      string       `json:"name"`
	Admin     bool         `json:"admin"` // the role of the administrators, which is only shown
	Members   []string     `json:"members"`
	Rights    []Rights     `json:"rights"`
	Other     []Permission `json:"other"`
	Receivers []string     `json:"receivers"`
	Staffed   bool         `json:"mayStaff"` // the caller may change its members, and delete it
}

// Service has the operations on teams.
type Service struct {
	Auth       *auth.Service
	Namespaces *namespace.Service
	Alarms     *alarm.Service
}

// List returns the teams by name. An owner gets their rights in its namespaces, and the members of
// those that have some or that it may staff.
func (s *Service) List(who auth.Viewer) []*Team {
	byName := map[string]*Team{}
	of := func(role string) *Team {
		if byName[role] == nil {
			byName[role] = &Team{role, role == auth.AdminRole, []string{}, []Rights{}, []Permission{}, []string{}, role != auth.AdminRole && who.MayDismiss(role) == nil}
		}
		return byName[role]
	}
	for _, g := range who.Owned(s.Auth.Permissions("", false)) {
		of(g.Role).add(g)
	}
	for _, b := range s.Auth.Roles("", "", false) {
		if !who.Admin() && b.Role == auth.AdminRole {
			continue
		}
		if t := of(b.Role); who.Admin() || t.Staffed || len(t.Rights)+len(t.Other) > 0 {
			t.Members = append(t.Members, b.User)
		}
	}
	for _, r := range s.Alarms.Receivers() {
		for _, name := range r.Teams {
			if t := byName[name]; t != nil && who.Admin() {
				t.Receivers = append(t.Receivers, r.Name)
			}
		}
	}
	all := slices.AppendSeq([]*Team{}, maps.Values(byName))
	slices.SortFunc(all, func(a, b *Team) int { return strings.Compare(a.Name, b.Name) })
	return all
}

func (t *Team) add(g auth.Grant) {
	r, ok := rightsOf(g)
	if !ok {
		t.Other = append(t.Other, Permission{g.Resource, g.Action})
		return
	}
	i := slices.IndexFunc(t.Rights, func(x Rights) bool { return x.Namespace == r.Namespace })
	if i < 0 {
		t.Rights = append(t.Rights, r)
		return
	}
	t.Rights[i] = t.Rights[i].with(r)
}

// with returns the sum of two rights, which sort as they grow.
func (r Rights) with(o Rights) Rights {
	return Rights{r.Namespace, max(r.Config, o.Config), max(r.Naming, o.Naming), r.Owner || o.Owner}
}

// rightsOf reads a permission, if it is one on all configs, all services or both of one namespace.
func rightsOf(g auth.Grant) (Rights, bool) {
	id, what, _ := strings.Cut(g.Resource, ":")
	r := Rights{Namespace: cmp.Or(id, service.PublicNamespace)}
	switch what {
	case "*:*":
		r.Config, r.Naming = g.Action, g.Action
	case "*:config/*":
		r.Config = g.Action
	case "*:naming/*":
		r.Naming = g.Action
	case ownership:
		r.Owner = g.Action == write
		return r, plain(r.Namespace) && r.Owner
	default:
		return r, false
	}
	return r, plain(r.Namespace) && (g.Action == read || g.Action == write)
}

// plain reports whether an id stands for just that namespace in a permission.
func plain(id string) bool { return id != "" && id != "null" && !strings.ContainsAny(id, "*:") }

// grants returns the permissions that give r. Where both kinds are alike it is the one that the
// console of Nacos writes, and the public namespace is blank, which every Nacos understands.
func (r Rights) grants(role string) (all []auth.Grant) {
	id := r.Namespace
	if id == service.PublicNamespace {
		id = ""
	}
	add := func(what, action string) {
		if action != none {
			all = append(all, auth.Grant{Role: role, Resource: id + ":*:" + what, Action: action})
		}
	}
	if r.Owner {
		add(auth.Owner+"/*", write)
	}
	if r.Config == r.Naming {
		add("*", r.Config)
		return all
	}
	add("config/*", r.Config)
	add("naming/*", r.Naming)
	return all
}
