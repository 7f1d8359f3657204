package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"path/filepath"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/remote"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/link"
	"github.com/pharos-registry/pharos/service/textfile"
)

func migrationCommands() []*Command {
	shared := func(f *flag.FlagSet) {
		f.Bool("check", false, "write nothing: say what cannot be carried, and list the differences")
		f.Int("max-deletions", 0, "carry up to `N` deletions at once; by default 20, and not all that a side had")
	}
	return []*Command{
		{Name: "migrate", Summary: "with --from: move a Nacos, its database or its exports to the server", Offline: true, Run: migrate, Flags: func(f *flag.FlagSet) {
			shared(f)
			f.String("from", "", "the `source`: the address of a server, a JDBC URL, or a directory of exports")
			f.String("from-user", "nacos", "the `name` of its administrator, with the password in PHAROS_FROM_PASSWORD")
			f.String("from-ca", "", "a PEM `file` with the certificates to trust for the source")
			f.String("from-db", "", "the JDBC `URL` of that server's MySQL or PostgreSQL, to read what its API does not show")
			f.String("db-user", "nacos", "the `name` of the database user, with the password in PHAROS_DB_PASSWORD")
			f.Bool("follow", false, "keep running: follow configs and mirror instances, in both directions")
			f.Bool("records", false, "from another Pharos, also move service cards, intentions and objectives")
			f.Bool("one-way", false, "with --follow: write no configs and namespaces to the source")
			f.String("conflict", link.Manual, "the `side` that wins if both have changed: from, to or manual")
			f.String("state", "pharos-migrate.db", "the `file` that remembers what both sides had")
			f.String("listen", "", "with --follow: the `address` for /status and /metrics")
			f.Duration("interval", link.Defaults().Interval, "the pause between two comparisons")
			f.Duration("grace", link.Defaults().Grace, "how long the last mirrors of a service outlive their originals")
		}},
		{Name: "replicate", Args: "FILE", Summary: "keep chosen configs and services of two data centres equal", Offline: true, Run: replicate, Flags: shared},
	}
}

// linkSpec describes a link, as the file of pharos replicate does.
type linkSpec struct {
	link.Rules `yaml:",inline"`

	From    remote.Endpoint `yaml:"from"`
	To      remote.Endpoint `yaml:"to"`
	State   string          `yaml:"state"`
	Listen  string          `yaml:"listen"`
	Timeout time.Duration   `yaml:"timeout"`

	patient bool // waits for a side that is down at the start
}

func migrate(ctx context.Context, c *Call) error {
	p, err := c.target()
	if err != nil {
		return err
	}
	text := func(name string) string { return Flag[string](c, name) }
	s := linkSpec{
		Rules: link.Defaults(), State: text("state"), Listen: text("listen"), Timeout: Flag[time.Duration](c, "timeout"),
		To: remote.Endpoint{Address: p.Server, User: cmp.Or(p.User, "nacos"), Password: c.Getenv("PHAROS_PASSWORD"), Token: p.Token, CA: p.CA},
		From: remote.Endpoint{
			Address: text("from"), User: text("from-user"), Password: c.Getenv("PHAROS_FROM_PASSWORD"), CA: text("from-ca"),
			Database: jdbc.Source{URL: text("from-db"), User: text("db-user"), Password: c.Getenv("PHAROS_DB_PASSWORD")},
		},
	}
	s.Namespaces, s.Conflict, s.Accounts, s.History = service.Items(c.Namespace), text("conflict"), true, true
	s.Mirror, s.Interval, s.Grace = Flag[bool](c, "follow"), Flag[time.Duration](c, "interval"), Flag[time.Duration](c, "grace")
	chosen := link.Selection{Direction: link.Forward, Match: []string{cmp.Or(c.Group, "*") + "/*"}}
	if s.Mirror {
		chosen.Direction = link.Both
	}
	if s.Configs, s.Services = new(chosen), new(chosen); Flag[bool](c, "one-way") {
		s.Configs.Direction = link.Forward
	}
	if Flag[bool](c, "records") {
		s.Records = new(*s.Configs)
	}
	switch {
	case s.From.Address == "" || !s.To.IsServer():
		return Usagef("give a source with --from, and a --server such as %s", defaultServer)
	case !s.From.IsServer() && s.From.Database.URL != "":
		return Usagef("--from-db needs the address of its server in --from")
	case s.Mirror && !Flag[bool](c, "check") && s.To.Token != "" && s.To.Password == "":
		return Usagef("--follow outlives the token of a profile: set PHAROS_PASSWORD")
	}
	return s.run(ctx, c)
}

func replicate(ctx context.Context, c *Call) error {
	name := c.Arg(0)
	for _, ignored := range []string{"server", "user", "ca", "timeout", "namespace", "n", "group", "g"} {
		if c.given(ignored) {
			return Usagef("the flag %s does not apply: %s says what is replicated", ignored, name)
		}
	}
	text, err := readFile(ctx, c, name)
	if err != nil {
		return err
	}
	s := linkSpec{Rules: link.Defaults(), Timeout: 5 * time.Second, State: strings.TrimSuffix(filepath.Base(name), ".yaml") + ".db", patient: !Flag[bool](c, "check")}
	if err := s.decode(ctx, fileName(name), text); err != nil {
		return cmp.Or(context.Cause(ctx), Usagef("%w\ndocs/migration.md describes the file", err))
	}
	s.Mirror, s.From.Password, s.To.Password = true, c.Getenv("PHAROS_FROM_PASSWORD"), c.Getenv("PHAROS_TO_PASSWORD")
	for _, e := range []remote.Endpoint{s.From, s.To} {
		if e.User != "" && e.Password == "" {
			return Usagef("%s has a user: give the passwords in PHAROS_FROM_PASSWORD and PHAROS_TO_PASSWORD", e.Name)
		}
	}
	s.From.User, s.To.User = cmp.Or(s.From.User, "nacos"), cmp.Or(s.To.User, "nacos")
	for _, path := range []*string{&s.State, &s.From.CA, &s.To.CA} {
		if *path != "" && !filepath.IsAbs(*path) {
			*path = filepath.Join(filepath.Dir(name), *path)
		}
	}
	return s.run(ctx, c)
}

// decode reads the file of pharos replicate, and returns all its faults.
func (s *linkSpec) decode(ctx context.Context, name, file string) error {
	text, err := textfile.Text(name, []byte(file))
	if err != nil {
		return err
	}
	top, err := textfile.Document(ctx, name, text)
	if err != nil {
		return err
	}
	faults, _ := errors.AsType[textfile.Faults](textfile.Decode(name, top, s))
	fail := func(cause string, path ...string) {
		faults = append(faults, textfile.Fault{File: name, Line: textfile.Line(top, path...), Cause: cause})
	}
	s.Check(fail)
	for key, e := range map[string]remote.Endpoint{"from": s.From, "to": s.To} {
		if e.Name == "" || !e.IsServer() {
			fail(key+" needs a name, and a server such as "+defaultServer, key)
		}
	}
	if s.badTimeout() {
		fail(timeoutRange, "timeout")
	}
	return faults.Err()
}

const timeoutRange = "timeout must be from 1s to 1h"

func (s *linkSpec) badTimeout() bool { return s.Timeout < time.Second || s.Timeout > time.Hour }
