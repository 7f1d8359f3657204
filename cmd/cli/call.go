package cli

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
)

const (
	defaultServer = "http://127.0.0.1:8848/nacos"
	defaultGroup  = "DEFAULT_GROUP"
)

// Call is one run of a command.
type Call struct {
	Process

	Client    *client.Client // has not connected yet
	Server    string         // its address
	Namespace string         // "" is the public one
	Group     string         // "" if none is given
	Args      []string       // those that are not flags

	flags *flag.FlagSet
}

// Flag returns the value of a flag that the command has declared with the type T.
func Flag[T any](c *Call, name string) T {
	return c.flags.Lookup(name).Value.(flag.Getter).Get().(T)
}

// Arg returns an argument, "" if it was left out.
func (c *Call) Arg(i int) string {
	if i < len(c.Args) {
		return c.Args[i]
	}
	return ""
}

// sharedFlags are those that all commands for a server have.
//
//nolint:gochecknoglobals // a table
var sharedFlags = []string{"server", "user", "profile", "ca", "timeout", "namespace", "group", "o"}

func (cmd *Command) newCall(p Process) *Call {
	f := flag.NewFlagSet(strings.TrimSpace("pharos "+cmd.Name), flag.ContinueOnError)
	c := &Call{Process: p, flags: f}
	f.StringVar(&c.Server, "server", "", "the `address` of the server, a URL or HOST:PORT; PHAROS_SERVER")
	f.String("user", "", "the `name` of the user; PHAROS_USER, with the password in PHAROS_PASSWORD")
	f.String("profile", p.Getenv("PHAROS_PROFILE"), "the `name` of a profile that pharos login has saved; PHAROS_PROFILE")
	f.String("ca", "", "a PEM `file` with the certificates to trust; PHAROS_CA")
	f.Duration("timeout", client.Timeout, "how long one request may take")
	f.StringVar(&c.Namespace, "namespace", "", "the `id` of the namespace; PHAROS_NAMESPACE")
	f.StringVar(&c.Group, "group", "", "the `name` of the group")
	f.String("o", "", "the `format` for programs: json or yaml")
	if cmd.Flags != nil {
		cmd.Flags(f)
	}
	if file := cmd.fileArg(); file != "" {
		f.String(fileFlag, "", "the `path` of "+file+", in place of that argument")
	}
	return c
}

const fileFlag = "file"

// fileArg returns the last argument if it is a file or a directory.
func (cmd *Command) fileArg() string {
	last := strings.Trim(cmd.Args[strings.LastIndexByte(cmd.Args, ' ')+1:], "[]")
	if strings.HasPrefix(last, "FILE") || strings.HasPrefix(last, "DIR") {
		return last
	}
	return ""
}

// take gives a call its arguments, and checks them.
func (cmd *Command) take(c *Call, args []string) error {
	misplaced := false
	if c.Args = args; c.given(fileFlag) {
		c.Args = append(c.Args, Flag[string](c, fileFlag))
		misplaced = len(c.Args) != len(strings.Fields(cmd.Args))
	}
	switch {
	case misplaced || !cmd.accepts(len(c.Args)):
		return Usagef("allowed is: %s; flags and examples are in %s", cmd.usage(), cmd.help())
	case !slices.Contains([]string{"", "json", "yaml"}, Flag[string](c, "o")):
		return Usagef("-o must be json or yaml, not %q", Flag[string](c, "o"))
	}
	return nil
}

// help returns the command line that explains a command.
func (cmd *Command) help() string { return strings.TrimSpace("pharos help " + cmd.Name) }

func (cmd *Command) run(ctx context.Context, c *Call) error {
	if !cmd.Offline {
		if err := c.connect(); err != nil {
			return err
		}
	}
	ctx, done := cmd.showProgress(ctx, c)
	defer done()
	return drafted(c, cmd.Run(ctx, c))
}

// isOn reports whether the command has a switch, and that is on.
func (c *Call) isOn(name string) bool { return c.given(name) && Flag[bool](c, name) }

// Printf prints text for people. Texts of users go through [Printable] first.
func (c *Call) Printf(format string, args ...any) error {
	_, err := fmt.Fprintf(c.Stdout, format, args...)
	return err
}

// Notef prints a line of progress or a warning to standard error.
func (c *Call) Notef(format string, args ...any) {
	_, _ = fmt.Fprintln(c.Stderr, Printable(fmt.Sprintf(format, args...)))
}

// given reports whether a flag is on the command line.
func (c *Call) given(name string) (found bool) {
	c.flags.Visit(func(f *flag.Flag) { found = found || f.Name == name })
	return found
}
