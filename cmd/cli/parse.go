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
	m := t.locate(args, true)
	// A command group accepts no arguments, except that "GROUP help WORDS" means "GROUP WORDS --help".
	for m.isGroup() && len(m.words) > 0 {
		if m.words[0] != "help" {
			return nil, nil, m.unknownCommandError(m.words[0])
		}
		m = t.locate(slices.Concat(strings.Fields(m.def.Name), m.words[1:], []string{"--help"}), true)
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
	flagCount    int      // number of flags parsed
	help         bool     // a help flag was given
	unknownFlag  bool     // parsing stopped at an unknown flag
	missingValue bool     // the last flag has no value
}

func (m *commandMatch) cobraArgs() []string { return append(strings.Fields(m.def.Name), m.rest...) }

// locate returns the match for the longest command name in args. Cobra's own search cannot
// distinguish a flag value from a command name unless a parent command declares the flag. finished
// is false during shell completion, when more words may follow.
func (t commandTree) locate(args []string, finished bool) (best *commandMatch) {
	longest := -1
	for _, b := range t {
		name := strings.Fields(b.def.Name)
		if m := b.matchArgs(name, args); m != nil && len(name) > longest {
			best, longest = m, len(name)
		}
	}
	// A former name wins if it is longer than the best current name. If both have the same length,
	// selectsFormerName decides.
	for _, b := range t {
		name := strings.Fields(b.def.Former)
		if len(name) == 0 || len(name) < longest {
			continue
		}
		if m := b.matchArgs(name, args); m != nil && (len(name) > longest || m.selectsFormerName(finished)) {
			return m
		}
	}
	return best
}

// selectsFormerName reports whether a command line is meant for a renamed command whose former name
// now belongs to another command. That is so if no help is requested, the renamed command accepts
// the argument count, and either one of its flags is given or the line is finished and has no
// unknown flag.
func (m *commandMatch) selectsFormerName(finished bool) bool {
	return !m.help && (m.flagCount > 0 || (finished && !m.unknownFlag)) && m.def.accepts(len(m.words))
}

// matchesWord reports whether arg is the last word of a command name, or an alias of that word.
func matchesWord(name []string, arg string) bool {
	return arg == name[len(name)-1] || slices.Contains(aliases[strings.Join(name, " ")], arg)
}

// matchArgs parses args for b. It returns nil unless the first positional arguments are name.
func (b *binding) matchArgs(name, args []string) *commandMatch {
	for i := range name {
		if !slices.ContainsFunc(args, func(arg string) bool { return matchesWord(name[:i+1], arg) }) {
			return nil
		}
	}
	b.bindFlags()
	m := &commandMatch{binding: b}
	found := 0 // how many words of name have been matched
	for len(args) > 0 && args[0] != "--" && !m.unknownFlag {
		switch arg := args[0]; {
		case len(arg) > 1 && arg[0] == '-':
			args = m.readFlag(args)
		case found == len(name):
			m.words = append(m.words, arg)
			m.rest = append(m.rest, arg)
			args = args[1:]
		case matchesWord(name[:found+1], arg):
			found++
			args = args[1:]
		default:
			return nil
		}
	}
	if found < len(name) {
		return nil
	}
	m.rest = append(m.rest, args...)
	return m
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
	m.flagCount++
	m.help = m.help || f.Name == "help"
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
	if name == "draft" { // the former name
		name = "propose"
	}
	return b.Flags().Lookup(name)
}
