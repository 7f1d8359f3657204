package cli

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/auth"
)

const appPath = "/v3/console/ext/application"

func appCommands() []*Command {
	n := resourceKind{name: "app", label: "application", args: "NAME", description: "an application's permissions and roles", open: loadAppDocument, writeFlags: forceAccessFlag}
	return []*Command{
		{Name: "app list", Summary: "List applications", Run: listApps},
		{Name: "app get", Args: "NAME", Summary: "Print an application's permissions, and the clients that use each password", Run: getApp},
		{Name: "app create", Args: "NAME [RESOURCE=r|w|rw...]", Summary: "Create an application; its password is shown only once", Run: createApp, Flags: func(f *flag.FlagSet) {
			f.Bool("from-user", false, "make the existing user NAME an application; it keeps its password and roles")
			f.String("from-token", "", "make this `token` the application; it keeps its secret and permissions")
			f.String("of", "", "`user` who created the token (default: you)")
		}},
		n.setCommand(), n.editCommand(), n.diffCommand(), exportAppsCommand(), applyAppsCommand(),
		{Name: "app rotate", Args: "NAME", Summary: "Give an application a new password, while the previous one keeps working", Run: rotateApp, Flags: func(f *flag.FlagSet) {
			f.Bool("finish", false, "end the previous password, unless running clients use it")
			f.Bool("cancel", false, "end the new password instead, for example because it was lost")
			f.Bool("force", false, "with --finish or --cancel, cut off the clients that still use the password")
		}},
		{Name: "app delete", Args: "NAME", Summary: "Delete an application, unless it is in use", Run: deleteApp, Flags: forceAccessFlag},
	}
}

// parsePermissions parses arguments of the form RESOURCE=ACTION.
func parsePermissions(args []string) ([]auth.Permission, error) {
	permissions := []auth.Permission{}
	for _, arg := range args {
		resource, action, ok := strings.CutLast(arg, "=")
		if !ok || !slices.Contains([]string{"r", "w", "rw"}, action) {
			return nil, Usagef("invalid permission %q; use RESOURCE=r, RESOURCE=w or RESOURCE=rw, such as 'shop:*:config/*=r'", arg)
		}
		permissions = append(permissions, auth.Permission{Resource: resource, Action: action})
	}
	return permissions, nil
}

func formatPermissions(permissions []auth.Permission) []string {
	return mapSlice(permissions, auth.Permission.String)
}

// formatLastUse formats a time in Unix milliseconds, which is 0 if no use is known.
func formatLastUse(at int64) string {
	if at == 0 {
		return "never"
	}
	return time.UnixMilli(at).Format(time.RFC3339)
}

func warnOfUnreachableNodes(c *Call, nodes []string) {
	if len(nodes) > 0 {
		c.Notef("Warning: these nodes did not respond, so their clients may be missing: %s", strings.Join(nodes, ", "))
	}
}

func findApps(ctx context.Context, c *Call) ([]auth.Application, []string, error) {
	list, err := client.Do[struct {
		Items       []auth.Application `json:"items"`
		Unreachable []string           `json:"unreachable"`
	}](ctx, c.Client, http.MethodGet, appPath+"s", nil)
	return list.Items, list.Unreachable, err
}

func listApps(ctx context.Context, c *Call) error {
	rows, unreachable, err := findApps(ctx, c)
	if err != nil {
		return err
	}
	warnOfUnreachableNodes(c, unreachable)
	return Table(c, rows, "NAME\tPERMISSIONS\tROLES\tLAST USED\tSTATE", func(a auth.Application) []any {
		var used int64
		for _, p := range []*auth.PasswordState{a.Current, a.Previous} {
			if p != nil {
				used = max(used, p.LastUsed)
			}
		}
		state := "active"
		switch {
		case a.Disabled:
			state = "disabled"
		case a.Previous != nil:
			state = "rotating"
		}
		return []any{a.Name, len(a.Permissions), strings.Join(a.Roles, ","), formatLastUse(used), state}
	})
}

// appSpec is the part of an application that set changes.
type appSpec struct {
	Permissions []string `json:"permissions" yaml:"permissions"`
	Roles       []string `json:"roles"       yaml:"roles"`

	Passwords any `json:"-" yaml:"passwords"` // ignored, so that set accepts the output of get
}

// passwordView is a password in the output of get.
type passwordView struct {
	Password string       `json:"password"` // "current" or "previous"
	Token    bool         `json:"token,omitempty"`
	Replaced string       `json:"replaced,omitempty"`
	LastUsed string       `json:"lastUsed"`
	Clients  []clientView `json:"clients"`
}

type clientView struct {
	Address  string `json:"address"`
	Client   string `json:"client"`
	LastUsed string `json:"lastUsed"`
	Running  bool   `json:"running"`
}

func newPasswordView(name string, p *auth.PasswordState) passwordView {
	clients := mapSlice(p.Clients, func(x auth.PasswordClient) clientView {
		return clientView{x.Address, x.Client, formatLastUse(x.LastUsed), x.Running}
	})
	return passwordView{Password: name, Token: p.Token, LastUsed: formatLastUse(p.LastUsed), Clients: clients}
}

type foundApp struct {
	auth.Application

	Unreachable []string `json:"unreachable"`
}

func (a *foundApp) spec() appSpec {
	return appSpec{Permissions: formatPermissions(a.Permissions), Roles: a.Roles}.normalized()
}

// normalized sorts the lists, so that a file with another order is no change.
func (s appSpec) normalized() appSpec {
	sorted := func(all []string) []string {
		return append([]string{}, slices.Compact(slices.Sorted(slices.Values(all)))...)
	}
	return appSpec{Permissions: sorted(s.Permissions), Roles: sorted(s.Roles)}
}

func findApp(ctx context.Context, c *Call) (foundApp, error) {
	a, err := client.Do[foundApp](ctx, c.Client, http.MethodGet, appPath, url.Values{"name": {c.Args[0]}})
	return a, withAppHint(c, err)
}

// withAppHint adds the command that resolves an error of the application endpoints.
func withAppHint(c *Call, err error) error {
	e, ok := errors.AsType[*client.Error](err)
	switch {
	case !ok:
		return err
	case e.Key == "not_application":
		return Exitf(ExitNotFound, `%s (run "pharos app create %s --from-user")`, e.Msg, c.Args[0])
	case e.Key == "user_exists":
		return Exitf(ExitConflict, "%s (add --from-user)", e.Msg)
	case e.Key == "rotation_open" && c.command.Name == "user password":
		return Exitf(ExitConflict, `%s (run "pharos app rotate %s --cancel")`, e.Msg, c.Args[0])
	case e.Key == "rotation_open":
		return Exitf(ExitConflict, `%s (run "pharos app rotate %s" with --finish or --cancel)`, e.Msg, c.Args[0])
	case e.Key == auth.KeyAccessInUse && c.command.Name == "user password":
		return withRotationHint(c.Args[0], e)
	case e.Key == "password_in_use":
		return Exitf(ExitConflict, "%s, or add --force to cut the clients off", e.Msg)
	case e.Param("reason") == "missing" && c.command.Name != "app create": // not ErrNotFound, which would make set create the application
		return Exitf(ExitNotFound, `%s; run "pharos app list" to list applications, or "pharos app create" to create one`, e.Msg)
	}
	return err
}

// withRotationHint says how to change the password of a user whose clients a new one would cut off.
func withRotationHint(name string, refusal *client.Error) error {
	var accounts []struct{ Kind string }
	if json.Unmarshal([]byte(refusal.Param("clients")), &accounts) != nil || len(accounts) == 0 {
		return refusal
	}
	convert := fmt.Sprintf(`"pharos app create %s --from-user", and then `, name)
	if accounts[0].Kind == "application" {
		convert = ""
	}
	return Exitf(ExitConflict, `%s (add --force; or, to avoid an outage, run %s"pharos app rotate %s")`, refusal.Msg, convert, name)
}

func getApp(ctx context.Context, c *Call) error {
	a, err := findApp(ctx, c)
	if err != nil {
		return err
	}
	warnOfUnreachableNodes(c, a.Unreachable)
	passwords := []passwordView{}
	if a.Current != nil {
		passwords = append(passwords, newPasswordView("current", a.Current))
	}
	if a.Previous != nil {
		previous := newPasswordView("previous", a.Previous)
		previous.Replaced = formatLastUse(a.RotationStarted)
		passwords = append(passwords, previous)
	}
	spec := a.spec()
	return c.Print(struct {
		Permissions []string       `json:"permissions"`
		Roles       []string       `json:"roles"`
		Passwords   []passwordView `json:"passwords"`
	}{spec.Permissions, spec.Roles, passwords}, nil)
}

func loadAppDocument(ctx context.Context, c *Call) (*document, error) {
	return structResource[appSpec]{
		read: func(ctx context.Context) (appSpec, error) {
			a, err := findApp(ctx, c)
			return a.spec(), err
		},
		check: func(next appSpec) (key, cause string) {
			if _, err := parsePermissions(next.Permissions); err != nil {
				return "permissions", err.Error()
			}
			return "", ""
		},
		normalize: appSpec.normalized,
		write:     func(ctx context.Context, old *appSpec, next appSpec) error { return writeApp(ctx, c, *old, next) },
	}.open(ctx)
}

// writeApp adds roles first and removes roles last, so that a permission can move between a role and
// the application without a denial.
func writeApp(ctx context.Context, c *Call, old, next appSpec) error {
	bothRoles := slices.Concat(old.Roles, next.Roles)
	if err := replaceRoles(ctx, c, old.Roles, bothRoles); err != nil {
		return err
	}
	if !slices.Equal(old.Permissions, next.Permissions) {
		if _, err := sendPermissions(ctx, c, http.MethodPut, next.Permissions, url.Values{}); err != nil {
			return err
		}
	}
	return replaceRoles(ctx, c, bothRoles, next.Roles)
}

// appChange is the server's response to a change of an application.
type appChange struct {
	Name     string   `json:"name"`
	Password string   `json:"password,omitempty"`
	Narrowed bool     `json:"narrowed,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
}

// sendPermissions creates or updates an application, and prints the warnings about its permissions.
func sendPermissions(ctx context.Context, c *Call, method string, args []string, params url.Values) (appChange, error) {
	permissions, err := parsePermissions(args)
	if err != nil {
		return appChange{}, err
	}
	text, err := json.Marshal(permissions)
	if err != nil {
		return appChange{}, err
	}
	params.Set("name", c.Args[0])
	params.Set("permissions", string(text))
	var result appChange
	err = changeAccess(c, func(o ...client.Option) (err error) {
		result, err = client.Do[appChange](ctx, c.Client, method, appPath, params, o...)
		return err
	})
	if err != nil {
		return result, withAppHint(c, err)
	}
	printWarnings(c, result.Warnings)
	warnOfPermissionNames(ctx, c, permissions...)
	return result, nil
}

func createApp(ctx context.Context, c *Call) error {
	name, fromUser, token := c.Args[0], c.isOn("from-user"), Flag[string](c, "from-token")
	switch {
	case fromUser && token != "":
		return Usagef("use only one of --from-user and --from-token")
	case c.flagGiven("of") && token == "":
		return Usagef("--of requires --from-token")
	case auth.IsNamed(token):
		return Usagef(`--from-token takes the token's name, not its secret; run "pharos token list" to list the names`)
	}
	params := url.Values{"fromUser": {strconv.FormatBool(fromUser)}, "fromToken": {token}, "username": {Flag[string](c, "of")}}
	result, err := sendPermissions(ctx, c, http.MethodPost, c.Args[1:], params)
	switch {
	case err != nil:
		return err
	case fromUser:
		c.Notef("user %q is now an application, and keeps its password and roles", name)
	case token != "":
		if result.Narrowed {
			c.Notef(`Warning: the token's scope was narrowed to the permissions of its creator; run "pharos app get %s" to check it`, name)
		}
		c.Notef("token %q is now the application %q, and keeps its secret", token, name)
		c.Notef(`Nacos does not accept this secret. For a password that it accepts, run "pharos app rotate %s".`, name)
	default:
		c.Notef("application %q created", name)
	}
	return printPassword(c, result)
}

func printPassword(c *Call, result appChange) error {
	result.Name = c.Args[0]
	return c.Print(result, func() error {
		if result.Password == "" {
			return nil
		}
		return c.Printf("%s\n", Printable(result.Password))
	})
}

func rotateApp(ctx context.Context, c *Call) error {
	switch finish, cancel := c.isOn("finish"), c.isOn("cancel"); {
	case finish && cancel:
		return Usagef("use only one of --finish and --cancel")
	case finish:
		return endRotation(ctx, c, "finish", "previous")
	case cancel:
		return endRotation(ctx, c, "cancel", "new")
	case c.isOn("force"):
		return Usagef("--force requires --finish or --cancel")
	}
	result, err := client.Do[appChange](ctx, c.Client, http.MethodPost, appPath+"/rotation", url.Values{"name": {c.Args[0]}})
	if err != nil {
		return withAppHint(c, err)
	}
	c.Notef(`application %q has a new password; deploy it, then run "pharos app rotate %[1]s --finish"`, c.Args[0])
	c.Notef("Until then, Pharos also accepts the previous password. Nacos accepts only the new one.")
	return printPassword(c, result)
}

// endRotation finishes or cancels a rotation. password names the password that this ends.
func endRotation(ctx context.Context, c *Call, verb, password string) error {
	result, err := client.Do[struct {
		Ended  bool                  `json:"ended"`
		CutOff []auth.PasswordClient `json:"cutOff"`
	}](ctx, c.Client, http.MethodPost, appPath+"/rotation/"+verb, url.Values{"name": {c.Args[0]}, "force": {strconv.FormatBool(c.isOn("force"))}})
	switch {
	case err != nil:
		return withAppHint(c, err)
	case !result.Ended:
		c.Notef("application %q has only one password, so there is no rotation to %s", c.Args[0], verb)
	default:
		printClients(c, "Warning: these running clients were cut off:", result.CutOff)
		c.Notef("the %s password of application %q has ended", password, c.Args[0])
	}
	return c.Print(result, func() error { return nil })
}

// printClients prints a heading and the first clients, if there are any.
func printClients(c *Call, heading string, clients []auth.PasswordClient) {
	const maxLines = 20
	if len(clients) == 0 {
		return
	}
	c.Notef("%s", heading)
	for _, x := range clients[:min(len(clients), maxLines)] {
		c.Notef("  %s", Printable(x.String()))
	}
	if more := len(clients) - maxLines; more > 0 {
		c.Notef("  and %d more", more)
	}
}

func deleteApp(ctx context.Context, c *Call) error {
	err := changeAccess(c, func(o ...client.Option) error {
		_, err := client.Do[bool](ctx, c.Client, http.MethodDelete, appPath, url.Values{"name": {c.Args[0]}}, o...)
		return err
	})
	return c.reportSuccess(withAppHint(c, err), "application %q deleted", c.Args[0])
}

// warnOfOwnClients names the running clients of the caller's account before the caller changes its password.
// The server refuses such a change only for other users.
func warnOfOwnClients(ctx context.Context, c *Call) error {
	me, err := client.Do[identity](ctx, c.Client, http.MethodGet, "/v3/console/ext/me", nil)
	if err != nil || auth.Person(me.User) != c.Args[0] {
		return nil //nolint:nilerr // the change itself reports the failure
	}
	found, err := client.Do[struct {
		Items       []auth.PasswordClient `json:"items"`
		Unreachable []string              `json:"unreachable"`
	}](ctx, c.Client, http.MethodGet, "/v3/console/ext/user/clients", url.Values{"username": {c.Args[0]}})
	if errors.Is(err, client.ErrDenied) { // the change itself is denied too
		return nil
	}
	warnOfUnreachableNodes(c, found.Unreachable)
	printClients(c, "Warning: a different password cuts off these running clients of your account:", found.Items)
	if len(found.Items) > 0 {
		c.Notef(`To avoid an outage, first give them accounts of their own with "pharos app create".`)
	}
	return err
}
