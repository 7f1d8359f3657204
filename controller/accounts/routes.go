// Package accounts implements the HTTP handlers for users, applications, roles, permissions, teams,
// tokens, sessions, single sign-on and the audit log, in all API versions.
package accounts

import (
	"net/http"
	"slices"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/console/live"
	"github.com/pharos-registry/pharos/service/console/preference"
	"github.com/pharos-registry/pharos/service/namespace"
)

// Deps holds the dependencies of the handlers.
type Deps struct {
	Auth        *auth.Service
	Guard       *middleware.Guard
	Audit       *audit.Log
	Namespaces  *namespace.Service
	Preferences *preference.Service
	Peers       *peers.Nodes
	Events      *live.Events

	ContextPath string                         // "/nacos", or "" for the root
	SetUp       func(*middleware.Request) bool // reports whether the caller may create the first administrator; see auth.SetupState
	Redact      func(*audit.Record)            // removes secrets from an audit record that was read
}

// Access rules for the routes. Writes are marked Closed, so they require a login in every mode.
//
//nolint:gochecknoglobals // read-only table
var (
	publicAccess            = middleware.Access{Class: middleware.Public}
	readUsers               = middleware.Manage(middleware.Read, "console/users")
	writeUsers              = middleware.Manage(middleware.Write, "console/users").Closed()
	searchUsers             = middleware.Manage(middleware.Write, "console/users") // a read, for which Nacos requires write permission
	readRoles               = middleware.Manage(middleware.Read, "console/roles")
	writeRoles              = middleware.Manage(middleware.Write, "console/roles").Closed()
	readPermissions         = middleware.Manage(middleware.Read, "console/permissions")
	writePermissions        = middleware.Manage(middleware.Write, "console/permissions").Closed()
	assignRoles             = writeRoles.OrOwner()
	readPermissionsOrOwner  = readPermissions.OrOwner()
	writePermissionsOrOwner = writePermissions.OrOwner()
	readAudit               = middleware.Manage(middleware.Read, "console/audit")
)

// selfAccess returns the access rule for a route that any user may call for their own account.
func selfAccess(do middleware.Action, resource string) middleware.Access {
	a := middleware.Manage(do, resource)
	a.Self = true
	return a
}

// safeParams are the parameters of this package's routes whose values may be logged.
const safeParams = `
	action admin cluster duration error error_description format from id join key leave name namespaces newNamespaces others outcome resource rights
	role scope search tell to type untell user approvers levels force transferTokens permissions fromUser add remove observed nacos dropUnused
	applications expirySeconds idleSeconds lockoutSeconds maxFailures minClasses minLength newAdmin people rejectPasswords ssoOnly`

// Routes returns the Nacos-compatible account routes.
func Routes(d Deps) []middleware.Route {
	return middleware.DeclareSafe(safeParams, slices.Concat(v1Routes(d), v3Routes(d), ssoRoutes(d)))
}

// v1Routes returns the routes under /v1/auth.
func v1Routes(d Deps) []middleware.Route {
	const get, post, put, del = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete
	a := &userHandlers{d}
	self := selfAccess(middleware.Write, "console/user/password").Closed()
	const roles, grants = "/v1/auth/roles", "/v1/auth/permissions"
	user := middleware.Below("/v1/auth/users", "/v1/auth") // Nacos serves user routes under both prefixes
	rows := []middleware.Route{
		{Method: post, Paths: append(user("/login"), "/v2/auth/user/login"), Access: publicAccess, Login: true, Do: a.login}, // Hyperf uses the v2 path
		{Method: post, Paths: user("/logout"), Access: self, Do: a.logout},
		{Method: post, Paths: user("/admin"), Access: publicAccess, Audited: true, Holder: d.setupCodeHolder, Do: a.createAdmin},
		{Method: post, Paths: user(""), Access: writeUsers, Do: a.create},
		{Method: del, Paths: user(""), Access: writeUsers, Do: a.remove},
		{Method: put, Paths: user(""), Access: self, Do: a.changePassword},
		{Method: put, Paths: user("/password"), Access: self, Do: a.changeOwnPassword},
		{Method: get, Paths: user(""), Access: readUsers, Do: a.list},
		{Method: get, Paths: user("/search"), Access: searchUsers, Unrecorded: true, Do: a.searchUserNames},

		{Method: get, Path: roles, Access: readRoles, Do: a.listRoles},
		{Method: get, Path: roles + "/search", Access: readRoles, Do: a.searchRoleNames},
		{Method: post, Path: roles, Access: assignRoles, Do: a.addRole},
		{Method: del, Path: roles, Access: assignRoles, Do: a.removeRole},
		{Method: get, Path: grants, Access: readPermissionsOrOwner, Do: a.listPermissions},
		{Method: post, Path: grants, Access: writePermissionsOrOwner, Do: a.addPermission},
		{Method: del, Path: grants, Access: writePermissionsOrOwner, Do: a.removePermission},
		{Method: get, Path: "/v1/auth/rights/explain", Access: readPermissions, Do: a.explainPermission},
	}
	for i := range rows {
		rows[i].Dialect = dialect.V1Core
	}
	return append(rows, middleware.Route{Method: get, Path: "/v1/auth/audit", Dialect: dialect.V2, Access: readAudit, Do: (&auditHandlers{Deps: d}).list})
}

// v3Routes returns the Nacos 3 routes for users, roles and permissions.
func v3Routes(d Deps) []middleware.Route {
	const get, post, put, del = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete
	const user, role, grant = "/v3/auth/user", "/v3/auth/role", "/v3/auth/permission"
	a := &userHandlers{d}
	self := selfAccess(middleware.Write, "console/user/password").Closed()
	rows := []middleware.Route{
		{Method: post, Path: user + "/login", Dialect: dialect.V3Login, Access: publicAccess, Login: true, Do: a.login},
		{Method: post, Path: user + "/logout", Access: self, Do: dialect.Unwrapped(a.logout)},
		{Method: post, Path: user + "/admin", Access: publicAccess, Audited: true, Holder: d.setupCodeHolder, Do: a.createAdminV3},
		{Method: post, Path: user, Access: writeUsers, Do: a.createV3},
		{Method: del, Path: user, Access: writeUsers, Do: dialect.Unwrapped(a.remove)},
		{Method: put, Path: user, Access: self, Do: dialect.Unwrapped(a.changePassword)},
		{Method: get, Path: user + "/list", Access: readUsers, Do: withDefaultSearch(a.list)},
		{Method: get, Path: user + "/search", Access: searchUsers, Unrecorded: true, Do: a.searchUserNames},

		{Method: post, Path: role, Access: assignRoles, Do: dialect.Unwrapped(a.addRole)},
		{Method: del, Path: role, Access: assignRoles, Do: dialect.Unwrapped(a.removeRole)},
		{Method: get, Path: role + "/list", Access: readRoles, Do: withDefaultSearch(a.listRoles)},
		{Method: get, Path: role + "/search", Access: readRoles, Do: a.searchRoleNames},

		{Method: post, Path: grant, Access: writePermissionsOrOwner, Do: dialect.Unwrapped(a.addPermission)},
		{Method: del, Path: grant, Access: writePermissionsOrOwner, Do: dialect.Unwrapped(a.removePermission)},
		{Method: get, Path: grant, Access: readPermissionsOrOwner, Do: a.hasPermission},
		{Method: get, Path: grant + "/list", Access: readPermissionsOrOwner, Do: withDefaultSearch(a.listPermissions)},
	}
	for i := range rows {
		if rows[i].Dialect == nil {
			rows[i].Dialect = dialect.V3Auth
		}
	}
	return dialect.V3Rows(middleware.Core, rows)
}

// ConsoleRoutes returns the account routes of the Pharos console. It also registers peer query
// handlers, so it must be called before the node starts serving.
func ConsoleRoutes(d Deps) []middleware.Route {
	const get, post, put, del = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete
	s, r, u := &sessionHandlers{Deps: d}, &auditHandlers{Deps: d}, &userHandlers{d}
	s.sessions = peers.NewQuery(d.Peers, querySessions, func(q sessionsQuery) []sessionLine { return s.localSessions(q.User) })
	r.records = peers.NewQuery(d.Peers, queryAudit, r.localRecords)
	const password, others, prefs, named = "console/user/password", "console/user/sessions", "console/user/prefs", "console/user/tokens"
	t := &tokenHandlers{d}
	return middleware.DeclareSafe(safeParams, dialect.ExtRows(middleware.Core, slices.Concat(applicationRoutes(d), []middleware.Route{
		{Method: get, Path: "/me", Access: selfAccess(middleware.Read, password), WhoAmI: true, Do: s.getIdentity},
		{Method: post, Path: "/session", Access: publicAccess, Login: true, Audited: true, Do: s.login},
		{Method: del, Path: "/session", Access: publicAccess, Do: s.logout},
		{Method: post, Path: "/setup", Access: publicAccess, Audited: true, Holder: d.setupCodeHolder, Do: s.setup},
		{Method: put, Path: "/me/password", Access: selfAccess(middleware.Write, password).Closed(), Do: s.changePassword},
		{Method: put, Path: "/password", Access: publicAccess, Login: true, Audited: true, Do: s.replacePassword},

		{Method: get, Path: "/login-policy", Access: readUsers, Do: s.getLoginPolicy},
		{Method: put, Path: "/login-policy", Access: writeUsers.Always(), Do: s.setLoginPolicy},
		{Method: del, Path: "/user", Access: writeUsers, Do: u.deleteUser},
		{Method: get, Path: "/user/clients", Access: selfAccess(middleware.Read, password).Closed(), Do: u.listRunningClients},
		{Method: put, Path: "/user/password", Access: selfAccess(middleware.Write, password).Closed(), Do: u.setPassword},
		{Method: put, Path: "/user/roles", Access: assignRoles, Do: u.changeRoles},
		{Method: del, Path: "/permission", Access: writePermissionsOrOwner, Do: u.revokePermission},
		{Method: post, Path: "/user/unlock", Access: writeUsers.Always(), Do: s.unlock},
		{Method: post, Path: "/user/admin", Access: writeRoles.Always(), Do: u.appointAdmin},

		// These handlers check whether the caller may manage other users' sessions and tokens.
		{Method: get, Path: "/sessions", Access: selfAccess(middleware.Read, others), Do: s.list},
		{Method: del, Path: "/sessions", Access: selfAccess(middleware.Write, others), Do: s.revoke},

		{Method: get, Path: "/tokens", Access: selfAccess(middleware.Read, named).Closed().Always(), Do: t.list},
		{Method: post, Path: "/token", Access: selfAccess(middleware.Write, named).Closed().Always(), Do: t.create},
		{Method: put, Path: "/token", Access: selfAccess(middleware.Write, named).Closed().Always(), Do: t.extend},
		{Method: del, Path: "/token", Access: selfAccess(middleware.Write, named).Closed().Always(), Do: t.revoke},

		{Method: get, Path: "/prefs", Access: selfAccess(middleware.Read, prefs), Do: s.getPreferences},
		{Method: put, Path: "/prefs", Access: selfAccess(middleware.Write, prefs), Unrecorded: true, Do: s.setPreference},

		{Method: get, Path: "/rights/explain", Access: readPermissions, Do: unwrappedResult(u.explainPermission)},
		{Method: get, Path: "/user/login", Access: readUsers, Do: (&ssoHandlers{sessionHandlers: *s}).explainLogin},
		{Method: get, Path: "/audit", Access: readAudit, Do: r.listFromAllNodes},
	})))
}

// unwrappedResult wraps a handler so that it returns its data without the dialect.Result envelope.
func unwrappedResult(do middleware.Handler) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		v, err := do(q)
		if r, ok := v.(dialect.Result); ok {
			return r.Data, err
		}
		return v, err
	}
}
