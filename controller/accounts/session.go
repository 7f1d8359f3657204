package accounts

import (
	"errors"
	"net/http"
	"strconv"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
)

// sessionHandlers serves console logins, sessions and preferences.
type sessionHandlers struct {
	Deps

	sessions *peers.Query[sessionsQuery, []sessionLine] // set only for the console's routes
}

// identity describes the caller and their permissions.
type identity struct {
	User       string                 `json:"username"`
	Admin      bool                   `json:"admin"`
	Login      bool                   `json:"loginRequired"`
	Expires    int64                  `json:"expires"` // session expiry in Unix milliseconds; 0 if there is no session
	Roles      []string               `json:"roles"`
	Global     map[string]string      `json:"global" enum:",r,rp,rw,w"` // allowed actions on each of globalResources
	Namespaces map[string]reachedView `json:"namespaces"`
	Events     eventsAt               `json:"events"`
}

// eventsAt is the current position in the console's event stream.
type eventsAt struct {
	Epoch string `json:"epoch"`
	Seq   uint64 `json:"seq"`
}

// reachedView describes a user's permissions in one namespace.
type reachedView struct {
	Config string `json:"config" enum:",r,rp,rw,w"`
	Naming string `json:"naming" enum:",r,rp,rw,w"`
	Part   bool   `json:"part"`  // the permission covers only part of the namespace
	Reads  bool   `json:"reads"` // the permission on part of the namespace includes read access
	Owner  bool   `json:"owner,omitempty"`
}

// globalResources maps the console's names for permissions outside any namespace to their
// resources.
//
//nolint:gochecknoglobals // read-only table
var globalResources = map[string]string{
	"users": "console/users", "roles": "console/roles", "permissions": "console/permissions", "namespaces": "console/namespaces",
	"cluster": "/v1/core/cluster", "audit": "console/audit", "switches": "naming/switches", "settings": "nacos/admin",
}

// getIdentity returns the caller's identity. It also renews the caller's console session, if any,
// and may set a new cookie.
func (h *sessionHandlers) getIdentity(q *middleware.Request) (any, error) {
	m, err := h.buildIdentity(q, q.User)
	if err != nil {
		return nil, err
	}
	if s, err := h.Guard.Session(q); err == nil && s.User == q.User {
		if m.Expires, err = h.renewSession(q, s); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// renewSession extends the session of an active user, and returns its expiry in Unix milliseconds.
func (h *sessionHandlers) renewSession(q *middleware.Request, s auth.ConsoleSession) (expires int64, err error) {
	cookie, s, err := h.Auth.RenewSession(s)
	if cookie != "" {
		h.Guard.SetSession(q, cookie, s)
		h.Auth.SeeSession(s, q.Address(), q.Header("User-Agent"))
	}
	return s.Expires.UnixMilli(), err
}

// buildIdentity returns the identity of user. If authentication is not required, every caller has
// all permissions.
func (h *sessionHandlers) buildIdentity(q *middleware.Request, user string) (*identity, error) {
	all, err := h.Namespaces.Named(q.Context())
	if err != nil {
		return nil, err
	}
	m := &identity{
		User: user, Login: h.Guard.RequiresConsoleLogin(q), Roles: dialect.NotNull(h.Auth.RolesOf(user)),
		Global: map[string]string{}, Namespaces: map[string]reachedView{}, Events: eventsAt{h.Events.Epoch(), h.Events.Last()},
	}
	m.Admin = !m.Login || h.Auth.IsAdmin(user)
	for name, resource := range globalResources {
		m.Global[name] = auth.ReadWrite
		if !m.Admin {
			m.Global[name] = h.Auth.Actions(user, auth.Resource{Fixed: resource})
		}
	}
	for _, n := range all {
		r := auth.Reach{Config: auth.ReadWrite, Naming: auth.ReadWrite}
		if !m.Admin {
			r = h.Auth.Reach(user, n.ID)
		}
		if r != (auth.Reach{}) {
			m.Namespaces[service.NamespaceID(n.ID)] = reachedView(r)
		}
	}
	return m, nil
}

// startSession creates a session for the pages of an origin, sets its cookies, and returns its
// expiry in Unix milliseconds.
func (h *sessionHandlers) startSession(q *middleware.Request, user, origin string) (expires int64, err error) {
	cookie, s, err := h.Auth.OpenSession(user, origin)
	if err != nil {
		return 0, err
	}
	h.Guard.SetSession(q, cookie, s)
	h.Auth.SeeSession(s, q.Address(), q.Header("User-Agent"))
	return s.Expires.UnixMilli(), nil
}

// completeLogin starts a session for an authenticated user and returns their identity.
func (h *sessionHandlers) completeLogin(q *middleware.Request, user string) (any, error) {
	q.User = user // for the audit log
	expires, err := h.startSession(q, user, q.Header("Origin"))
	if err != nil {
		return nil, err
	}
	m, err := h.buildIdentity(q, user)
	if err != nil {
		return nil, err
	}
	m.Expires = expires
	return m, nil
}

// wrongPasswordError returns the error of a failed login, which does not reveal the reason.
func wrongPasswordError() error {
	return dialect.Refuse(http.StatusUnauthorized, service.Unauthorized, "password", "incorrect username or password")
}

// loginRetrySeconds is the retry delay suggested after too many failed logins. Throttled logins are
// queued on the server, and the queue may have room by then.
const loginRetrySeconds = 30

func (h *sessionHandlers) login(q *middleware.Request) (any, error) {
	f := form.Of(q)
	name, password := f.FullText("username"), f.FullText("password")
	if f.Err != nil {
		return nil, f.Err
	}
	user, err := h.Auth.Password(loginContext(q), name, password, q.Address())
	if err != nil {
		return nil, loginError(err)
	}
	return h.completeLogin(q, user)
}

func loginError(err error) error {
	if service.Is(err, service.Unauthorized) && !errors.Is(err, auth.ErrPublicPassword) {
		return errors.Join(wrongPasswordError(), err) // the audit log reads the reason from err
	}
	if !service.Is(err, service.TooMany) {
		return err
	}
	k := dialect.Refuse(http.StatusTooManyRequests, service.TooMany, "throttled", "too many failed logins; try again later")
	k.Params = map[string]string{"retryAfter": strconv.Itoa(loginRetrySeconds)}
	return k.Because("login_throttled")
}

// passwordChangeError is like loginError, but blames the current password for a failed login.
func passwordChangeError(err error) error {
	err = loginError(err)
	if k, ok := errors.AsType[*dialect.KeyedError](err); ok && k.Key == "password" {
		_ = k.Because("current_password").At("old") // modifies k, which err wraps
	}
	return err
}

func (h *sessionHandlers) logout(q *middleware.Request) (any, error) {
	h.Guard.CloseSessions(q)
	return true, nil
}

// setup creates the first administrator and logs them in.
func (h *sessionHandlers) setup(q *middleware.Request) (any, error) {
	f := form.Of(q)
	password := f.FullText("password")
	if f.Err != nil {
		return nil, f.Err
	}
	admin, err := h.setUpAdmin(q, password)
	switch {
	case errors.Is(err, auth.ErrAdminExists):
		return nil, dialect.Refuse(http.StatusBadRequest, service.Conflict, "exists", "an administrator already exists").Because("admin_exists")
	case service.Is(err, service.Forbidden):
		return nil, dialect.Refuse(http.StatusForbidden, service.Forbidden, "setup", service.Text(err))
	case err != nil:
		return nil, err
	}
	return h.completeLogin(q, admin.User)
}

// changePassword verifies the caller's old password, sets the new one, and ends their other
// sessions.
func (h *sessionHandlers) changePassword(q *middleware.Request) (any, error) {
	f := form.Of(q)
	old, password := f.FullText("old"), f.FullText("new")
	switch {
	case f.Err != nil:
		return nil, f.Err
	case q.User == "":
		return nil, dialect.Refuse(http.StatusUnauthorized, service.Unauthorized, "login", "not logged in")
	}
	if err := h.Auth.ReplacePassword(loginContext(q), q.User, old, password, q.Address()); err != nil {
		return nil, passwordChangeError(err)
	}
	q.Warn(h.Auth.ValidTokensWarning(q.User))
	_, err := h.startSession(q, q.User, q.Header("Origin"))
	if service.Is(err, service.Forbidden) { // the password has changed, but the login policy allows this user no session
		return true, nil
	}
	return err == nil, err
}
