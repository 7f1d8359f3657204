package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/pharos-registry/pharos/cmd/client"
)

// remote is a command for a running server, which it calls through the API.
type remote struct {
	*client.Client

	in        invocation
	flags     *flag.FlagSet
	namespace string
	group     string
	json      bool
	words     []string // the arguments that are not flags
}

const defaultServer = "http://127.0.0.1:8848/nacos"

// verb is what can be done to a noun.
type verb struct {
	usage string // the arguments
	does  string
	least int // arguments
	most  int
	flags func(*flag.FlagSet) // further ones; nil: none
	run   func(context.Context, *remote) error
}

// verbs are all verbs of a noun, by their names.
type verbs map[string]*verb

// run runs the command of a noun: "pharos noun verb arguments flags", in any order after the
// verb.
func (v verbs) run(ctx context.Context, noun string, in invocation) error {
	name := ""
	if len(in.args) > 0 {
		name, in.args = in.args[0], in.args[1:]
	}
	if name == "-h" || name == "--help" {
		return flag.ErrHelp
	}
	do := v[name]
	if do == nil {
		return errors.New("allowed is: " + strings.Join(v.usage(noun), "; "))
	}
	r := &remote{in: in, flags: flag.NewFlagSet("pharos "+noun+" "+name, flag.ContinueOnError)}
	r.flags.SetOutput(io.Discard) // main prints the error
	env := func(key, def string) string { return cmp.Or(environment(in.environment, key), def) }
	server := r.flags.String("server", env("PHAROS_SERVER", defaultServer), "the `address` of the server; PHAROS_SERVER")
	user := r.flags.String("user", env("PHAROS_USER", ""), "the `name` of the user; PHAROS_USER, with the password in PHAROS_PASSWORD")
	r.flags.StringVar(&r.namespace, "namespace", env("PHAROS_NAMESPACE", ""), "the `id` of the namespace; PHAROS_NAMESPACE")
	r.flags.StringVar(&r.group, "group", "", "the `name` of the group")
	output := r.flags.String("o", "", "`json` for programs")
	if do.flags != nil {
		do.flags(r.flags)
	}
	if err := r.parse(in.args); errors.Is(err, flag.ErrHelp) {
		_, err = fmt.Fprintf(in.stdout, "%s: %s\n", line(noun, name, do), do.does)
		r.flags.SetOutput(in.stdout)
		r.flags.PrintDefaults()
		return err
	} else if err != nil {
		return err
	}
	if len(r.words) < do.least || len(r.words) > do.most || *output != "" && *output != "json" {
		return errors.New("allowed is: " + line(noun, name, do) + "; flags are " + flagsOf(r.flags))
	}
	r.json = *output == "json"
	var err error
	r.Client, err = client.New(client.Options{Server: *server, User: *user, Password: environment(in.environment, "PHAROS_PASSWORD")})
	if err != nil {
		return err
	}
	return withHint(do.run(ctx, r))
}

// withHint adds what to do to the refusals whose texts mislead.
func withHint(err error) error {
	e, ok := errors.AsType[*client.Error](err)
	switch {
	case ok && e.Status == http.StatusForbidden && e.Msg == "user not found!": // also without a login, and for a wrong password
		return fmt.Errorf("%w (check --user or PHAROS_USER, and PHAROS_PASSWORD)", err)
	case ok && e.Status == http.StatusNotFound && e.Code == 0:
		return fmt.Errorf("%w (the server's address needs its context path, such as /nacos)", err)
	}
	return err
}

// parse reads flags before, between and behind the other arguments, up to "--".
func (r *remote) parse(args []string) error {
	for {
		if err := r.flags.Parse(args); err != nil {
			return err
		}
		if read := len(args) - r.flags.NArg(); read == len(args) || read > 0 && args[read-1] == "--" {
			r.words = append(r.words, r.flags.Args()...)
			return nil
		}
		r.words, args = append(r.words, r.flags.Arg(0)), r.flags.Args()[1:]
	}
}

func line(noun, name string, v *verb) string {
	return strings.TrimSpace("pharos " + noun + " " + name + " " + v.usage)
}

// usage returns a line for each verb.
func (v verbs) usage(noun string) []string {
	out := make([]string, 0, len(v))
	for name, do := range v {
		out = append(out, line(noun, name, do))
	}
	slices.Sort(out)
	return out
}

func flagsOf(set *flag.FlagSet) string {
	var out []string
	set.VisitAll(func(f *flag.Flag) { out = append(out, "--"+f.Name) })
	return strings.Join(out, ", ")
}

// environment returns a variable, "" if it is not set.
func environment(all []string, key string) string {
	for _, kv := range slices.Backward(all) {
		if v, ok := strings.CutPrefix(kv, key+"="); ok {
			return v
		}
	}
	return ""
}

func (r *remote) printJSON(v any) error {
	e := json.NewEncoder(r.in.stdout)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

// show prints rows: as a table with a title for each column, or as JSON.
func show[T any](r *remote, rows []T, titles string, columns func(T) []any) error {
	if r.json {
		return r.printJSON(rows)
	}
	w := tabwriter.NewWriter(r.in.stdout, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, titles) // the error comes with Flush
	for _, row := range rows {
		for i, c := range columns(row) {
			if i > 0 {
				_, _ = io.WriteString(w, "\t")
			}
			_, _ = io.WriteString(w, printable(fmt.Sprint(c)))
		}
		_, _ = io.WriteString(w, "\n")
	}
	return w.Flush()
}

// printable returns a text of users in one line, without control characters, which a terminal
// would obey.
func printable(s string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r >= 0x7F && r < 0xA0 {
			return ' '
		}
		return r
	}, s)
}

// nouns are the commands for a running server.
func nouns() map[string]verbs {
	return map[string]verbs{"config": configVerbs(), "service": serviceVerbs(), "instance": instanceVerbs(), "namespace": namespaceVerbs()}
}

// nounHelp returns a line for each verb of each noun.
func nounHelp() string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	all := nouns()
	for _, noun := range slices.Sorted(maps.Keys(all)) {
		for _, name := range slices.Sorted(maps.Keys(all[noun])) {
			_, _ = fmt.Fprintf(w, "  %s\t%s\n", line(noun, name, all[noun][name]), all[noun][name].does)
		}
	}
	_ = w.Flush() // to memory
	return b.String()
}
