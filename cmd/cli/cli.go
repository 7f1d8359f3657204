// Package cli has the commands of pharos that call a running server through its API.
//
// A command is a row of the table in commands.go. It gets a [Call] with its arguments, flags
// and client, prints with [Call.Print] or [Table], and returns an error, which [ExitCode]
// turns into the exit status. Help and completion are derived from the table.
package cli

import (
	"context"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
)

// Process is what a command sees of its process.
type Process struct {
	Env            []string
	Stdin          io.Reader
	Stdout, Stderr io.Writer
}

// Getenv returns a variable, "" if it is not set.
func (p Process) Getenv(key string) string {
	for _, kv := range slices.Backward(p.Env) {
		if v, ok := strings.CutPrefix(kv, key+"="); ok {
			return v
		}
	}
	return ""
}

// Command is a command. All have the flags --server, --user, --profile, --ca, --timeout,
// --namespace, --group and -o, with the short forms -n and -g.
type Command struct {
	Name    string // one word, or a noun and a verb
	Args    string // such as "NAME [FILE]" or "NAME..."; also says how many are allowed
	Summary string
	Flags   func(*flag.FlagSet) // declares further flags; may be nil
	Offline bool                // gets no client
	Run     func(context.Context, *Call) error
}

func (cmd *Command) usage() string {
	return strings.TrimSpace("pharos " + cmd.Name + " " + cmd.Args)
}

// accepts reports whether Args allows n arguments.
func (cmd *Command) accepts(n int) bool {
	all := len(strings.Fields(cmd.Args))
	return n >= all-strings.Count(cmd.Args, "[") && (n <= all || strings.Contains(cmd.Args, "..."))
}

// named returns the commands that begin with a word.
func named(word string) []*Command {
	return slices.DeleteFunc(commands(), func(cmd *Command) bool { return strings.Fields(cmd.Name)[0] != word })
}

// Has reports whether some command begins with a word.
func Has(word string) bool { return len(named(word)) > 0 }

// find returns the command that args begin with, or nil, and the arguments behind its name.
func find(args []string) (found *Command, rest []string) {
	for _, cmd := range commands() {
		name := strings.Fields(cmd.Name)
		if len(args) >= len(name) && slices.Equal(args[:len(name)], name) && (found == nil || len(cmd.Name) > len(found.Name)) {
			found, rest = cmd, args[len(name):]
		}
	}
	return found, rest
}

// Run runs the command in args, for whose first word [Has] is true.
func Run(ctx context.Context, args []string, p Process) error {
	if cmd, rest := find(args); cmd != nil {
		return withHint(cmd.run(ctx, rest, p))
	}
	verbs := named(args[0])
	if len(args) > 1 && slices.Contains([]string{"-h", "--help", "help"}, args[1]) {
		_, err := io.WriteString(p.Stdout, summaries(verbs))
		return err
	}
	var lines []string
	for _, cmd := range verbs {
		lines = append(lines, cmd.usage())
	}
	return Usagef("allowed is: %s", strings.Join(lines, "; "))
}

func summaries(all []*Command) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, cmd := range all {
		_, _ = fmt.Fprintf(w, "  %s\t%s\n", cmd.usage(), cmd.Summary)
	}
	_ = w.Flush() // to memory
	return b.String()
}

// Help returns an overview of the commands: a line for each noun, and for each other command.
func Help() string {
	var lines []*Command
	for _, cmd := range commands() {
		noun, verb, _ := strings.Cut(cmd.Name, " ")
		switch last := len(lines) - 1; {
		case verb == "":
			lines = append(lines, cmd)
		case last >= 0 && lines[last].Name == noun && lines[last].Run == nil:
			lines[last].Summary += ", " + verb
		default:
			lines = append(lines, &Command{Name: noun, Args: "...", Summary: verb})
		}
	}
	return summaries(lines)
}
