package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"path/filepath"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/remote"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/textfile"
	"github.com/pharos-registry/pharos/service/operations/replication"
)

func migrationCommands() []*Command {
	shared := func(f *flag.FlagSet) {
		f.Bool("check", false, "list differences and data that cannot be transferred, without writing anything")
		f.Int("max-deletions", 0, "propagate up to `N` deletions at a time (default: 20, and never the deletion of everything)")
	}
	return []*Command{
		{Name: "migrate", Summary: "Migrate data from a Nacos server, its database or its export files", Offline: true, Run: migrate, Flags: func(f *flag.FlagSet) {
			shared(f)
			f.String("from", "", "migration `source`: a server URL, a JDBC URL, or a directory of export files")
			f.String("from-user", "nacos", "administrator `name` on the source; the password is read from PHAROS_FROM_PASSWORD")
			f.String("from-ca", "", "PEM `file` with trusted CA certificates for the source")
			f.String("from-db", "", "JDBC `URL` of the source's MySQL or PostgreSQL database, for data that its API does not expose")
			f.String("db-user", "nacos", "database user `name`; the password is read from PHAROS_DB_PASSWORD")
			f.Bool("follow", false, "keep running, and sync configs and instances in both directions")
			f.Bool("records", false, "if the source is Pharos, also migrate catalog entries, intentions and availability objectives")
			f.Bool("one-way", false, "with --follow, do not write configs or namespaces to the source")
			f.String("conflict", replication.Manual, "`side` that wins if an item changed on both servers: from, to or manual")
			f.String("state", "pharos-migrate.db", "`file` that stores the sync state")
			f.String("listen", "", "with --follow, serve /status and /metrics on this `address`")
			f.Duration("interval", replication.Defaults().Interval, "time between comparisons")
			f.Duration("grace", replication.Defaults().Grace, "how long to keep the last mirrored instances of a service after the originals disappear")
		}},
		{Name: "replicate", Args: "FILE", Summary: "Replicate selected configs and services between two data centers", Offline: true, Run: replicate, Flags: shared},
	}
}

// linkSpec describes a migration or replication link. It is also the file format of pharos
// replicate.
type linkSpec struct {
	replication.Rules `yaml:",inline"`

	From    remote.Endpoint `yaml:"from"`
	To      remote.Endpoint `yaml:"to"`
	State   string          `yaml:"state"`
	Listen  string          `yaml:"listen"`
	Timeout time.Duration   `yaml:"timeout"`

	waitForEndpoints bool // wait for a side that is down at startup
}

func migrate(ctx context.Context, c *Call) error {
	p, err := c.selectedProfile()
	if err != nil {
		return err
	}
	if len(p.nodes()) > 1 { // a migration uses one node throughout, because its state file names the target
		if err := createClient(c, p, ""); err != nil {
			return err
		}
		p.Server = c.Client.Server(ctx)
	}
	text := func(name string) string { return Flag[string](c, name) }
	s := linkSpec{
		Rules: replication.Defaults(), State: text("state"), Listen: text("listen"), Timeout: Flag[time.Duration](c, "timeout"),
		To: remote.Endpoint{Address: p.Server, User: cmp.Or(p.User, "nacos"), Password: c.Getenv("PHAROS_PASSWORD"), Token: p.Token, CA: p.CA},
		From: remote.Endpoint{
			Address: text("from"), User: text("from-user"), Password: c.Getenv("PHAROS_FROM_PASSWORD"), CA: text("from-ca"),
			Database: jdbc.Source{URL: text("from-db"), User: text("db-user"), Password: c.Getenv("PHAROS_DB_PASSWORD")},
		},
	}
	s.Namespaces = service.Items(c.Namespace)
	s.Conflict = text("conflict")
	s.Accounts, s.History = true, true
	s.Mirror = Flag[bool](c, "follow")
	s.Interval = Flag[time.Duration](c, "interval")
	s.Grace = Flag[time.Duration](c, "grace")
	chosen := replication.Selection{Direction: replication.Forward, Match: []string{cmp.Or(c.Group, "*") + "/*"}}
	if s.Mirror {
		chosen.Direction = replication.Both
	}
	s.Configs, s.Services = new(chosen), new(chosen)
	if Flag[bool](c, "one-way") {
		s.Configs.Direction = replication.Forward
	}
	if Flag[bool](c, "records") {
		s.Records = new(*s.Configs)
	}
	switch {
	case s.From.Address == "" || !s.To.IsServer():
		return Usagef("specify the source with --from and the target with --server, such as %s", defaultServer)
	case !s.From.IsServer() && s.From.Database.URL != "":
		return Usagef("--from-db requires --from to be the URL of the server that uses this database")
	case s.Mirror && !Flag[bool](c, "check") && s.To.Token != "" && s.To.Password == "":
		return Usagef("--follow requires PHAROS_PASSWORD, because the token saved in the profile will expire")
	}
	return s.run(ctx, c)
}

func replicate(ctx context.Context, c *Call) error {
	name := c.Arg(0)
	for _, ignored := range []string{"server", "user", "ca", "timeout", "namespace", "group"} {
		if c.flagGiven(ignored) {
			return Usagef("--%s is not supported by this command; set it in %s instead", ignored, name)
		}
	}
	text, err := readFile(ctx, c, name)
	if err != nil {
		return err
	}
	s := linkSpec{Rules: replication.Defaults(), Timeout: 5 * time.Second, State: strings.TrimSuffix(filepath.Base(name), ".yaml") + ".db", waitForEndpoints: !Flag[bool](c, "check")}
	if err := s.decode(ctx, fileName(name), text); err != nil {
		return cmp.Or(context.Cause(ctx), Usagef("%w\nsee docs/reference/migration-file.md for the file format", err))
	}
	s.Mirror = true
	s.From.Password = c.Getenv("PHAROS_FROM_PASSWORD")
	s.To.Password = c.Getenv("PHAROS_TO_PASSWORD")
	for _, e := range []remote.Endpoint{s.From, s.To} {
		if e.User != "" && e.Password == "" {
			return Usagef("%s has a user but no password; set PHAROS_FROM_PASSWORD and PHAROS_TO_PASSWORD", e.Name)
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

// decode parses a pharos replicate file and returns all of its errors.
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
			fail(key+" requires a name and a server URL, such as "+defaultServer, key)
		}
	}
	if s.hasInvalidTimeout() {
		fail(msgTimeoutRange, "timeout")
	}
	return faults.Err()
}

const msgTimeoutRange = "timeout must be between 1s and 1h"

func (s *linkSpec) hasInvalidTimeout() bool { return s.Timeout < time.Second || s.Timeout > time.Hour }
