package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

func userCommands() []*Command {
	n := resourceKind{name: "user", args: "NAME", description: "a user's roles", open: loadUserDocument, writeFlags: forceAccessFlag}
	return []*Command{
		{Name: "user list", Summary: "List users and their roles", Run: listUsers},
		n.getCommand(),
		{Name: "user create", Args: "NAME", Summary: "Create a user; the password is prompted for or read from standard input", Run: createUser, Flags: func(f *flag.FlagSet) {
			f.String("role", "", "comma-separated `roles` to assign")
		}},
		{Name: "user assign", Args: "NAME ROLE...", Summary: "Add roles to a user", Run: assignRoles},
		{Name: "user unassign", Args: "NAME ROLE...", Summary: "Remove roles from a user", Run: unassignRoles, Flags: forceAccessFlag},
		n.setCommand(), n.editCommand(), n.diffCommand(),
		{Name: "user delete", Args: "NAME", Summary: "Delete a user, unless that cuts off clients", Run: deleteUser, Flags: func(f *flag.FlagSet) {
			f.Bool("transfer-tokens", false, "take over the tokens that are in use; they keep their secrets and permissions; also deletes an administrator")
			f.Bool("force", false, "cut off the clients that use the account or its tokens; also deletes an administrator")
		}},
		{Name: "user password", Args: "NAME", Summary: "Change a user's password", Run: changePassword, Flags: func(f *flag.FlagSet) {
			f.Bool("expired", false, "do not log in; read the current password, and then the new one")
			forceAccessFlag(f)
		}},
		{Name: "user unlock", Args: "NAME", Summary: "Unlock a user after too many failed logins", Run: unlockUser},
		{Name: "user permissions", Args: "[ROLE]", Summary: "List the permissions of one role or all roles", Run: listPermissions},
		{Name: "user grant", Args: "ROLE RESOURCE r|w|rw", Summary: "Grant a permission to a role", Run: grantPermission},
		{Name: "user revoke", Args: "ROLE RESOURCE r|w|rw", Summary: "Revoke a permission from a role, and name the clients that this cuts off", Run: revokePermission},
	}
}

func forceAccessFlag(f *flag.FlagSet) {
	f.Bool("force", false, "proceed even if that cuts off clients or the last approver, or if a node is missing")
}

// changeAccess sends a request that can take access away, with --force if it is given, and prints the
// server's warnings.
func changeAccess(c *Call, send func(...client.Option) error) error {
	var warnings []string
	err := send(client.Forced(c.isOn("force")), client.Warnings(&warnings))
	if err == nil {
		printWarnings(c, warnings)
	}
	return err
}

func listUsers(ctx context.Context, c *Call) error {
	rows, err := c.Client.Users().List(ctx)
	if err != nil {
		return err
	}
	return Table(c, rows, "NAME\tROLES", func(u client.User) []any {
		if u.Disabled {
			u.Name += " (disabled)"
		}
		return []any{u.Name, strings.Join(u.Roles, ",")}
	})
}

type userSpec struct {
	Roles []string `json:"roles" yaml:"roles"`
}

func findUser(ctx context.Context, c *Call) (userSpec, error) {
	all, err := c.Client.Users().List(ctx)
	for _, u := range all {
		if u.Name == c.Args[0] {
			return userSpec{u.Roles}, err
		}
	}
	// Do not return ErrNotFound, which would make set create the user without a password.
	return userSpec{}, cmp.Or(err, Exitf(ExitNotFound, "user %q not found; run \"pharos user list\" to list users, or \"pharos user create\" to create one", c.Args[0]))
}

func loadUserDocument(ctx context.Context, c *Call) (*document, error) {
	d, err := structResource[userSpec]{
		read: func(ctx context.Context) (userSpec, error) { return findUser(ctx, c) },
		write: func(ctx context.Context, old *userSpec, next userSpec) error {
			return replaceRoles(ctx, c, old.Roles, next.Roles)
		},
	}.open(ctx)
	if err != nil {
		return nil, err
	}
	return d, d.missing
}

func createUser(ctx context.Context, c *Call) error {
	if err := withNewPassword(client.Users.Create, "user %q created")(ctx, c); err != nil {
		return err
	}
	if err := replaceRoles(ctx, c, nil, service.Items(Flag[string](c, "role"))); err != nil {
		return fmt.Errorf(`%w (the user was created without these roles; add roles with "pharos user assign")`, err)
	}
	return nil
}

func assignRoles(ctx context.Context, c *Call) error {
	u, err := findUser(ctx, c)
	if err != nil {
		return err
	}
	return c.reportSuccess(replaceRoles(ctx, c, u.Roles, slices.Concat(u.Roles, c.Args[1:])), "user %q updated", c.Args[0])
}

// unassignRoles fails if the user lacks one of the roles, so that a typo does not look like success.
func unassignRoles(ctx context.Context, c *Call) error {
	u, err := findUser(ctx, c)
	if err != nil {
		return err
	}
	for _, role := range c.Args[1:] {
		if !slices.Contains(u.Roles, role) {
			return Exitf(ExitNotFound, `user %q does not have the role %q; run "pharos user list" to list the roles`, c.Args[0], role)
		}
	}
	rest := slices.DeleteFunc(slices.Clone(u.Roles), func(role string) bool { return slices.Contains(c.Args[1:], role) })
	return c.reportSuccess(replaceRoles(ctx, c, u.Roles, rest), "user %q updated", c.Args[0])
}

// replaceRoles changes a user's roles from old to next.
func replaceRoles(ctx context.Context, c *Call, old, next []string) error {
	without := func(all, except []string) []string {
		return slices.DeleteFunc(slices.Clone(all), func(role string) bool { return slices.Contains(except, role) })
	}
	add, remove := without(next, old), without(old, next)
	appoints := slices.Contains(add, auth.AdminRole)
	if appoints { // first, because the other roles may go
		if err := c.Client.Users().AppointAdmin(ctx, c.Args[0]); err != nil {
			return err
		}
	}
	add = without(add, []string{auth.AdminRole})
	if len(add)+len(remove) == 0 {
		return nil
	}
	err := changeAccess(c, func(o ...client.Option) error { return c.Client.Users().ChangeRoles(ctx, c.Args[0], add, remove, o...) })
	if err != nil && appoints {
		if err := c.Client.Users().ChangeRoles(ctx, c.Args[0], nil, []string{auth.AdminRole}, client.Forced(true)); err != nil {
			c.Notef("Warning: failed to undo the change to role %q: %v", auth.AdminRole, err)
		}
	}
	return err
}

func deleteUser(ctx context.Context, c *Call) error {
	if _, err := findUser(ctx, c); err != nil {
		return err
	}
	var tokens []auth.TransferredToken
	params := url.Values{"username": {c.Args[0]}, "transferTokens": {strconv.FormatBool(c.isOn("transfer-tokens"))}}
	err := changeAccess(c, func(o ...client.Option) (err error) {
		tokens, err = client.Do[[]auth.TransferredToken](ctx, c.Client, http.MethodDelete, "/v3/console/ext/user", params, o...)
		return err
	})
	switch e, _ := errors.AsType[*client.Error](err); {
	case e != nil && e.Param("reason") == "admin_delete":
		return fmt.Errorf("%w (to delete an administrator, add --transfer-tokens to take over the tokens that are in use, or --force to revoke them)", err)
	case err != nil:
		return withAppHint(c, err)
	}
	for _, t := range tokens {
		c.Notef("token %q transferred to %q as %q", t.FormerName, t.Maker, t.Name)
		if t.Narrowed {
			c.Notef(`Warning: the scope of token %q was narrowed to the permissions of %q; run "pharos token list" to check it`, t.Name, c.Args[0])
		}
	}
	if len(tokens) > 0 {
		c.Notef(`The deleted user may still know the secrets. Replace these tokens, or convert them with "pharos app create --from-token" and rotate.`)
	}
	c.Notef("user %q deleted", c.Args[0])
	return nil
}

// ReadNewPassword reads a password from standard input. On a terminal it prompts twice, without echo.
func (c *Call) ReadNewPassword(ctx context.Context) (string, error) {
	password, err := readPassword(ctx, c, "New password")
	if _, interactive := stdinTerminal(c); interactive && err == nil {
		if again, err := readPassword(ctx, c, "Repeat password"); err != nil || again != password {
			return "", cmp.Or(err, errors.New("the passwords do not match"))
		}
	}
	return password, err
}

func withNewPassword(do func(u client.Users, ctx context.Context, name, password string) error, confirmation string) func(context.Context, *Call) error {
	return func(ctx context.Context, c *Call) error {
		password, err := c.ReadNewPassword(ctx)
		if err != nil {
			return err
		}
		return c.reportSuccess(do(c.Client.Users(), ctx, c.Args[0], password), confirmation, c.Args[0])
	}
}

func listPermissions(ctx context.Context, c *Call) error {
	rows, err := c.Client.Users().Permissions(ctx, c.Arg(0))
	if err != nil {
		return err
	}
	for _, p := range rows {
		permission := auth.Permission{Resource: p.Resource, Action: p.Action}
		if id, ok := permission.LiteralNamespace(); ok && Flag[string](c, "o") == "" {
			c.listedNamespaces = append(c.listedNamespaces, id)
		}
		if w := permission.Warning(); w != "" {
			c.Notef("Warning: role %s: %s", p.Role, w)
		}
	}
	return Table(c, rows, "ROLE\tRESOURCE\tACTION", func(p client.Permission) []any { return []any{p.Role, p.Resource, p.Action} })
}

func permissionOf(c *Call) client.Permission {
	return client.Permission{Role: c.Args[0], Resource: c.Args[1], Action: c.Args[2]}
}

func grantPermission(ctx context.Context, c *Call) error {
	warnings, err := c.Client.Users().Grant(ctx, permissionOf(c))
	if err == nil {
		warnOfPermissionNames(ctx, c, auth.Permission{Resource: c.Args[1], Action: c.Args[2]})
	}
	printWarnings(c, warnings)
	return c.reportSuccess(err, "permission %q on %q granted to role %q", c.Args[2], c.Args[1], c.Args[0])
}

// warnOfPermissionNames warns of permissions that name a namespace by its display name instead of its
// ID. Other unknown IDs are left to the doctor, because permissions often precede their namespace.
func warnOfPermissionNames(ctx context.Context, c *Call, permissions ...auth.Permission) {
	var ids []string
	for _, p := range permissions {
		if id, ok := p.LiteralNamespace(); ok {
			ids = append(ids, id)
		}
	}
	_ = warnOfDisplayNames(ctx, c, ids...) // the command has already logged in
}

func printWarnings(c *Call, warnings []string) {
	for _, w := range warnings {
		c.Notef("Warning: %s", w)
	}
}

// revokePermission removes a permission from a role. It fails if the role lacks the permission, so
// that a typo does not look like success.
func revokePermission(ctx context.Context, c *Call) error {
	p := permissionOf(c)
	if has, err := c.Client.Users().Permissions(ctx, p.Role); !slices.Contains(has, p) {
		return cmp.Or(err, Exitf(ExitNotFound, "role %q does not have this permission; run \"pharos user permissions\" to list its permissions", p.Role))
	}
	warnings, err := c.Client.Users().Revoke(ctx, p)
	if err == nil {
		printWarnings(c, warnings)
	}
	return c.reportSuccess(err, "permission %q on %q revoked from role %q", p.Action, p.Resource, p.Role)
}
