// Package team presents a role with its users, permissions and receivers as one team. It stores no
// data of its own, so a Nacos server on the same database sees the same teams.
package team

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/namespace"
)

// Access levels of a team for configs or services. As strings, they sort from weakest to strongest.
const (
	accessNone      = ""
	accessRead      = "r"
	accessPropose   = auth.ReadPropose // configs only
	accessReadWrite = "rw"
)

// ownerResource is the resource of a namespace owner's permission, without the namespace prefix.
const ownerResource = "*:" + auth.Owner + "/*"

// Rights holds a team's permissions in one namespace. Config and Naming are "", "r" or "rw", and
// apply to all configs and all services, respectively. Config can also be "rp", which allows reading
// and proposing changes. Owner is set if the members own the namespace.
type Rights struct {
	Namespace string `json:"namespaceId"`
	Config    string `json:"config" enum:",r,rp,rw"`
	Naming    string `json:"naming" enum:",r,rp,rw"`
	Owner     bool   `json:"owner,omitempty"`
}

// Permission is a stored permission that Rights cannot express.
type Permission struct {
	Resource string `json:"resource"`
	Action   string `json:"action"`
}

// Team is a role with its members, permissions and receivers.
type Team struct {
	Name      string       `json:"name"`
	Admin     bool         `json:"admin"` // the administrator role, which is read-only here
	Members   []string     `json:"members"`
	Rights    []Rights     `json:"rights"` // permissions per namespace
	Other     []Permission `json:"other"`  // permissions that the Rights type cannot express
	Receivers []string     `json:"receivers"`
	Staffed   bool         `json:"mayStaff"` // the caller may change the members and delete the team
}

// Service lists, saves and deletes teams.
type Service struct {
	Auth       *auth.Service
	Namespaces *namespace.Service
	Alarms     *alarm.Service
}

// List returns the teams, sorted by name. A namespace owner sees only the permissions in the owned
// namespaces, and only the members of teams that have such permissions or that the owner may
// manage. Only administrators see receivers. An application's own role is no team.
func (s *Service) List(viewer auth.Viewer) []*Team {
	byName := map[string]*Team{}
	teamFor := func(role string) *Team {
		if byName[role] == nil {
			byName[role] = &Team{role, role == auth.AdminRole, []string{}, []Rights{}, []Permission{}, []string{}, role != auth.AdminRole && viewer.MayDismiss(role) == nil}
		}
		return byName[role]
	}
	for _, g := range viewer.Owned(s.Auth.Permissions("", false)) {
		teamFor(g.Role).addGrant(g)
	}
	for _, b := range s.Auth.Roles("", "", false) {
		if !viewer.Admin() && b.Role == auth.AdminRole {
			continue
		}
		if t := teamFor(b.Role); viewer.Admin() || t.Staffed || len(t.Rights)+len(t.Other) > 0 {
			t.Members = append(t.Members, b.User)
		}
	}
	for _, r := range s.Alarms.Receivers() {
		for _, name := range r.Teams {
			if t := byName[name]; t != nil && viewer.Admin() {
				t.Receivers = append(t.Receivers, r.Name)
			}
		}
	}
	for role := range s.Auth.ApplicationRoles() {
		delete(byName, role)
	}
	all := slices.AppendSeq([]*Team{}, maps.Values(byName))
	slices.SortFunc(all, func(a, b *Team) int { return strings.Compare(a.Name, b.Name) })
	return all
}

func (t *Team) addGrant(g auth.Grant) {
	r, ok := parseGrant(g)
	if !ok {
		t.Other = append(t.Other, Permission{g.Resource, g.Action})
		return
	}
	i := slices.IndexFunc(t.Rights, func(x Rights) bool { return x.Namespace == r.Namespace })
	if i < 0 {
		t.Rights = append(t.Rights, r)
		return
	}
	t.Rights[i] = t.Rights[i].union(r)
}

// union returns the combined permissions of r and o. It relies on the sort order of the access
// levels.
func (r Rights) union(o Rights) Rights {
	return Rights{r.Namespace, max(r.Config, o.Config), max(r.Naming, o.Naming), r.Owner || o.Owner}
}

// parseGrant converts g to Rights. It reports false unless g applies to exactly one namespace and
// grants its ownership, or an access level for all of its configs, all of its services, or both.
func parseGrant(g auth.Grant) (Rights, bool) {
	id, resource, _ := strings.Cut(g.Resource, ":")
	r := Rights{Namespace: cmp.Or(id, service.PublicNamespace)}
	switch resource {
	case "*:*":
		r.Config, r.Naming = g.Action, g.Action
	case "*:config/*":
		r.Config = g.Action
	case "*:naming/*":
		r.Naming = g.Action
	case "*:propose/*":
		r.Config = accessPropose
		return r, isLiteralID(r.Namespace) && g.Action == accessRead
	case ownerResource:
		r.Owner = g.Action == accessReadWrite
		return r, isLiteralID(r.Namespace) && r.Owner
	default:
		return r, false
	}
	return r, isLiteralID(r.Namespace) && (g.Action == accessRead || g.Action == accessReadWrite)
}

// isLiteralID reports whether id, when used in a permission, matches only that namespace.
func isLiteralID(id string) bool { return id != "" && id != "null" && !strings.ContainsAny(id, "*:") }

// grants converts r to the permissions of role. If Config equals Naming, one permission covers
// both, as the Nacos console writes it. The public namespace is written as an empty ID, which every
// Nacos version accepts.
func (r Rights) grants(role string) (all []auth.Grant) {
	id := r.Namespace
	if id == service.PublicNamespace {
		id = ""
	}
	add := func(resource, action string) {
		if action != accessNone {
			all = append(all, auth.Grant{Role: role, Resource: id + ":*:" + resource, Action: action})
		}
	}
	if r.Owner {
		add(auth.Owner+"/*", accessReadWrite)
	}
	if r.Config == accessPropose {
		add("propose/*", accessRead)
		r.Config = accessRead // for servers that do not know the kind propose
	}
	if r.Config == r.Naming {
		add("*", r.Config)
		return all
	}
	add("config/*", r.Config)
	add("naming/*", r.Naming)
	return all
}
