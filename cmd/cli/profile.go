package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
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
	"github.com/pharos-registry/pharos/service/textfile"
)

func profileCommands() []*Command {
	return []*Command{
		{Name: "login", Args: "[PROFILE]", Summary: "log in, and keep the server and the token as the current profile", Offline: true, Run: changing(login), Flags: setupFlags},
		{Name: "logout", Args: "[PROFILE]", Summary: "forget the token of a profile", Offline: true, Run: changing(logout), Flags: func(f *flag.FlagSet) {
			f.Bool("everywhere", false, "also end all tokens and sessions of the user")
		}},
		{Name: "profile list", Summary: "list profiles", Offline: true, Run: listProfiles},
		{Name: "profile use", Args: "PROFILE", Summary: "make a profile the current one; --namespace changes its namespace", Offline: true, Run: changing(useProfile)},
		{Name: "profile delete", Args: "PROFILE", Summary: "remove a profile", Offline: true, Run: changing(deleteProfile)},
	}
}

// profile is a server with a login. The password is never kept.
type profile struct {
	Server    string `json:"server"`
	User      string `json:"user,omitempty"`
	Namespace string `json:"namespace,omitempty"`
	CA        string `json:"ca,omitempty"`
	Token     string `json:"token,omitempty"`
	Expires   string `json:"expires,omitempty"`
}

// profiles is the file of profiles.
type profiles struct {
	Current  string              `json:"current"`
	Profiles map[string]*profile `json:"profiles"`
}

// profilesPath returns "" for a process without a home.
func profilesPath(p Process) string {
	dir := cmp.Or(p.Getenv("XDG_CONFIG_HOME"), p.Getenv("APPDATA"))
	if dir == "" && p.Getenv("HOME") == "" {
		return ""
	}
	return filepath.Join(cmp.Or(dir, filepath.Join(p.Getenv("HOME"), ".config")), "pharos", "profiles.yaml")
}

// loadProfiles reads a small file of our own.
//
//nolint:contextcheck,nolintlint // the read is over before anybody could interrupt it; contextcheck reads this line itself
func loadProfiles(p Process) (*profiles, error) {
	const limit = 1 << 20
	ctx, file, all := context.Background(), profilesPath(p), &profiles{}
	text, err := textfile.Read(ctx, file, limit)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, syscall.ENOTDIR) { // as with the homes of system users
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
			faults = append(faults, textfile.Fault{File: file, Line: textfile.Line(top, "profiles", name), Cause: "the profile " + name + " has no server"})
		} else {
			x.Server = strings.TrimRight(x.Server, "/")
		}
	}
	return all, faults.Err()
}

func noProfile(name string) error {
	return Usagef("there is no profile %q; see pharos profile list, or pharos login", name)
}

// changing returns a command that changes one profile and saves the file.
func changing(change func(ctx context.Context, c *Call, all *profiles, name string) error) func(context.Context, *Call) error {
	return func(ctx context.Context, c *Call) error {
		file := profilesPath(c.Process)
		all, err := loadProfiles(c.Process)
		if err != nil || file == "" {
			return cmp.Or(err, errors.New("there is no place for profiles: set HOME or XDG_CONFIG_HOME"))
		}
		if err := change(ctx, c, all, cmp.Or(c.Arg(0), Flag[string](c, "profile"), all.Current, "default")); err != nil {
			return err
		}
		text, err := toYAML(all)
		if err = cmp.Or(err, os.MkdirAll(filepath.Dir(file), 0o700)); err != nil {
			return err
		}
		return atomicfile.Write(file, []byte(text))
	}
}

func login(ctx context.Context, c *Call, all *profiles, name string) (err error) {
	named := cmp.Or(c.Arg(0), Flag[string](c, "profile")) != ""
	p := resolve(c, all.Profiles[name], named)
	if old := all.Profiles[name]; old != nil && old.Server != p.Server && !named {
		return Usagef("the profile %s is for %s: name the profile for this server, as in pharos login PROFILE", name, old.Server)
	}
	p.Token, p.Expires = "", ""
	if p.CA != "" {
		if p.CA, err = filepath.Abs(p.CA); err != nil {
			return err
		}
	}
	switch sso, err := wantsProvider(ctx, c, &p); {
	case err != nil:
		return err
	case sso:
		all.Current, all.Profiles[name] = name, &p
		return loginAtProvider(ctx, c, &p)
	}
	password, err := setUp(ctx, c, &p)
	if err == nil && p.User != "" && password == "" {
		password, err = readPassword(ctx, c, "Password of "+p.User+" at "+p.Server)
	}
	if err = cmp.Or(err, dial(c, p, password)); err != nil {
		return err
	}
	if _, err := c.Client.Namespaces(ctx); err != nil { // also tells whether a server needs a user
		return err
	}
	token, expires, err := c.Client.Token(ctx)
	if auth.IsNamed(token) {
		return Usagef("a token needs no login, and is not saved: keep it in PHAROS_PASSWORD")
	}
	if token != "" {
		p.Token, p.Expires = token, expires.Format(time.RFC3339)
	}
	all.Current, all.Profiles[name] = name, &p
	return err
}

func logout(ctx context.Context, c *Call, all *profiles, name string) (err error) {
	p := all.Profiles[name]
	if p == nil {
		return noProfile(name)
	}
	if Flag[bool](c, "everywhere") {
		if err = dial(c, *p, ""); err == nil {
			err = c.Client.Users().Logout(ctx)
		}
	}
	p.Token, p.Expires = "", ""
	return err
}

func useProfile(_ context.Context, c *Call, all *profiles, name string) error {
	p := all.Profiles[name]
	if p == nil {
		return noProfile(name)
	}
	all.Current, p.Namespace = name, cmp.Or(c.Namespace, p.Namespace)
	return nil
}

func deleteProfile(_ context.Context, _ *Call, all *profiles, name string) error {
	if all.Profiles[name] == nil {
		return noProfile(name)
	}
	if delete(all.Profiles, name); all.Current == name {
		all.Current = ""
	}
	return nil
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
	rows := mapped(slices.Sorted(maps.Keys(all.Profiles)), func(name string) row {
		r := row{name, name == all.Current, *all.Profiles[name]}
		r.Token = ""
		return r
	})
	return Table(c, rows, "NAME\tCURRENT\tUSER\tNAMESPACE\tSERVER\tEXPIRES", func(r row) []any {
		return []any{r.Name, r.Current, cmp.Or(r.User, "-"), cmp.Or(r.Namespace, publicNamespace), r.Server, cmp.Or(r.Expires, "-")}
	})
}
