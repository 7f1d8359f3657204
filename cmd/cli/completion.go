package cli

import (
	"context"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/alarm"
)

// Completion scripts from earlier releases call "pharos __complete" and treat each line as a
// candidate. Cobra's scripts also expect descriptions and a directive, so they use a different
// command name.
const (
	askPlain     = cobra.ShellCompRequestCmd
	askDescribed = "__suggest"
)

// bashInitFunc replaces the function in cobra's script that depends on the bash-completion package.
const bashWords = `
__pharos_init_completion() {
    local line=${COMP_LINE:0:COMP_POINT}
    COMPREPLY=()
    read -ra words <<<"$line"
    [[ $line == *' ' ]] && words+=('')
    cword=$((${#words[@]} - 1))
    cur=${words[cword]}
}
`

func completionCommands() []*Command {
	shell := func(name, end string, write func(*cobra.Command, io.Writer) error) *Command {
		return &Command{Name: "completion " + name, Summary: "Print the completion script for " + name, Offline: true, Run: func(_ context.Context, c *Call) error {
			var script strings.Builder
			if err := write(&cobra.Command{Use: "pharos"}, &script); err != nil {
				return err
			}
			return c.Printf("%s%s", strings.ReplaceAll(script.String(), " "+askPlain+" ", " "+askDescribed+" "), end)
		}}
	}
	return []*Command{
		shell("bash", bashWords, func(root *cobra.Command, w io.Writer) error { return root.GenBashCompletionV2(w, true) }),
		shell("zsh", "", (*cobra.Command).GenZshCompletion),
		shell("fish", "", func(root *cobra.Command, w io.Writer) error { return root.GenFishCompletion(w, true) }),
		shell("powershell", "", (*cobra.Command).GenPowerShellCompletionWithDesc),
	}
}

// completionTimeout limits how long completion waits for names from the server.
const completeWithin = 5 * time.Second

func asksForCompletion(word string) bool {
	return word == askPlain || word == askDescribed || word == cobra.ShellCompNoDescRequestCmd
}

// complete handles a request from a completion script. args holds the request command, followed by
// the words up to the cursor.
func complete(ctx context.Context, args []string, p Process, own []*Command) error {
	switch args[0] {
	case askPlain:
		_, err := io.WriteString(p.Stdout, strings.Join(append(candidates(ctx, args[1:], p, own), ""), "\n"))
		return err
	case askDescribed:
		return suggest(ctx, cobra.ShellCompRequestCmd, args[1:], p, own)
	}
	return suggest(ctx, args[0], args[1:], p, own)
}

// completionCandidates returns the completions of the last word.
func candidates(ctx context.Context, words []string, p Process, own []*Command) []string {
	var out strings.Builder
	if p.Stdout = &out; suggest(ctx, cobra.ShellCompNoDescRequestCmd, words, p, own) != nil {
		return nil
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	found := slices.Compact(slices.Sorted(slices.Values(lines[:len(lines)-1]))) // the last line is the directive
	return slices.DeleteFunc(found, func(s string) bool { return !strings.HasPrefix(s, words[len(words)-1]) })
}

// runCompletion has cobra handle a completion request.
func suggest(ctx context.Context, request string, words []string, p Process, own []*Command) error {
	if len(words) == 0 {
		return Usagef("missing argument WORD (usage: pharos %s WORD...)", request)
	}
	ctx, cancel := context.WithTimeout(ctx, completeWithin)
	defer cancel()
	t := newCommandTree(p, own)
	m := t.locate(words[:len(words)-1], false)
	if m.onlyLeads() && !m.open { // cobra offers no subcommands after a flag
		m.rest = m.words
	}
	m.offerNames(ctx)
	t.root().SetArgs(slices.Concat([]string{request}, m.args(), words[len(words)-1:]))
	return t.root().ExecuteContext(ctx)
}

// registerCompletions enables completion of the command's flag values and arguments.
func (b *binding) offerNames(ctx context.Context) {
	offer := func(what, begun string) ([]string, cobra.ShellCompDirective) {
		names := namesOf(ctx, b.call, what)
		if len(names) == 0 {
			return nil, cobra.ShellCompDirectiveDefault
		}
		names = slices.DeleteFunc(names, func(s string) bool { return !strings.HasPrefix(s, begun) || s != Printable(s) })
		return slices.Compact(slices.Sorted(slices.Values(names))), cobra.ShellCompDirectiveNoFileComp
	}
	b.Flags().VisitAll(func(f *pflag.Flag) {
		f.Hidden = false
		_ = b.RegisterFlagCompletionFunc(f.Name, func(_ *cobra.Command, _ []string, begun string) ([]string, cobra.ShellCompDirective) {
			return offer("-"+f.Name, begun)
		}) // cannot fail: the flag exists and is not yet registered
	})
	b.ValidArgsFunction = func(_ *cobra.Command, given []string, begun string) ([]string, cobra.ShellCompDirective) {
		args := strings.Fields(b.row.Args)
		if len(given) >= len(args) && !strings.Contains(b.row.Args, "...") {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		b.call.Args = given
		what := strings.Trim(args[min(len(given), len(args)-1)], "[].")
		if what == "NAME" || what == "ID" {
			what = strings.Fields(b.row.Name)[0] + " " + what
		}
		return offer(what, begun)
	}
}

// completionValues returns the possible values of a flag or argument. It ignores errors, which a
// shell cannot use.
func namesOf(ctx context.Context, c *Call, what string) []string {
	switch what {
	case "-output":
		return []string{"json", "name", "yaml"}
	case "-type":
		if c.command.Name == "receiver set" {
			return strings.Split(receiverTypes, ", ")
		}
		return strings.Split(configTypes, ", ")
	case "-profile", "PROFILE":
		if all, err := loadProfiles(c.Process); err == nil {
			return slices.Collect(maps.Keys(all.Profiles))
		}
	}
	if c.connect() != nil {
		return nil
	}
	switch what {
	case "-namespace", "namespace ID":
		all, _ := c.Client.Namespaces(ctx)
		return mapped(all, func(n client.Namespace) string { return n.ID })
	case "config NAME":
		all, _ := c.Client.Configs(ctx, configKey(c, ""))
		return mapped(all, func(x client.Config) string { return x.DataID })
	case "service NAME", "SERVICE":
		all, _ := c.Client.Services(ctx, serviceKey(c))
		return mapped(all, func(s client.Service) string { return s.Name })
	case "KIND/NAME":
		return rolloutNames(ctx, c)
	case "IP:PORT":
		all, _ := c.Client.Instances(ctx, serviceKey(c), "")
		return mapped(all, addressOf)
	case "user NAME":
		all, _ := c.Client.Users().List(ctx)
		return mapped(all, func(u client.User) string { return u.Name })
	case "rule NAME":
		all, _ := findRules(ctx, c)
		return mapped(all, func(r client.ListedRule) string { return r.DataID })
	case "receiver NAME":
		all, _ := findReceivers(ctx, c)
		return mapped(all, func(r alarm.ReceiverView) string { return r.Name })
	case "ZONE":
		all, _ := c.Client.DNS().Zones(ctx)
		return mapped(all, func(z client.Zone) string { return z.Name })
	}
	return nil
}
