package accounts

import (
	"cmp"
	"encoding/json"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

type roleView struct {
	Role string `json:"role"`
	User string `json:"username"`
}

func (h *userHandlers) listRoles(q *middleware.Request) (any, error) {
	blur, err := parseSearchMode(q)
	if err != nil {
		return nil, err
	}
	return paginate(q, h.Auth.Roles(q.Params.Get("username"), q.Params.Get("role"), blur), func(b auth.RoleBinding) roleView { return roleView(b) })
}

func (h *userHandlers) addRole(q *middleware.Request) (any, error) {
	f := form.Of(q)
	role, user := f.Declared("role", "String"), f.Declared("username", "String")
	if err := cmp.Or(f.Err, q.Viewer().MayStaff(role)); err != nil {
		return nil, err
	}
	return dialect.RestOK("add role ok!"), h.Auth.AddRole(q.Context(), role, user)
}

func (h *userHandlers) appointAdmin(q *middleware.Request) (any, error) {
	f := form.Of(q)
	user := f.FullText("username")
	if f.Err != nil {
		return nil, f.Err
	}
	return true, h.Auth.AppointAdmin(q.Context(), user)
}

func (h *userHandlers) removeRole(q *middleware.Request) (any, error) {
	f := form.Of(q)
	role, user, ctx := f.Declared("role", "String"), q.Params.Get("username"), f.AccessContext(q)
	if err := cmp.Or(f.Err, q.Viewer().MayDismiss(role)); err != nil {
		return nil, err
	}
	result := dialect.RestOK("delete role of user " + user + " ok!")
	if role == auth.AdminRole { // Nacos cannot remove this role, so no script expects the guard to be absent
		return result, h.Auth.ChangeRoles(ctx, q.Viewer(), auth.RoleChange{User: user, Remove: []string{role}})
	}
	return result, h.Auth.RemoveRole(ctx, role, user)
}

func (h *userHandlers) changeRoles(q *middleware.Request) (any, error) {
	f := form.Of(q)
	parse := func(name, text string) (roles []string) {
		if text != "" && json.Unmarshal([]byte(text), &roles) != nil {
			f.Keep(service.Errorf(service.BadParam, `%s must be a JSON list of roles, such as ["shop/readers"]`, name).Because("not_json").At(name))
		}
		return roles
	}
	c := auth.RoleChange{User: f.Declared("username", "String"), Add: parse("add", f.Text("add")), Remove: parse("remove", f.Text("remove"))}
	ctx := f.AccessContext(q)
	if f.Err != nil {
		return nil, f.Err
	}
	return true, h.Auth.ChangeRoles(ctx, q.Viewer(), c)
}

// grantView is a role's permission in API responses.
type grantView struct {
	Role     string `json:"role"`
	Resource string `json:"resource"`
	Action   string `json:"action"`
	Warning  string `json:"warning,omitempty"` // warning about the permission; set only for the Pharos console
}

// listPermissions lists permissions. Without the search parameter, it instead reports whether the given
// permission exists.
func (h *userHandlers) listPermissions(q *middleware.Request) (any, error) {
	if q.Params.Get("search") == "" {
		f := form.Of(q)
		role, resource, action := f.Declared("role", "String"), f.Declared("resource", "String"), f.Declared("action", "String")
		if err := cmp.Or(f.Err, q.Viewer().MayGrant(resource)); err != nil {
			return nil, err
		}
		return dialect.Success(h.Auth.HasPermission(role, resource, action)), nil
	}
	blur, err := parseSearchMode(q)
	if err != nil {
		return nil, err
	}
	return paginate(q, q.Viewer().Owned(h.Auth.Permissions(q.Params.Get("role"), blur)), func(g auth.Grant) grantView {
		v := grantView{Role: g.Role, Resource: g.Resource, Action: g.Action}
		if middleware.FromConsole(q) {
			v.Warning = auth.Permission{Resource: g.Resource, Action: g.Action}.Warning()
		}
		return v
	})
}

func (h *userHandlers) addPermission(q *middleware.Request) (any, error) {
	f := form.Of(q)
	role, resource, action := f.Declared("role", "String"), f.Declared("resource", "String"), f.Declared("action", "String")
	if err := cmp.Or(f.Err, q.Viewer().MayGrant(resource)); err != nil {
		return nil, err
	}
	err := h.Auth.AddPermission(q.Context(), role, resource, action)
	if err == nil {
		q.Warn(auth.Permission{Resource: resource, Action: action}.Warning())
	}
	return dialect.RestOK("add permission ok!"), err
}

func (h *userHandlers) removePermission(q *middleware.Request) (any, error) {
	f := form.Of(q)
	role, resource, action := f.Declared("role", "String"), f.Declared("resource", "String"), f.Declared("action", "String")
	if err := cmp.Or(f.Err, q.Viewer().MayGrant(resource)); err != nil {
		return nil, err
	}
	return dialect.RestOK("delete permission ok!"), h.Auth.RemovePermission(q.Context(), role, resource, action)
}

// revokePermission is like removePermission, but refuses to cut off clients.
func (h *userHandlers) revokePermission(q *middleware.Request) (any, error) {
	f := form.Of(q)
	g := auth.Grant{Role: f.Declared("role", "String"), Resource: f.Declared("resource", "String"), Action: f.Declared("action", "String")}
	ctx := f.AccessContext(q)
	if err := cmp.Or(f.Err, q.Viewer().MayGrant(g.Resource)); err != nil {
		return nil, err
	}
	return true, h.Auth.RevokePermission(ctx, g)
}
