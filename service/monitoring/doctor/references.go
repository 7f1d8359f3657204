package doctor

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/governance/catalog"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/naming"
)

// maxReferenceFindings limits the findings about each kind of holder.
const maxReferenceFindings = 20

// brokenReference is a stored name that matches nothing.
type brokenReference struct {
	holder string // the name of the receiver, silence or other record that stores the reference
	kind   string // what the value should name, such as "namespace"
	value  string
	hint   string // the ID of the namespace whose display name is value, if any
}

func (r *brokenReference) target() string {
	if r.hint != "" {
		return fmt.Sprintf("%s %q (a display name; the ID is %s)", r.kind, r.value, r.hint)
	}
	return r.kind + " " + strconv.Quote(r.value)
}

// referenceScan finds broken references.
type referenceScan struct {
	*Options

	namespaces map[string]string // display names by ID, including namespaces that only have data; nil if unknown
	broken     []brokenReference
}

// namespaceNames returns the display name of each namespace that exists or contains data, or nil if
// the namespaces cannot be read. Data stored under a display name is a mistake, so it does not count.
func (s *Service) namespaceNames(ctx context.Context) map[string]string {
	if s.o.Namespaces == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	created, err := s.o.Namespaces.Named(ctx)
	if err != nil { // another check reports the database
		return nil
	}
	var used []string
	if s.o.Config != nil {
		used = s.o.Config.Cache().Tenants()
	}
	if s.o.Naming != nil {
		used = append(used, s.o.Naming.Namespaces()...)
	}
	names, isDisplayName := map[string]string{}, map[string]bool{}
	for _, n := range created {
		isDisplayName[strings.ToLower(n.Name)] = true
	}
	for _, id := range used {
		if !isDisplayName[strings.ToLower(id)] {
			names[service.NamespaceID(id)] = ""
		}
	}
	for _, n := range created {
		names[service.NamespaceID(n.ID)] = n.Name
	}
	return names
}

// holderKind is a kind of record that stores references.
type holderKind struct {
	name, check string // the name in findings, and the ID of the check that reports a broken reference
	scan        func(*referenceScan)
}

func holderKinds() []holderKind {
	const harmful, harmless = "reference_not_found", "reference_unused"
	return []holderKind{
		{"receiver", harmful, (*referenceScan).receivers},
		{"approval policy", harmful, (*referenceScan).policies},
		{"silence", harmless, (*referenceScan).silences},
		{"team", harmless, (*referenceScan).teams},
		{"token", harmless, (*referenceScan).tokens},
		{"catalog entry", harmless, (*referenceScan).successors},
	}
}

// brokenReferences scans one kind of holder. The result reveals which users, teams and namespaces
// exist, so it is empty unless the viewer is an administrator.
func (s *Service) brokenReferences(kind holderKind, namespaces map[string]string, viewer auth.Viewer) []brokenReference {
	scan := referenceScan{Options: &s.o, namespaces: namespaces}
	if viewer.Admin() && s.o.Auth != nil && s.o.Alarms != nil && s.o.Catalog != nil && s.o.Approvals != nil {
		kind.scan(&scan)
	}
	return scan.broken
}

func (s *Service) checkReferences(found *Findings, namespaces map[string]string, viewer auth.Viewer) {
	for _, kind := range holderKinds() {
		broken := s.brokenReferences(kind, namespaces, viewer)
		for _, r := range broken[:min(len(broken), maxReferenceFindings)] {
			if name := namespaces[r.holder]; kind.name == "approval policy" && name != "" {
				r.holder = name
			}
			found.Add(kind.check, "", "holder", kind.name+" "+strconv.Quote(r.holder), "target", r.target())
		}
	}
}

// ReferenceWarning describes the references of one record that match nothing, or returns "" if there
// are none or s is nil. The kind is "receiver", "approval policy" or "silence".
func (s *Service) ReferenceWarning(ctx context.Context, kind, name string, viewer auth.Viewer) string {
	i := slices.IndexFunc(holderKinds(), func(k holderKind) bool { return k.name == kind })
	if s == nil || i < 0 {
		return ""
	}
	var targets []string
	for _, r := range s.brokenReferences(holderKinds()[i], s.namespaceNames(ctx), viewer) {
		if r.holder == name {
			targets = append(targets, r.target())
		}
	}
	if len(targets) == 0 {
		return ""
	}
	return "this " + kind + " refers to names that match nothing: " + abbreviateList(targets)
}

func (s *referenceScan) add(holder, kind, value string) {
	s.broken = append(s.broken, brokenReference{holder: holder, kind: kind, value: value})
}

// checkNamespace records id as broken unless the namespace may exist, and reports whether it may.
func (s *referenceScan) checkNamespace(holder, id string) bool {
	if _, ok := s.namespaces[id]; ok || s.namespaces == nil {
		return true
	}
	r := brokenReference{holder: holder, kind: "namespace", value: id}
	for other, name := range s.namespaces {
		if strings.EqualFold(name, id) {
			r.hint = max(r.hint, other) // if several match, the result does not depend on the map order
		}
	}
	s.broken = append(s.broken, r)
	return false
}

func (s *referenceScan) receivers() {
	all := s.Alarms.Receivers()
	for i := range all {
		r := &all[i]
		for _, id := range r.Namespaces {
			s.checkNamespace(r.Name, id)
		}
		for _, team := range r.Teams {
			if !s.mayBeTeam(team) {
				s.add(r.Name, "team", team)
			}
		}
	}
}

// mayBeTeam reports whether name is a role or the team of a catalog entry.
func (s *referenceScan) mayBeTeam(name string) bool {
	if s.namespaces == nil || len(s.Auth.Permissions(name, false))+len(s.Auth.Roles("", name, false)) > 0 {
		return true
	}
	for id := range s.namespaces {
		entries, err := s.Catalog.List(catalog.Filter{Namespace: id, Team: name}, auth.Viewer{})
		if err != nil || slices.ContainsFunc(entries, func(e *catalog.Row) bool { return e.Team == name }) {
			return true
		}
	}
	return false
}

func (s *referenceScan) policies() {
	for _, p := range s.Approvals.Policies() {
		s.checkNamespace(p.Namespace, p.Namespace)
		for _, entry := range p.UnmatchedApprovers(s.Auth) {
			s.add(p.Namespace, "approver", entry)
		}
	}
}

// silences checks the silences that are limited to a namespace. Other silences can name nodes.
func (s *referenceScan) silences() {
	firing := s.Alarms.List(false, "en", auth.Viewer{})
	for _, x := range s.Alarms.Silences() {
		if x.Namespace == "" || !s.checkNamespace(x.ID, x.Namespace) {
			continue
		}
		coversWholeNamespace := strings.Trim(x.Group+x.Name, "*") == ""
		if !coversWholeNamespace && !s.hasSubject(x, firing) {
			s.add(x.ID, "service or config", strings.TrimPrefix(x.Group+"/"+x.Name, "/"))
		}
	}
}

// hasSubject reports whether the silence x covers a firing alarm, a service or a config.
func (s *referenceScan) hasSubject(x *alarm.Silence, firing []alarm.View) bool {
	covers := func(namespace, group, name string) bool {
		return x.Covers(service.Subject{Namespace: service.NamespaceID(namespace), Group: group, Name: name})
	}
	if slices.ContainsFunc(firing, func(v alarm.View) bool { return x.Covers(v.Subject) }) {
		return true
	}
	if s.Naming != nil && slices.ContainsFunc(s.Naming.Names(x.Namespace), func(k naming.Key) bool { return covers(k.Namespace, k.Group, k.Service) }) {
		return true
	}
	return s.Config != nil && len(s.Config.Cache().Keys(func(k config.Key) bool { return covers(k.Tenant, k.Group, k.DataID) })) > 0
}

func (s *referenceScan) checkPermission(holder string, p auth.Permission) {
	if id, ok := p.LiteralNamespace(); ok {
		s.checkNamespace(holder, id)
	}
}

func (s *referenceScan) teams() {
	for _, g := range s.Auth.Permissions("", false) {
		s.checkPermission(g.Role, auth.Permission{Resource: g.Resource, Action: g.Action})
	}
	for _, b := range s.Auth.Roles("", "", false) {
		if !s.Auth.MayExist(b.User) {
			s.add(b.Role, "user", b.User)
		}
	}
}

func (s *referenceScan) tokens() {
	for _, t := range s.Auth.NamedTokens(nil) {
		for _, p := range t.Scope {
			if s.Now().UnixMilli() < t.Expires {
				s.checkPermission(t.Maker+"/"+t.Name, p)
			}
		}
	}
}

func (s *referenceScan) successors() {
	for _, k := range s.Catalog.Keys(func(naming.Key) bool { return true }) {
		saved := s.Catalog.Saved(k)
		if saved == nil || saved.Successor == "" {
			continue
		}
		next := naming.Key{Namespace: k.Namespace}
		next.Group, next.Service, _ = strings.Cut(saved.Successor, "@@")
		if e := s.Catalog.Get(next); !e.Registered && e.Revision == 0 {
			s.add(serviceLabel(k, s.namespaces), "successor", saved.Successor)
		}
	}
}

// serviceLabel returns the full name of a service, followed by its namespace's display name.
func serviceLabel(k naming.Key, namespaces map[string]string) string {
	label := k.Namespace + "/" + k.Grouped()
	if name := namespaces[k.Namespace]; name != "" && !strings.EqualFold(name, k.Namespace) {
		label += " (" + name + ")"
	}
	return label
}
