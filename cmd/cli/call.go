package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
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

func (cmd *Command) newCall(p Process) *Call {
	f := flag.NewFlagSet("pharos "+cmd.Name, flag.ContinueOnError)
	f.SetOutput(io.Discard) // main prints the error
	c := &Call{Process: p, flags: f}
	f.StringVar(&c.Server, "server", "", "the `address` of the server; PHAROS_SERVER")
	f.String("user", "", "the `name` of the user; PHAROS_USER, with the password in PHAROS_PASSWORD")
	f.String("profile", p.Getenv("PHAROS_PROFILE"), "the `name` of a profile that pharos login has saved; PHAROS_PROFILE")
	f.String("ca", "", "a PEM `file` with the certificates to trust; PHAROS_CA")
	f.Duration("timeout", client.Timeout, "how long one request may take")
	f.StringVar(&c.Namespace, "namespace", "", "the `id` of the namespace; PHAROS_NAMESPACE")
	f.StringVar(&c.Group, "group", "", "the `name` of the group")
	f.Var(f.Lookup("namespace").Value, "n", "short for --namespace `id`")
	f.Var(f.Lookup("group").Value, "g", "short for --group `name`")
	f.String("o", "", "the `format` for programs: json or yaml")
	if cmd.Flags != nil {
		cmd.Flags(f)
	}
	return c
}

func (cmd *Command) run(ctx context.Context, args []string, p Process) error {
	c := cmd.newCall(p)
	switch err := c.parse(args); {
	case errors.Is(err, flag.ErrHelp):
		err = c.Printf("%s: %s\n", cmd.usage(), cmd.Summary)
		c.flags.SetOutput(p.Stdout)
		c.flags.PrintDefaults()
		return err
	case err != nil:
		return Usagef("%w; see pharos %s -h", err, cmd.Name)
	case !cmd.accepts(len(c.Args)):
		return Usagef("allowed is: %s; flags are %s", cmd.usage(), strings.Join(c.flagNames(), ", "))
	case !slices.Contains([]string{"", "json", "yaml"}, Flag[string](c, "o")):
		return Usagef("-o must be json or yaml, not %q", Flag[string](c, "o"))
	}
	if !cmd.Offline {
		if err := c.connect(); err != nil {
			return err
		}
	}
	return drafted(c, cmd.Run(ctx, c))
}

// parse reads flags before, between and behind the other arguments, up to "--".
func (c *Call) parse(args []string) error {
	for {
		if err := c.flags.Parse(args); err != nil {
			return err
		}
		if read := len(args) - c.flags.NArg(); read == len(args) || read > 0 && args[read-1] == "--" {
			c.Args = append(c.Args, c.flags.Args()...)
			return nil
		}
		c.Args, args = append(c.Args, c.flags.Arg(0)), c.flags.Args()[1:]
	}
}

func (c *Call) flagNames() (out []string) {
	c.flags.VisitAll(func(f *flag.Flag) { out = append(out, strings.Repeat("-", min(len(f.Name), 2))+f.Name) })
	return out
}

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
