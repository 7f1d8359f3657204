package doctor

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
	"github.com/pharos-registry/pharos/service/naming"
)

// maxLegacyClients limits the Nacos 1.x clients that one node reports.
const maxLegacyClients = 10_000

// legacyClients returns this node's Nacos 1.x clients, which subscribe over UDP or listen with long
// polling.
func (s *Service) legacyClients(viewer auth.Viewer) []string {
	clients := map[string]bool{}
	add := func(ip, agent string) {
		if name := ip + " (" + agent + ")"; len(clients) < maxLegacyClients && len(name) < maxParamLength {
			clients[name] = true
		}
	}
	if s.o.Naming != nil {
		for _, sub := range s.o.Naming.FindSubscribers(func(k naming.Key) bool { return viewer.Sees(k.Resource()) }) {
			if sub.Port != 0 { // the subscriber has a UDP port
				add(sub.IP, sub.Agent)
			}
		}
	}
	if s.o.Config != nil {
		forEachPoller(s.o.Config.Cache(), viewer, add)
	}
	return slices.Collect(maps.Keys(clients))
}

// forEachPoller calls fn for each long-polling listener. It skips the Pharos agent and command
// line, which have no SDK to upgrade.
func forEachPoller(cache *config.Cache, viewer auth.Viewer, fn func(ip, agent string)) {
	for k := range cache.Watching() {
		if !viewer.Sees(config.Resource(k)) {
			continue
		}
		for _, w := range cache.WatchersOf(k) {
			if c := w.Client; c != nil && c.Transport == "" && !strings.HasPrefix(c.Agent, "Go-http-client/") {
				fn(c.IP, c.Agent)
			}
		}
	}
}

func describeDenied(clients []clients.DeniedClient) (names []string) {
	for _, c := range clients {
		names = append(names, strings.TrimPrefix(c.App+"@"+c.IP, "@")+" ("+c.Denial.Describe()+")")
	}
	return names
}

func (list *Findings) checkDeniedClients(reports []nodeReport) {
	var denied, lacking []string
	for i := range reports {
		denied, lacking = append(denied, reports[i].Denied...), append(lacking, reports[i].Lacking...)
	}
	if len(denied) > 0 {
		list.Add(alarm.AccessDenied, "", "clients", abbreviateList(denied))
	}
	if len(lacking) > 0 {
		list.Add("permission_missing", "", "clients", abbreviateList(lacking))
	}
}

// overprivilegedAccounts returns the application accounts that may also administer services. It
// returns nil unless the viewer may list users.
func (s *Service) overprivilegedAccounts(viewer auth.Viewer) []string {
	if !s.canListUsers(viewer) {
		return nil
	}
	return s.o.Auth.Governing()
}

func (list *Findings) checkOverprivilegedAccounts(reports []nodeReport) {
	var users []string
	for i := range reports {
		users = append(users, reports[i].Wide...)
	}
	if len(users) > 0 {
		list.Add("applications_govern", "", "users", abbreviateList(users))
	}
}

func (s *Service) canListUsers(viewer auth.Viewer) bool {
	return s.o.Auth != nil && viewer.Sees(auth.Resource{Fixed: "console/users"})
}

// checkCredentials reports applications that use an administrator's password, and permissions that
// never match. It reports nothing unless the viewer may list users.
func (s *Service) checkCredentials(found *Findings, reports []nodeReport, viewer auth.Viewer) {
	if !s.canListUsers(viewer) {
		return
	}
	var applications []string
	for i := range reports {
		for _, holder := range reports[i].Holders {
			if strings.HasPrefix(holder, "at ") { // the login had no user agent
				holder = "an unnamed application " + holder
			}
			applications = append(applications, holder)
		}
	}
	if len(applications) > 0 {
		found.Add("admin_password_held", "", "programs", abbreviateList(applications))
	}
	s.checkPermissions(found)
}

// checkPermissions reports the permissions of roles and unexpired tokens that can never match.
func (s *Service) checkPermissions(found *Findings) {
	var names []string
	for _, g := range s.o.Auth.Permissions("", false) {
		if (auth.Permission{Resource: g.Resource, Action: g.Action}).Warning() != "" {
			names = append(names, g.Resource+" ("+g.Role+")")
		}
	}
	now := s.o.Now().UnixMilli()
	for _, t := range s.o.Auth.NamedTokens(nil) {
		for _, p := range t.Scope {
			if now < t.Expires && p.Warning() != "" {
				names = append(names, p.Resource+" ("+t.Maker+", token "+t.Name+")")
			}
		}
	}
	if len(names) > 0 {
		found.Add("permission_never_matches", "", "permissions", abbreviateList(names))
	}
}

// maxDeprecatedServices limits the deprecated services that are reported.
const maxDeprecatedServices = 50

func (s *Service) checkDeprecatedServices(ctx context.Context, found *Findings, namespaces map[string]string, viewer auth.Viewer) {
	if s.o.Catalog == nil {
		return
	}
	callers := map[string][]string{}
	for _, c := range s.o.Catalog.AllDeprecatedCalls(ctx, viewer) {
		name := serviceLabel(c.To.Key(), namespaces)
		callers[name] = append(callers[name], c.From.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(callers))[:min(len(callers), maxDeprecatedServices)] {
		found.Add("deprecated_service", "", "service", name, "clients", abbreviateList(callers[name]))
	}
}

// checkSwitches reports server switches that operators change during an incident and may forget to
// reset.
func (list *Findings) checkSwitches(n *naming.Service) {
	sw := n.Switches()
	for name, on := range map[string]bool{"pushEnabled": sw.Push, "healthCheckEnabled": sw.Check, "distroEnabled": sw.Distro} {
		if !on {
			list.Add("switch_off", "", "name", name)
		}
	}
	if st := sw.OverriddenStatus; st != nil && *st == n.Status() && *st != "UP" {
		list.Add("status_overridden", "", "status", *st)
	}
}

// checkLoginPolicy reports the accounts that SDKs use and that are marked neither as an application nor as a
// person, if a login rule can lock, expire or reject them. Such an account was created, or first seen,
// after the rule was turned on.
func (s *Service) checkLoginPolicy(ctx context.Context, found *Findings, viewer auth.Viewer) {
	if !s.canListUsers(viewer) {
		return
	}
	if r := s.o.Auth.LoginRules(); r.MaxFailures == 0 && r.ExpirySeconds == 0 && !r.RejectPasswords {
		return
	}
	var users []string
	for _, a := range s.o.Auth.LoginPolicy(ctx).Accounts {
		if a.UsedBySDK && a.Type == "" {
			users = append(users, a.User)
		}
	}
	if len(users) > 0 {
		found.Add("accounts_unmarked", "", "users", abbreviateList(users))
	}
}

// checkForgottenRollouts reports old config rollouts. It ignores tagged versions, which are often permanent.
func (s *Service) checkForgottenRollouts(found *Findings, viewer auth.Viewer) {
	const maxAge = 7 * 24 * time.Hour
	var names []string
	for _, k := range s.o.Config.Cache().Grayed() {
		if c := s.o.Config.Copy(k, persistence.BetaName); c != nil && s.o.Now().Sub(time.UnixMilli(c.Modified)) > maxAge && viewer.Sees(config.Resource(k)) {
			names = append(names, service.NamespaceID(k.Tenant)+"/"+k.Group+"/"+k.DataID)
		}
	}
	if len(names) > 0 {
		found.Add("rollout_forgotten", "", "configs", abbreviateList(names))
	}
}
