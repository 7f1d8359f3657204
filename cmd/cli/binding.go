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

	def      *Command // Run is nil for a command group
	process  Process
	call     *Call          // nil until bindFlags is called
	global   *pflag.FlagSet // global flags, listed separately in the help
	selected bool           // cobra selected this command
}

func (t commandTree) root() *binding { return t[0] }

// isGroup reports whether b accepts only subcommands, not arguments.
func (b *binding) isGroup() bool { return b.def.Run == nil || b.def.Name == "" }

func newCommandTree(p Process, extra []*Command) commandTree {
	if runtime.GOOS == "windows" {
		cobra.MousetrapHelpText = "" // let a double click start the server
	}
	top := &Command{Local: true}
	if i := slices.IndexFunc(extra, func(cmd *Command) bool { return cmd.Name == "" }); i >= 0 {
		top = extra[i]
	}
	t := commandTree{newBinding(top, p)}
	root := t.root()
	root.SilenceErrors, root.SilenceUsage, root.CompletionOptions.DisableDefaultCmd = true, true, true
	root.SetOut(p.Stdout)
	root.SetErr(io.Discard) // the caller prints the error
	for _, g := range helpGroups {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title + ":"})
	}
	root.SetHelpCommandGroupID(helpGroupOf("help"))
	plain := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		plain(cmd, args)
		if i := slices.IndexFunc(t, func(b *binding) bool { return b.Command == cmd }); i >= 0 && !t[i].def.Local && !t[i].isGroup() {
			cmd.Print("\nGlobal Flags:\n" + t[i].global.FlagUsages())
		}
	})
	for _, row := range slices.Concat(extra, commands()) {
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
		b.GroupID = helpGroupOf(noun)
	} else if i := slices.IndexFunc(*t, func(b *binding) bool { return b.def.Name == noun }); i >= 0 {
		parent = (*t)[i]
	} else {
		parent = t.add(&Command{Name: noun, Summary: groupSummaries[noun]}, p)
	}
	parent.AddCommand(b.Command)
	*t = append(*t, b)
	return b
}

func newBinding(row *Command, p Process) *binding {
	word := cmp.Or(row.verb(), "pharos")
	b := &binding{def: row, process: p, Command: &cobra.Command{
		Use: strings.TrimSpace(word + " " + row.Args), Short: row.Summary, Args: cobra.ArbitraryArgs,
		Aliases: aliases[row.Name], Hidden: row.Hidden,
	}}
	if example := cmp.Or(row.Example, examples[row.Name]); example != "" {
		b.Example = "  " + strings.ReplaceAll(example, "\n", "\n  ")
	}
	b.RunE = func(_ *cobra.Command, args []string) error {
		b.selected = true
		return b.setArgs(args)
	}
	b.SetFlagErrorFunc(b.flagError)
	return b
}

// bindFlags creates the Call and registers its flags with cobra; later calls do nothing. Local
// commands get no global flags, except for the root, because global flags may precede the command
// name.
func (b *binding) bindFlags() {
	if b.call != nil {
		return
	}
	b.call, b.global = b.def.newCall(b.process), pflag.NewFlagSet("", pflag.ContinueOnError)
	set := b.call.flags
	set.VisitAll(func(f *flag.Flag) {
		bound := pflag.PFlagFromGoFlag(f)
		bound.Value = flagValue{bound.Value, set, f.Name}
		if f.Name == "o" {
			bound.Name = "output"
		}
		if bound.DefValue == "0s" { // pflag would print "(default 0s)" in the help
			bound.DefValue = "0"
		}
		bound.Shorthand = cmp.Or(shorthands[bound.Name], bound.Shorthand)
		if slices.Contains(globalFlags, f.Name) {
			if b.def.Local && b.def.Name != "" {
				return
			}
			listed := *bound
			b.global.AddFlag(&listed)
			bound.Hidden = true
		}
		b.Flags().AddFlag(bound)
	})
	b.Flags().BoolP("help", "h", false, "show help for this command")
	help := b.Flags().Lookup("help")
	help.Value = struct{ pflag.Value }{help.Value} // without IsBoolFlag, the help omits "[=true|false]", as for the other flags
}

// flagValue sets a flag through its flag.FlagSet, so that the set records the flag as given.
type flagValue struct {
	pflag.Value

	set  *flag.FlagSet
	name string
}

// Set rejects a second value that would replace the first, unless the flag collects its values.
func (v flagValue) Set(text string) error {
	wasGiven, previous := false, v.String()
	v.set.Visit(func(f *flag.Flag) { wasGiven = wasGiven || f.Name == v.name })
	if err := v.set.Set(v.name, text); err != nil {
		return err
	}
	f := v.set.Lookup(v.name)
	if _, collects := f.Value.(*repeatedFlag); collects || !wasGiven || v.String() == previous {
		return nil
	}
	if strings.Contains(f.Usage, "comma") && !strings.Contains(f.Usage, "command") {
		return errors.New("the flag already has another value; give it once, and separate the values with commas")
	}
	return errors.New("the flag already has another value; give it once")
}

// Type returns the value placeholder shown in the help if the usage string does not name one.
func (v flagValue) Type() string {
	if name := v.Value.Type(); name == strings.ToLower(name) {
		return name
	}
	return "value"
}

// setArgs validates and stores the positional arguments after cobra has parsed the flags.
func (b *binding) setArgs(args []string) (err error) {
	if b.def.Run == nil {
		return Usagef("missing command for %q; %s", b.CommandPath(), b.subcommandHint())
	}
	b.global.VisitAll(func(f *pflag.Flag) {
		if b.def.Local && b.Flags().Changed(f.Name) { // a global flag without a command must not start the server
			err = Usagef("--%s requires a command, such as \"pharos config list\"; run \"pharos help\" to list commands", f.Name)
		}
	})
	return cmp.Or(err, b.def.setArgs(b.call, args))
}

// subcommandHint returns a hint that lists the subcommands of b.
func (b *binding) subcommandHint() string {
	if !b.HasParent() {
		return `run "pharos help" to list commands`
	}
	return "available commands: " + strings.Join(mapSlice(b.Commands(), (*cobra.Command).Name), ", ")
}

func (b *binding) unknownCommandError(word string) error {
	if suggestion := suggestCommand(word, b.Commands()); suggestion != "" {
		return Usagef("unknown command %q for %q; did you mean %q?", word, b.CommandPath(), suggestion)
	}
	return Usagef("unknown command %q for %q; %s", word, b.CommandPath(), b.subcommandHint())
}

func (b *binding) flagError(_ *cobra.Command, err error) error {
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
	return Usagef("%w; run %q for usage", err, b.def.helpCommand())
}
