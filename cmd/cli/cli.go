// Package cli implements the pharos command tree and the commands that call a running server's API.
//
// Each command is a [Command] listed in commands.go. It receives a [Call] with its arguments, flags
// and client, prints with [Call.Print] or [Table], and returns an error, which [ExitCode] maps to
// the exit status. The cobra commands, help and shell completion are generated from this list.
package cli

import (
	"context"
	"flag"
	"io"
	"slices"
	"strings"
)

// Process is a command's environment and standard streams.
type Process struct {
	Env            []string
	Stdin          io.Reader
	Stdout, Stderr io.Writer
}

// Getenv returns the value of an environment variable, or "" if it is not set.
func (p Process) Getenv(key string) string {
	for _, kv := range slices.Backward(p.Env) {
		if v, ok := strings.CutPrefix(kv, key+"="); ok {
			return v
		}
	}
	return ""
}

// Command defines a CLI command. Unless it is Local, it has the global flags --server, --user,
// --profile, --ca, --timeout, --namespace, --group and --output. [Flag] looks up --output as "o".
type Command struct {
	Name    string // one word, or a noun and a verb
	Args    string // argument synopsis, such as "NAME [FILE]"; determines how many are allowed
	Summary string
	Flags   func(*flag.FlagSet) // declares additional flags; may be nil
	Offline bool                // Call.Client is not created before Run; see Call.Connect
	Run     func(context.Context, *Call) error

	Local   bool   // contacts no server and has no global flags
	Hidden  bool   // omitted from the help, the completion and the reference
	Example string // help examples; if empty, the table in examples.go is used
}

func (cmd *Command) usage() string {
	return strings.Join(strings.Fields("pharos "+cmd.Name+" "+cmd.Args), " ")
}

// verb returns the last word of the command's name.
func (cmd *Command) verb() string { return cmd.Name[strings.LastIndexByte(cmd.Name, ' ')+1:] }

// isList reports whether the command prints a list and so supports -o name.
func (cmd *Command) isList() bool {
	return slices.Contains([]string{"list", "listeners", "search", "changes", "presets", "policies", "silences"}, cmd.verb())
}

// accepts reports whether Args allows n arguments.
func (cmd *Command) accepts(n int) bool {
	all := len(strings.Fields(cmd.Args))
	return n >= all-strings.Count(cmd.Args, "[") && (n <= all || strings.Contains(cmd.Args, "..."))
}

// Execute runs a command line. extra lists additional commands; an entry with an empty Name runs if
// the command line names no command.
func Execute(ctx context.Context, args []string, p Process, extra ...*Command) error {
	if len(args) > 0 && isCompletionRequest(args[0]) {
		return complete(ctx, args, p, extra)
	}
	cmd, c, err := parse(args, p, extra) // a separate function, so the command tree can be freed while a server runs
	switch {
	case cmd == nil:
		return err
	case cmd.Local:
		return cmd.Run(ctx, c)
	}
	return withHint(cmd.run(ctx, c))
}
