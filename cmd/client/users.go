package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strconv"
)

const (
	userPath       = "/v3/auth/user"
	rolePath       = "/v3/auth/role"
	permissionPath = "/v3/auth/permission"
)

// Users provides the user, role and permission calls.
type Users struct{ c *Client }

// Users returns the user, role and permission API.
func (c *Client) Users() Users { return Users{c} }

// User is a user account with its roles.
type User struct {
	Name  string   `json:"username"`
	Roles []string `json:"roles"`

	Disabled bool `json:"disabled,omitempty"` // the user cannot log in, because its row has enabled=0
}

// List lists the users with their roles.
func (u Users) List(ctx context.Context) ([]User, error) {
	users, err := listAll[User](ctx, u.c, userPath+"/list", url.Values{})
	if err != nil {
		return nil, err
	}
	bindings, err := listAll[struct{ Role, Username string }](ctx, u.c, rolePath+"/list", url.Values{})
	roles := map[string][]string{}
	for _, b := range bindings {
		roles[b.Username] = append(roles[b.Username], b.Role)
	}
	for i := range users {
		users[i].Roles = append([]string{}, roles[users[i].Name]...)
		slices.Sort(users[i].Roles)
	}
	return users, err
}

// Create creates a user without roles.
func (u Users) Create(ctx context.Context, name, password string) error {
	return u.c.write(ctx, http.MethodPost, userPath, url.Values{"username": {name}, "password": {password}})
}

// Forced makes a change of access proceed even if it cuts off clients, if force is true. [Warnings] then
// receives their names.
func Forced(force bool) Option {
	return func(r *request) { r.params.Set("force", strconv.FormatBool(force)) }
}

// SetPassword changes a user's password, which revokes the user's login tokens. [Warnings] receives the
// named tokens that stay valid. See also [Forced].
func (u Users) SetPassword(ctx context.Context, name, password string, options ...Option) error {
	_, err := Do[any](ctx, u.c, http.MethodPut, extPath+"/user/password", url.Values{"username": {name}, "newPassword": {password}}, options...)
	return err
}

// Logout revokes all of the caller's login tokens, and returns a warning that names the named tokens
// that stay valid.
func (u Users) Logout(ctx context.Context) (warnings []string, err error) {
	_, err = Do[any](ctx, u.c, http.MethodPost, userPath+"/logout", nil, Warnings(&warnings))
	return warnings, err
}

// AppointAdmin assigns ROLE_ADMIN to a user.
func (u Users) AppointAdmin(ctx context.Context, name string) error {
	return u.c.write(ctx, http.MethodPost, extPath+"/user/admin", url.Values{"username": {name}})
}

// ChangeRoles adds roles other than ROLE_ADMIN to a user, and removes others. See also [Forced].
func (u Users) ChangeRoles(ctx context.Context, name string, add, remove []string, options ...Option) error {
	params := url.Values{"username": {name}}
	for param, roles := range map[string][]string{"add": add, "remove": remove} {
		text, err := json.Marshal(roles)
		if err != nil {
			return err
		}
		params.Set(param, string(text))
	}
	_, err := Do[any](ctx, u.c, http.MethodPut, extPath+"/user/roles", params, options...)
	return err
}

// Permission allows a role to perform an action on a resource.
type Permission struct {
	Role     string `json:"role"`
	Resource string `json:"resource"` // such as dev:*:*
	Action   string `json:"action"`   // r, w or rw
}

// Permissions lists a role's permissions, or all permissions if role is empty.
func (u Users) Permissions(ctx context.Context, role string) ([]Permission, error) {
	return listAll[Permission](ctx, u.c, permissionPath+"/list", url.Values{"role": {role}})
}

// Revoke revokes a permission, and returns the server's warnings, which name the clients that this cuts off.
func (u Users) Revoke(ctx context.Context, p Permission) (warnings []string, err error) {
	_, err = Do[any](ctx, u.c, http.MethodDelete, extPath+"/permission", p.params(), Forced(true), Warnings(&warnings))
	return warnings, err
}

func (p Permission) params() url.Values {
	return url.Values{"role": {p.Role}, "resource": {p.Resource}, "action": {p.Action}}
}

// Grant grants a permission, and returns the server's warnings about it, such as that it can never match.
func (u Users) Grant(ctx context.Context, p Permission) (warnings []string, err error) {
	_, err = Do[any](ctx, u.c, http.MethodPost, permissionPath, p.params(), Warnings(&warnings))
	return warnings, err
}
