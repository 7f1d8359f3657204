package accounts

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/audit"
)

// userHandlers serves users, roles and permissions.
type userHandlers struct{ Deps }

// login authenticates with a token or a password. The response has no envelope, and repeats the
// token in the Authorization header.
func (h *userHandlers) login(q *middleware.Request) (any, error) {
	f := form.Of(q)
	user, password := f.Declared("username", "String"), f.Declared("password", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	var s auth.Session
	var err error
	if t := middleware.BearerToken(q); t != "" {
		s, err = h.Auth.Resume(t)
	} else {
		t = q.Params.Get("accessToken")
		if t != "" {
			s, err = h.Auth.Resume(t)
		} else if s, err = h.Auth.Login(loginContext(q), user, password, q.Address()); err == nil {
			h.Auth.NotePassword(s.User, q.Address(), form.Agent(q))
			h.Auth.NoteUse(s.Credential, q.Source())
		} else {
			h.Auth.NoteFailedLogin(user, form.Agent(q))
		}
	}
	switch {
	case err == nil && isBrowserLogin(q):
		s, err = h.Auth.AdmitBrowser(s)
	case errors.Is(err, auth.ErrPublicPassword) && !isBrowserLogin(q) && h.Guard.AdmitsAnonymous(q):
		s, err = h.Auth.AnonymousLogin(user), nil
	}
	if middleware.BearerToken(q) == "" && q.Params.Get("accessToken") == "" {
		h.Guard.RecordLogin(q, user, err)
	}
	if err != nil {
		return nil, err
	}
	if r := q.HTTP(); s.Token != auth.AnonymousToken && h.Auth.ShouldAuditLogin(s.User, q.Source()) {
		// A full disk must not block logins. The next audited request logs the failure.
		_ = h.Audit.Append(audit.Record{Time: q.Arrived, User: s.User, Address: q.Address(), Outcome: audit.Done, Method: r.Method, Path: r.URL.Path})
	}
	if !isBrowserLogin(q) {
		s.TTL = h.Auth.AnnouncedTTL(s, form.Agent(q))
	}
	q.Gin.Writer.Header().Set("Authorization", "Bearer "+s.Token)
	return struct {
		Token string `json:"accessToken"`
		TTL   int64  `json:"tokenTtl"` // the seconds after which to log in again
		Admin bool   `json:"globalAdmin"`
		User  string `json:"username"`
	}{s.Token, int64(s.TTL.Seconds()), s.Admin, s.User}, nil
}

func (h *userHandlers) logout(q *middleware.Request) (any, error) {
	if q.User == "" {
		return nil, &middleware.PageError{Status: http.StatusUnauthorized, Msg: "session expired!"}
	}
	return dialect.RestOK("logout ok!"), h.warnOfValidTokens(q, q.User, h.Auth.Logout(q.Context(), q.User))
}

// errRemoteSetup denies the setup of a new server to a remote caller without the setup code.
var errRemoteSetup = service.Errorf(service.Forbidden, "creating the first administrator from another machine requires the one-time code from the server log")

// setupCodeHolder locates the node that issued the request's setup code, unless this node can decide
// the request by itself.
func (d *Deps) setupCodeHolder(q *middleware.Request) (string, error) {
	if d.Auth.HasAdmin() || d.Auth.IsSetupCode(q.Params.Get("code")) {
		return "", nil
	}
	return d.Auth.SetupCodeHolder(q.Context(), q.Params.Get("code")), nil
}

// setUpAdmin creates the first administrator if the caller may do so. A denial is a
// service.Forbidden error.
func (d *Deps) setUpAdmin(q *middleware.Request, password string) (auth.FirstAdmin, error) {
	switch {
	case d.Auth.HasAdmin():
		return auth.FirstAdmin{}, auth.ErrAdminExists
	case d.SetUp(q):
		return d.Auth.SetUpAdmin(q.Context(), q.Params.Get("username"), password, d.Auth.IsSetupCode(q.Params.Get("code")))
	case d.Auth.SetupState().NeedsCode:
		return auth.FirstAdmin{}, auth.ErrSetupCode
	}
	if err := q.CheckOwner(); err != nil {
		return auth.FirstAdmin{}, service.Errorf(service.Forbidden, "creating the first administrator requires the one-time code from the server log (%s)", err.Error())
	}
	return auth.FirstAdmin{}, errRemoteSetup
}

// createAdmin creates the first administrator.
func (h *userHandlers) createAdmin(q *middleware.Request) (any, error) {
	admin, err := h.setUpAdmin(q, q.Params.Get("password"))
	var warning string
	switch {
	case errors.Is(err, auth.ErrAdminExists):
		return adminExistsResult(), nil
	case service.Is(err, service.Forbidden):
		// For 0.9.0: its command line looks for "one-time code" in the message.
		return nil, &middleware.PageError{Status: http.StatusForbidden, Key: "setup", Msg: service.Text(err) + "; pass it in the code parameter"}
	case admin.Replaced:
		warning = "replaced the password of the existing user; update the applications that log in as this user"
	}
	return struct {
		User     string `json:"username"`
		Password string `json:"password"`
		Warning  string `json:"warning,omitempty"`
	}{admin.User, admin.Password, warning}, err
}

func adminExistsResult() dialect.RestResult {
	return dialect.RestResult{Code: http.StatusConflict, Data: "have admin user cannot use it"}
}

func (h *userHandlers) create(q *middleware.Request) (any, error) {
	f := form.Of(q)
	name, password := f.Declared("username", "String"), f.Declared("password", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	if name == auth.AdminName {
		return dialect.RestResult{Code: http.StatusConflict, Data: "User `nacos` is default admin user. Please use `" + h.ContextPath +
			"/v1/auth/users/admin` API to init `nacos` users. Detail see `https://nacos.io/docs/latest/manual/admin/auth/#31-%E8%AE%BE%E7%BD%AE%E7%AE%A1%E7%90%86%E5%91%98%E5%AF%86%E7%A0%81`"}, nil
	}
	return dialect.RestOK("create user ok!"), h.Auth.CreateUser(q.Context(), name, password)
}

func (h *userHandlers) remove(q *middleware.Request) (any, error) {
	f := form.Of(q)
	name := f.Declared("username", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	return dialect.RestOK("delete user ok!"), h.Auth.RemoveUser(q.Context(), name)
}

// deleteUser deletes a user unless that would cut off clients. It returns the tokens that were
// transferred to the caller.
func (h *userHandlers) deleteUser(q *middleware.Request) (any, error) {
	f := form.Of(q)
	x := auth.UserDeletion{User: f.Declared("username", "String"), Caller: q.User, Transfer: f.Strict("transferTokens"), Force: f.Strict("force")}
	ctx := f.AccessContext(q)
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Auth.DeleteUser(ctx, x)
}

// changePassword changes a password: administrators may change any, other users their own.
func (h *userHandlers) changePassword(q *middleware.Request) (any, error) {
	f := form.Of(q)
	name, password := f.Declared("username", "String"), f.Declared("newPassword", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	if err := cmp.Or(h.requireSelfOrAdmin(q, name), h.Auth.CheckPasswordChange(q.User, name)); err != nil {
		return nil, err
	}
	return dialect.RestOK("update user ok!"), h.warnOfValidTokens(q, name, h.Auth.ChangePassword(q.Context(), name, password))
}

// setPassword is like changePassword, but refuses to cut off clients.
func (h *userHandlers) setPassword(q *middleware.Request) (any, error) {
	f := form.Of(q)
	name, password, ctx := f.Declared("username", "String"), f.Declared("newPassword", "String"), f.AccessContext(q)
	if f.Err != nil {
		return nil, f.Err
	}
	if err := cmp.Or(h.requireSelfOrAdmin(q, name), h.Auth.CheckPasswordChange(q.User, name)); err != nil {
		return nil, err
	}
	return true, h.warnOfValidTokens(q, name, h.Auth.SetPassword(ctx, q.User, name, password))
}

// runningClients lists the clients that use a user's passwords. Unreachable names the nodes whose
// clients it lacks.
type runningClients struct {
	Items       []auth.PasswordClient `json:"items"`
	Unreachable []string              `json:"unreachable"`
	Application bool                  `json:"application"`
}

func (h *userHandlers) listRunningClients(q *middleware.Request) (any, error) {
	f := form.Of(q)
	name := f.FullText("username")
	if err := cmp.Or(f.Err, h.requireSelfOrAdmin(q, name)); err != nil {
		return nil, err
	}
	clients, unreachable := h.Auth.RunningClients(q.Context(), name)
	return runningClients{clients, dialect.NotNull(unreachable), h.Auth.IsApplication(name)}, nil
}

func (h *userHandlers) requireSelfOrAdmin(q *middleware.Request, name string) error {
	switch {
	case !q.Guarded(): // a development server, or a request with the server identity
		return nil
	case q.User == name || h.Auth.IsAdmin(q.User):
		return nil
	default:
		return &middleware.PageError{
			Status: http.StatusForbidden, Msg: "authorization failed!",
			Denial: h.Auth.DescribeDenial(q.User, usersResource, auth.Write, true),
		}
	}
}

// changeOwnPassword changes the caller's password after verifying the old one.
func (h *userHandlers) changeOwnPassword(q *middleware.Request) (any, error) {
	f := form.Of(q)
	old, password := f.Declared("oldPassword", "String"), f.Declared("newPassword", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	if q.User == "" {
		return nil, &middleware.PageError{Status: http.StatusUnauthorized, Msg: "session expired!"}
	}
	err := h.Auth.ReplacePassword(loginContext(q), q.User, old, password, q.Address())
	if service.Is(err, service.Unauthorized) {
		return dialect.RestResult{Code: http.StatusUnauthorized, Data: "Old password is invalid"}, nil
	}
	return dialect.RestOK("Update password success"), h.warnOfValidTokens(q, q.User, err)
}

// maskedHash replaces the password hash in responses, because no client needs it.
const maskedHash = "******"

type userView struct {
	Name     string   `json:"username"`
	Password string   `json:"password"`
	Groups   []string `json:"groups,omitempty"`   // identity provider groups; set only for external users
	Admin    bool     `json:"admin,omitempty"`    // set for an external administrator, because no role binding shows that status
	Disabled bool     `json:"disabled,omitempty"` // the user's row has enabled=0
}

func (h *userHandlers) list(q *middleware.Request) (any, error) {
	blur, err := parseSearchMode(q)
	if err != nil {
		return nil, err
	}
	return paginate(q, h.Auth.Users(q.Params.Get("username"), blur), func(n string) userView {
		groups := h.Auth.GroupsOf(n)
		return userView{n, maskedHash, groups, groups != nil && h.Auth.IsAdmin(n), h.Auth.IsDisabled(n)}
	})
}

func (h *userHandlers) searchUserNames(q *middleware.Request) (any, error) {
	f := form.Of(q)
	text := f.Declared("username", "String")
	return dialect.NotNull(h.Auth.UsersContaining(text)), f.Err
}

func (h *userHandlers) searchRoleNames(q *middleware.Request) (any, error) {
	f := form.Of(q)
	text := f.Declared("role", "String")
	return dialect.NotNull(h.Auth.RolesContaining(text)), f.Err
}

// explainPermission reports whether a user may perform an action on a resource, and why.
func (h *userHandlers) explainPermission(q *middleware.Request) (any, error) {
	f := form.Of(q)
	user, action := f.Declared("username", "String"), f.Declared("action", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	if action != "r" && action != "w" {
		return nil, service.Errorf(service.BadParam, "action must be r or w").Because("one_of", "values", "r, w").At("action")
	}
	r := auth.Resource{Fixed: q.Params.Get("resource")}
	if r.Fixed == "" {
		r = auth.Resource{Namespace: q.Params.Get("namespaceId"), Group: q.Params.Get("groupName"), Kind: f.Optional("type", "config"), Name: q.Params.Get("name")}
	}
	d := h.Auth.Explain(user, r, auth.Action(action[0]))
	return dialect.Success(struct {
		Allowed  bool   `json:"allowed"`
		Reason   string `json:"reason"`
		Resource string `json:"resource"`
		Role     string `json:"role"`
		Pattern  string `json:"pattern"`
		Action   string `json:"action"`
	}{d.Allowed, d.Reason, r.String(), d.Role, d.Pattern, d.Action}), nil
}
