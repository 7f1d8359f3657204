package cli

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/config/mask"
)

const (
	defaultServer = "http://127.0.0.1:8848/nacos"
	defaultGroup  = "DEFAULT_GROUP"
)

// Call is one invocation of a command.
type Call struct {
	Process

	Client    *client.Client // nil for an Offline command until Connect is called
	Server    string         // server address, or comma-separated node addresses
	Namespace string         // empty means the public namespace
	Group     string         // empty if not specified
	Args      []string       // positional arguments

	command *Command
	flags   *flag.FlagSet
	warned  map[string]bool // warnings already shown
	masker  *mask.Masker    // caches serverMasker
	lines   *bufio.Scanner  // buffers Stdin between calls to readLine

	displayNames     []string // inputs that were reported as display names of namespaces
	listedNamespaces []string // IDs in the namespace columns of the printed tables
}

// Flag returns the value of a flag that the command has declared with the type T.
func Flag[T any](c *Call, name string) T {
	return c.flags.Lookup(name).Value.(flag.Getter).Get().(T)
}

// Arg returns the positional argument at index i, or "" if it was omitted.
func (c *Call) Arg(i int) string {
	if i < len(c.Args) {
		return c.Args[i]
	}
	return ""
}

// globalFlags are the flags of every command that contacts a server.
//
//nolint:gochecknoglobals // read-only table
var globalFlags = []string{"server", "user", "profile", "ca", "timeout", "namespace", "group", "o"}

func (cmd *Command) newCall(p Process) *Call {
	f := flag.NewFlagSet(strings.TrimSpace("pharos "+cmd.Name), flag.ContinueOnError)
	c := &Call{Process: p, command: cmd, flags: f}
	f.StringVar(&c.Server, "server", "", "server `address` as a URL or HOST:PORT; separate the nodes of a cluster with commas (env PHAROS_SERVER)")
	f.String("user", "", "user `name` (env PHAROS_USER); the password is read from PHAROS_PASSWORD")
	f.String("profile", p.Getenv("PHAROS_PROFILE"), "`name` of a profile saved by \"pharos login\" (env PHAROS_PROFILE)")
	f.String("ca", "", "PEM `file` with trusted CA certificates (env PHAROS_CA)")
	f.Duration("timeout", client.Timeout, "timeout for each request")
	f.StringVar(&c.Namespace, "namespace", "", "namespace `id`, not its name; see \"pharos namespace list\" (env PHAROS_NAMESPACE)")
	f.StringVar(&c.Group, "group", "", "group `name`")
	f.String("o", "", "output `format`: json, yaml, or name (lists only)")
	if cmd.Flags != nil {
		cmd.Flags(f)
	}
	if file := cmd.fileArg(); file != "" {
		f.String(fileFlag, "", "`path` to use as the "+file+" argument")
	}
	return c
}

const fileFlag = "file"

// fileArg returns the name of the last argument if it is a file or directory, and "" otherwise.
func (cmd *Command) fileArg() string {
	last := strings.Trim(cmd.Args[strings.LastIndexByte(cmd.Args, ' ')+1:], "[]")
	if strings.HasPrefix(last, "FILE") || strings.HasPrefix(last, "DIR") {
		return last
	}
	return ""
}

// setArgs stores the positional arguments in c, and validates them and the output format.
func (cmd *Command) setArgs(c *Call, args []string) error {
	misplaced := false
	c.Args = args
	if c.flagGiven(fileFlag) {
		c.Args = append(c.Args, Flag[string](c, fileFlag))
		misplaced = len(c.Args) != len(strings.Fields(cmd.Args))
	}
	names, format := strings.Fields(cmd.Args), Flag[string](c, "o")
	switch fits := cmd.accepts(len(c.Args)); {
	case !fits && len(c.Args) > len(names):
		return Usagef("unexpected argument %q (usage: %s)", c.Args[len(names)], cmd.usage())
	case misplaced || !fits:
		missing := names[len(args)]
		return Usagef("missing argument %s (usage: %s)", strings.Trim(missing, "[]."), cmd.usage())
	case format == "name" && !cmd.isList():
		return Usagef("-o name is supported only by list commands; use json or yaml")
	case !slices.Contains([]string{"", "json", "yaml", "name"}, format):
		return Usagef("-o must be json, yaml or name, not %q", format)
	}
	return nil
}

// helpCommand returns the command line that shows the help for cmd.
func (cmd *Command) helpCommand() string { return strings.TrimSpace("pharos help " + cmd.Name) }

func (cmd *Command) run(ctx context.Context, c *Call) error {
	if !cmd.Offline {
		if err := c.connect(); err != nil {
			return err
		}
	}
	ctx, done := cmd.showProgress(ctx, c)
	defer done()
	return reportChangeRequest(c, cmd.Run(c.withJobProgress(ctx, "Applied"), c))
}

// isOn reports whether a boolean flag was given and is true. It returns false if the command does
// not declare the flag.
func (c *Call) isOn(name string) bool { return c.flagGiven(name) && Flag[bool](c, name) }

// Printf prints human-readable text to standard output. Pass user-supplied strings through
// [Printable] first.
func (c *Call) Printf(format string, args ...any) error {
	_, err := fmt.Fprintf(c.Stdout, format, args...)
	return err
}

// Notef prints a line of progress or a warning to standard error.
func (c *Call) Notef(format string, args ...any) {
	_, _ = fmt.Fprintln(c.Stderr, Printable(fmt.Sprintf(format, args...)))
}

// reportSuccess prints a one-line confirmation of a write to standard error if err is nil. It
// returns err.
func (c *Call) reportSuccess(err error, format string, args ...any) error {
	if err == nil {
		c.Notef(format, args...)
	}
	return err
}

// flagGiven reports whether a flag is on the command line.
func (c *Call) flagGiven(name string) (found bool) {
	c.flags.Visit(func(f *flag.Flag) { found = found || f.Name == name })
	return found
}
