package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/pharos-registry/pharos/persistence/atomicfile"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/textfile"
)

func profileCommands() []*Command {
	return []*Command{
		{Name: "login", Args: "[PROFILE]", Summary: "Log in and save the server addresses and token as the current profile", Offline: true, Run: profileUpdater(login), Flags: setupFlags},
		{Name: "logout", Args: "[PROFILE]", Summary: "Remove the saved token from a profile", Offline: true, Run: profileUpdater(logout), Flags: func(f *flag.FlagSet) {
			f.Bool("everywhere", false, "also end all of the user's logins and console sessions; named tokens stay valid, and are listed")
		}},
		{Name: "whoami", Summary: "Show the current user, roles, server and namespace", Run: whoami},
		{Name: "profile list", Summary: "List profiles", Offline: true, Run: listProfiles},
		{Name: "profile use", Args: "PROFILE", Summary: "Switch to a profile; --namespace sets its default namespace", Offline: true, Run: profileUpdater(useProfile)},
		{Name: "profile delete", Args: "PROFILE", Summary: "Delete a profile", Offline: true, Run: profileUpdater(deleteProfile)},
	}
}

// profile is a server or cluster with a login. The password is never stored.
type profile struct {
	Server    string `json:"server"` // comma-separated URLs of its nodes
	User      string `json:"user,omitempty"`
	Namespace string `json:"namespace,omitempty"`
	CA        string `json:"ca,omitempty"`
	Token     string `json:"token,omitempty"`
	Expires   string `json:"expires,omitempty"`
}

func (p *profile) nodes() []string { return strings.Split(p.Server, ",") }

// profileFile is the content of profiles.yaml.
type profileFile struct {
	Current  string              `json:"current"`
	Profiles map[string]*profile `json:"profiles"`
}

// profilesPath returns the path of the profile file, or "" if there is no home or config directory.
func profilesPath(p Process) string {
	dir := cmp.Or(p.Getenv("XDG_CONFIG_HOME"), p.Getenv("APPDATA"))
	if dir == "" && p.Getenv("HOME") == "" {
		return ""
	}
	return filepath.Join(cmp.Or(dir, filepath.Join(p.Getenv("HOME"), ".config")), "pharos", "profiles.yaml")
}

// loadProfiles reads the profile file. A missing or inaccessible file yields no profiles.
//
//nolint:contextcheck,nolintlint // the read is too short to need cancellation; contextcheck reads this line itself
func loadProfiles(p Process) (*profileFile, error) {
	const limit = 1 << 20
	ctx, file, all := context.Background(), profilesPath(p), &profileFile{}
	text, err := textfile.Read(ctx, file, limit)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, syscall.ENOTDIR) { // common for the home directories of system users
		return nil, err
	}
	top, err := textfile.Document(ctx, file, cmp.Or(strings.TrimRight(text, " \t\r\n"), "{}"))
	if err != nil {
		return nil, err
	}
	faults, _ := errors.AsType[textfile.Faults](textfile.Decode(file, top, all))
	if all.Profiles == nil {
		all.Profiles = map[string]*profile{}
	}
	for name, x := range all.Profiles {
		if x == nil || x.Server == "" {
			faults = append(faults, textfile.Fault{File: file, Line: textfile.Line(top, "profiles", name), Cause: "profile " + name + " has no server"})
		} else {
			x.Server = strings.Join(serverURLs(x.Server, nil, x.CA != ""), ",")
		}
	}
	return all, faults.Err()
}

func profileNotFound(name string) error {
	return Usagef("profile %q not found; run \"pharos profile list\" to list profiles, or \"pharos login\" to create one", name)
}

// profileUpdater returns a Run function that modifies one profile and saves the file. change
// returns the confirmation to print once the file is saved.
func profileUpdater(change func(ctx context.Context, c *Call, all *profileFile, name string) (string, error)) func(context.Context, *Call) error {
	return func(ctx context.Context, c *Call) error {
		file := profilesPath(c.Process)
		all, err := loadProfiles(c.Process)
		if err != nil || file == "" {
			return cmp.Or(err, errors.New("cannot locate the profile file; set HOME or XDG_CONFIG_HOME"))
		}
		confirmation, err := change(ctx, c, all, cmp.Or(c.Arg(0), Flag[string](c, "profile"), all.Current, "default"))
		if err != nil {
			return err
		}
		text, err := toYAML(all)
		if err = cmp.Or(err, os.MkdirAll(filepath.Dir(file), 0o700)); err != nil {
			return err
		}
		return c.reportSuccess(atomicfile.Write(file, []byte(text)), "%s", confirmation)
	}
}

func login(ctx context.Context, c *Call, all *profileFile, name string) (string, error) {
	p, err := loginTarget(c, all.Profiles[name], name)
	if err == nil {
		err = authenticate(ctx, c, &p)
	}
	if err == nil {
		noteNamespaceIDs(ctx, c, p, name)
		warnOfProfileNamespace(ctx, c, p)
	}
	// After an error, profileUpdater saves nothing and discards the confirmation.
	all.Current = name
	all.Profiles[name] = &p
	if p.Token == "" {
		return fmt.Sprintf("profile %q saved without a login", name), err
	}
	return fmt.Sprintf("logged in as %q (profile %q)", p.User, name), err
}

// loginTarget returns the profile to log in with. old is the saved profile, or nil. If the selected
// nodes overlap the saved nodes, they count as the same cluster, and the result keeps the saved
// user, namespace and CA. If they do not overlap, it fails unless the profile was named explicitly.
func loginTarget(c *Call, old *profile, name string) (profile, error) {
	named := cmp.Or(c.Arg(0), Flag[string](c, "profile")) != ""
	p := resolveProfile(c, old, named)
	if old == nil {
		return p, nil
	}
	saved := func(node string) bool { return slices.Contains(old.nodes(), node) }
	unsaved := func(node string) bool { return !saved(node) }
	sameCluster := slices.ContainsFunc(p.nodes(), saved)
	switch {
	case !sameCluster && !named:
		return p, Usagef("the current profile %q belongs to %s; to log in to another server, specify a profile name: pharos login PROFILE", name, old.Server)
	case !sameCluster:
		return p, nil
	case !named && !slices.ContainsFunc(p.nodes(), unsaved):
		p.Server = old.Server // nodes are removed only if the profile is named explicitly
		return p, nil
	}
	// resolveProfile ignores a saved profile that lacks a selected node, so repeat it with the new node list.
	extended := *old
	extended.Server = p.Server
	return resolveProfile(c, &extended, named), nil
}

// authenticate logs in, and stores the user and the token in p. The token stays empty if p has no
// user and the server requires no login.
func authenticate(ctx context.Context, c *Call, p *profile) (err error) {
	p.Token, p.Expires = "", ""
	if p.CA != "" {
		if p.CA, err = filepath.Abs(p.CA); err != nil {
			return err
		}
	}
	switch sso, err := shouldUseSSO(ctx, c, p); {
	case err != nil:
		return err
	case sso:
		return loginAtProvider(ctx, c, p)
	}
	password, err := setUpAdmin(ctx, c, p)
	if err == nil && p.User != "" && password == "" {
		password, err = readPassword(ctx, c, "Password for "+p.User+" at "+p.Server)
	}
	if err = cmp.Or(err, createClient(c, *p, password)); err != nil {
		return err
	}
	if _, err := c.Client.Namespaces(ctx); err != nil { // also detects whether the server requires a login
		return err
	}
	token, expires, err := c.Client.Token(ctx)
	if auth.IsNamed(token) {
		return Usagef("an access token cannot be saved in a profile; set PHAROS_PASSWORD to the token and run commands without logging in")
	}
	if token == auth.AnonymousToken {
		return Exitf(ExitDenied, "%s", auth.ErrPublicPassword.Msg)
	}
	if token != "" {
		p.Token, p.Expires = token, expires.Format(time.RFC3339)
	}
	return err
}

func logout(ctx context.Context, c *Call, all *profileFile, name string) (_ string, err error) {
	p := all.Profiles[name]
	if p == nil {
		return "", profileNotFound(name)
	}
	if Flag[bool](c, "everywhere") {
		if err = createClient(c, *p, ""); err == nil {
			var warnings []string
			warnings, err = c.Client.Users().Logout(ctx)
			printWarnings(c, warnings)
		}
	}
	p.Token, p.Expires = "", ""
	return fmt.Sprintf("logged out of profile %q", name), err
}

func useProfile(ctx context.Context, c *Call, all *profileFile, name string) (string, error) {
	p := all.Profiles[name]
	if p == nil {
		return "", profileNotFound(name)
	}
	all.Current = name
	p.Namespace = cmp.Or(c.Namespace, p.Namespace)
	if c.flagGiven("namespace") { // otherwise, switching profiles contacts no server
		warnOfProfileNamespace(ctx, c, *p)
	}
	return fmt.Sprintf("switched to profile %q (namespace %q)", name, cmp.Or(p.Namespace, publicNamespace)), nil
}

// warnOfProfileNamespace warns if a profile is about to be saved with a display name as its namespace.
func warnOfProfileNamespace(ctx context.Context, c *Call, p profile) {
	if createClient(c, p, "") == nil {
		_ = warnOfDisplayNames(ctx, c, p.Namespace) // without a password, there is no login to fail
	}
}

func deleteProfile(_ context.Context, _ *Call, all *profileFile, name string) (string, error) {
	if all.Profiles[name] == nil {
		return "", profileNotFound(name)
	}
	delete(all.Profiles, name)
	if all.Current == name {
		all.Current = ""
	}
	return fmt.Sprintf("profile %q deleted", name), nil
}

func listProfiles(_ context.Context, c *Call) error {
	type row struct {
		Name    string `json:"name"`
		Current bool   `json:"current"`
		profile
	}
	all, err := loadProfiles(c.Process)
	if err != nil {
		return err
	}
	rows := mapSlice(slices.Sorted(maps.Keys(all.Profiles)), func(name string) row {
		r := row{name, name == all.Current, *all.Profiles[name]}
		r.Token = ""
		return r
	})
	return Table(c, rows, "NAME\tCURRENT\tUSER\tNAMESPACE\tSERVER\tEXPIRES", func(r row) []any {
		return []any{r.Name, r.Current, cmp.Or(r.User, "-"), cmp.Or(r.Namespace, publicNamespace), r.Server, cmp.Or(r.Expires, "-")}
	})
}
