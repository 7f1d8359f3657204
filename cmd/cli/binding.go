package cli

import (
	"cmp"
	"errors"
	"flag"
	"io"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// commandTree lists all bindings, each after its parent.
type commandTree []*binding

// binding connects a Command, or a command group such as "config", to its cobra command.
type binding struct {
	*cobra.Command

	row     *Command // Run is nil for a command group
	process Process
	call    *Call          // nil until the command line may match this command
	shared  *pflag.FlagSet // global flags, listed separately in the help
	chosen  bool
}

func (t commandTree) root() *binding { return t[0] }

// isGroup reports whether b accepts only subcommands, not arguments.
func (b *binding) onlyLeads() bool { return b.row.Run == nil || b.row.Name == "" }

func newCommandTree(p Process, own []*Command) commandTree {
	if runtime.GOOS == "windows" {
		cobra.MousetrapHelpText = "" // let a double click start the server
	}
	top := &Command{Local: true}
	if i := slices.IndexFunc(own, func(cmd *Command) bool { return cmd.Name == "" }); i >= 0 {
		top = own[i]
	}
	t := commandTree{newBinding(top, p)}
	root := t.root()
	root.SilenceErrors, root.SilenceUsage, root.CompletionOptions.DisableDefaultCmd = true, true, true
	root.SetOut(p.Stdout)
	root.SetErr(io.Discard) // the caller prints the error
	for _, g := range groups {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title + ":"})
	}
	root.SetHelpCommandGroupID(groupOf("help"))
	plain := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		plain(cmd, args)
		if i := slices.IndexFunc(t, func(b *binding) bool { return b.Command == cmd }); i >= 0 && !t[i].row.Local && !t[i].onlyLeads() {
			cmd.Print("\nGlobal Flags:\n" + t[i].shared.FlagUsages())
		}
	})
	for _, row := range slices.Concat(own, commands()) {
		if row != top {
			t.add(row, p)
		}
	}
	return t
}

// add adds a command under its command group, creating the group if necessary.
func (t *commandTree) add(row *Command, p Process) *binding {
	parent, b := t.root(), newBinding(row, p)
	if noun, _, isVerb := strings.Cut(row.Name, " "); !isVerb {
		b.GroupID = groupOf(noun)
	} else if i := slices.IndexFunc(*t, func(b *binding) bool { return b.row.Name == noun }); i >= 0 {
		parent = (*t)[i]
	} else {
		parent = t.add(&Command{Name: noun, Summary: nouns[noun]}, p)
	}
	parent.AddCommand(b.Command)
	*t = append(*t, b)
	return b
}

func newBinding(row *Command, p Process) *binding {
	word := cmp.Or(row.verb(), "pharos")
	b := &binding{row: row, process: p, Command: &cobra.Command{
		Use: strings.TrimSpace(word + " " + row.Args), Short: row.Summary, Args: cobra.ArbitraryArgs,
		Aliases: aliases[row.Name],
	}}
	if example := cmp.Or(row.Example, examples[row.Name]); example != "" {
		b.Example = "  " + strings.ReplaceAll(example, "\n", "\n  ")
	}
	b.RunE = func(_ *cobra.Command, args []string) error {
		b.chosen = true
		return b.take(args)
	}
	b.SetFlagErrorFunc(b.wrongFlag)
	return b
}

// bindFlags creates the Call and registers its flags with cobra. The root also gets the global
// flags, because they may precede the command name.
func (b *binding) bindFlags() {
	if b.call != nil {
		return
	}
	b.call, b.shared = b.row.newCall(b.process), pflag.NewFlagSet("", pflag.ContinueOnError)
	set := b.call.flags
	set.VisitAll(func(f *flag.Flag) {
		bound := pflag.PFlagFromGoFlag(f)
		bound.Value = flagValue{bound.Value, set, f.Name}
		if f.Name == "o" {
			bound.Name = "output"
		}
		if bound.DefValue == "0s" { // pflag would print it as a default
			bound.DefValue = "0"
		}
		bound.Shorthand = cmp.Or(shorthands[bound.Name], bound.Shorthand)
		if slices.Contains(sharedFlags, f.Name) {
			if b.row.Local && b.row.Name != "" {
				return
			}
			listed := *bound
			b.shared.AddFlag(&listed)
			bound.Hidden = true
		}
		b.Flags().AddFlag(bound)
	})
	b.Flags().BoolP("help", "h", false, "show help for this command")
}

// flagValue sets a flag through its flag.FlagSet, so that the set records the flag as given.
type flagValue struct {
	pflag.Value

	set  *flag.FlagSet
	name string
}

func (v flagValue) Set(text string) error { return v.set.Set(v.name, text) }

// Type returns the value placeholder shown in the help if the usage string does not name one.
func (v flagValue) Type() string {
	if name := v.Value.Type(); name == strings.ToLower(name) {
		return name
	}
	return "value"
}

// setArgs validates and stores the positional arguments after cobra has parsed the flags.
func (b *binding) take(args []string) (err error) {
	if b.row.Run == nil {
		return Usagef("missing command for %q; %s", b.CommandPath(), b.allowed())
	}
	b.shared.VisitAll(func(f *pflag.Flag) {
		if b.row.Local && b.Flags().Changed(f.Name) { // the root command must not start a server by mistake
			err = Usagef("--%s requires a command, such as \"pharos config list\"; run \"pharos help\" to list commands", f.Name)
		}
	})
	return cmp.Or(err, b.row.take(b.call, args))
}

// subcommandHint returns a hint that lists the subcommands of b.
func (b *binding) allowed() string {
	if !b.HasParent() {
		return `run "pharos help" to list commands`
	}
	return "available commands: " + strings.Join(mapped(b.Commands(), (*cobra.Command).Name), ", ")
}

func (b *binding) wrongWord(word string) error {
	if meant := suggestCommand(word, b.Commands()); meant != "" {
		return Usagef("unknown command %q for %q; did you mean %q?", word, b.CommandPath(), meant)
	}
	return Usagef("unknown command %q for %q; %s", word, b.CommandPath(), b.allowed())
}

func (b *binding) wrongFlag(_ *cobra.Command, err error) error {
	if e, ok := errors.AsType[*pflag.NotExistError](err); ok && len(e.GetSpecifiedName()) > 1 {
		var near []string
		b.Flags().VisitAll(func(f *pflag.Flag) {
			if resembles(e.GetSpecifiedName(), f.Name) {
				near = append(near, f.Name)
			}
		})
		if len(near) == 1 {
			return Usagef("%w; did you mean --%s?", err, near[0])
		}
	}
	return Usagef("%w; run %q for usage", err, b.row.help())
}
