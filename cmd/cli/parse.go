package cli

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// parse parses a command line. It returns a nil command on an error, or if it printed help.
func parse(args []string, p Process, extra []*Command) (*Command, *Call, error) {
	if len(args) > 0 && args[0] == "" { // probably an unset script variable
		args = args[1:]
	}
	t := newCommandTree(p, extra)
	m := t.locate(args)
	// A command group accepts no arguments, except that "GROUP help WORDS" means "GROUP WORDS --help".
	for m.isGroup() && len(m.words) > 0 {
		if m.words[0] != "help" {
			return nil, nil, m.unknownCommandError(m.words[0])
		}
		m = t.locate(slices.Concat(strings.Fields(m.def.Name), m.words[1:], []string{"--help"}))
	}
	t.root().SetArgs(m.cobraArgs())
	err := t.root().Execute()
	i := slices.IndexFunc(t, func(b *binding) bool { return b.selected })
	if err != nil || i < 0 {
		return nil, nil, err
	}
	return t[i].def, t[i].call, nil
}

// commandMatch is a command line as parsed for one binding, up to "--" or the first flag that the
// binding does not have.
type commandMatch struct {
	*binding

	rest         []string // arguments after the name, with flags in cobra's syntax
	words        []string // the positional arguments in rest
	unknownFlag  bool     // parsing stopped at an unknown flag
	missingValue bool     // the last flag has no value
}

func (m *commandMatch) cobraArgs() []string { return append(strings.Fields(m.def.Name), m.rest...) }

// locate finds the command that args name, and reads the remaining arguments with its flags. Before
// the name, cobra assumes that a flag has a value, unless a parent command declares it as a boolean.
func (t commandTree) locate(args []string) *commandMatch {
	for _, b := range t {
		if b.HasSubCommands() {
			b.bindFlags()
		}
	}
	found, args, _ := t.root().Find(t.expandLeadingFlags(args)) // cannot fail: cobra accepts any arguments for every command
	m := &commandMatch{binding: t[slices.IndexFunc(t, func(b *binding) bool { return b.Command == found })]}
	m.bindFlags()
	for len(args) > 0 && args[0] != "--" && !m.unknownFlag {
		if arg := args[0]; len(arg) > 1 && arg[0] == '-' {
			args = m.readFlag(args)
		} else {
			m.words, m.rest, args = append(m.words, arg), append(m.rest, arg), args[1:]
		}
	}
	m.rest = append(m.rest, args...)
	return m
}

// expandLeadingFlags rewrites the flags before the first word, so that cobra can skip them. It gives them
// two dashes, and a value if they are booleans of any command.
func (t commandTree) expandLeadingFlags(args []string) []string {
	args = slices.Clone(args)
	for i := 0; i < len(args) && len(args[i]) > 1 && args[i][0] == '-' && args[i] != "--"; i++ {
		name := strings.TrimLeft(args[i], "-")
		owner := slices.IndexFunc(t, func(b *binding) bool {
			b.bindFlags()
			return b.lookup(name) != nil
		})
		if owner < 0 { // the flag is unknown, or has its value
			continue
		}
		f := t[owner].lookup(name)
		if f.NoOptDefVal != "" {
			args[i] += "=" + f.NoOptDefVal
			continue
		}
		if len(name) > 1 {
			args[i] = "--" + name
		}
		i++
	}
	return args
}

// readFlag consumes the flag at the start of args and returns the remaining arguments. Any flag may
// have one or two dashes. A shorthand therefore cannot be joined to its value, or -note would be
// read as -n with the value "ote". The exceptions are -ojson, -oyaml and -oname.
func (m *commandMatch) readFlag(args []string) []string {
	arg := strings.TrimPrefix(args[0][1:], "-") // without its dashes
	args = args[1:]
	if arg == "ojson" || arg == "oyaml" || arg == "oname" { // kubectl-style forms that are unambiguous
		arg = "o=" + arg[1:]
	}
	name, _, hasValue := strings.Cut(arg, "=")
	f := m.lookup(name)
	m.unknownFlag = f == nil
	if m.unknownFlag {
		// Pass the flag on for cobra to report, with two dashes if its name is longer than one character.
		m.rest = append(m.rest, "--"[:min(max(len(name), 1), 2)]+arg)
		return args
	}
	m.rest = append(m.rest, "--"+f.Name+arg[len(name):])
	if hasValue || f.NoOptDefVal != "" { // NoOptDefVal marks a flag that needs no value, such as a boolean
		return args
	}
	m.missingValue = len(args) == 0
	if m.missingValue {
		return nil
	}
	m.rest = append(m.rest, args[0])
	return args[1:]
}

func (b *binding) lookup(name string) *pflag.Flag {
	if len(name) == 1 {
		return b.Flags().ShorthandLookup(name)
	}
	return b.Flags().Lookup(name)
}
