package client

import (
	"context"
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

// SetPassword changes a user's password, which revokes the user's login tokens. [Warnings] receives the
// named tokens that stay valid.
func (u Users) SetPassword(ctx context.Context, name, password string, options ...Option) error {
	_, err := Do[any](ctx, u.c, http.MethodPut, userPath, url.Values{"username": {name}, "newPassword": {password}}, options...)
	return err
}

// Logout revokes all of the caller's login tokens, and returns a warning that names the named tokens
// that stay valid.
func (u Users) Logout(ctx context.Context) (warnings []string, err error) {
	_, err = Do[any](ctx, u.c, http.MethodPost, userPath+"/logout", nil, Warnings(&warnings))
	return warnings, err
}

// RemoveAdminRole removes ROLE_ADMIN from a user. Unless force is true, it fails with the key
// "tokens_need_admin" if a named token that is in use would lose permissions.
func (u Users) RemoveAdminRole(ctx context.Context, name string, force bool) error {
	params := url.Values{"username": {name}, "role": {"ROLE_ADMIN"}, "force": {strconv.FormatBool(force)}}
	_, err := Do[any](ctx, u.c, http.MethodDelete, rolePath, params, Warnings(new([]string))) // also requests the error key
	return err
}

// SetRole assigns a role to a user if assign is true, and removes it otherwise.
func (u Users) SetRole(ctx context.Context, name, role string, assign bool) error {
	if assign && role == "ROLE_ADMIN" { // the Nacos endpoint rejects this role
		return u.c.write(ctx, http.MethodPost, extPath+"/user/admin", url.Values{"username": {name}})
	}
	return u.c.write(ctx, addOrRemoveMethod(assign), rolePath, url.Values{"username": {name}, "role": {role}})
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

// SetPermission grants or revokes a permission.
func (u Users) SetPermission(ctx context.Context, p Permission, grant bool) error {
	return u.c.write(ctx, addOrRemoveMethod(grant), permissionPath, url.Values{"role": {p.Role}, "resource": {p.Resource}, "action": {p.Action}})
}

// Grant grants a permission, and returns the server's warnings about it, such as that it can never match.
func (u Users) Grant(ctx context.Context, p Permission) (warnings []string, err error) {
	_, err = Do[any](ctx, u.c, http.MethodPost, permissionPath, url.Values{"role": {p.Role}, "resource": {p.Resource}, "action": {p.Action}}, Warnings(&warnings))
	return warnings, err
}

func addOrRemoveMethod(add bool) string {
	if add {
		return http.MethodPost
	}
	return http.MethodDelete
}
