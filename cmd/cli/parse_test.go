package cli

import (
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// describeParse returns the command, arguments and flags that a command line parses to.
func describeParse(args ...string) string {
	var out strings.Builder
	cmd, c, err := parse(args, Process{Stdout: &out}, nil)
	switch {
	case err != nil:
		return fmt.Sprintf("%d %v", ExitCode(err), err)
	case cmd == nil:
		return out.String()
	}
	parts := []string{fmt.Sprintf("%s %q", cmd.Name, c.Args)}
	c.flags.Visit(func(f *flag.Flag) { parts = append(parts, f.Name+"="+f.Value.String()) })
	return strings.Join(parts, " ")
}

// Each line of the table is a command of that release, its arguments, and each of its flags with a value.
func TestSpellingsOf66254ba(t *testing.T) {
	table, err := os.ReadFile("testdata/66254ba.txt")
	if err != nil {
		t.Fatal(err)
	}
	renamed := strings.NewReplacer("draft", "change-request", "rollout all", "rollout promote", "rollout hold", "rollout pause", "rollout back", "rollout rollback", "config rollback", "config restore", "rollout widen", "rollout set")
	const shared = "server=-x user=-x profile=-x ca=-x timeout=1m0s namespace=-x group=-x o=json "
	for line := range strings.Lines(string(table)) {
		columns := strings.Split(line, "|")
		name, args := strings.Fields(columns[0]), strings.Fields(columns[1])
		flags := strings.Fields(strings.ReplaceAll(shared+columns[2], "draft=", "propose="))
		parsed := slices.Clone(flags)
		slices.SortFunc(parsed, func(a, b string) int {
			return strings.Compare(a[:strings.IndexByte(a, '=')], b[:strings.IndexByte(b, '=')])
		})
		want := fmt.Sprintf("%s %q %s", renamed.Replace(strings.Join(name, " ")), args, strings.Join(parsed, " "))
		for _, dashes := range []string{"-", "--"} {
			var joined, apart []string
			for _, f := range flags {
				joined = append(joined, dashes+f)
				apart = append(apart, strings.Split(dashes+strings.TrimSuffix(f, "=true"), "=")...)
			}
			for _, line := range [][]string{slices.Concat(name, args, joined), slices.Concat(name, apart, []string{"--"}, args), slices.Concat(joined, name, args)} {
				if got := describeParse(line...); got != want {
					t.Errorf("%s\nis   %s\nwant %s", line, got, want)
				}
			}
		}
	}
}

func TestSpellings(t *testing.T) {
	for line, want := range map[string]string{
		"config get a -n x -g y":             `config get ["a"] group=y namespace=x`,
		"config get --n=x a --g y --o json":  `config get ["a"] group=y namespace=x o=json`,
		"config get a -n=":                   `config get ["a"] namespace=`,
		"config get a -o=json":               `config get ["a"] o=json`,
		"config get a -ojson":                `config get ["a"] o=json`,
		"config get a --output yaml":         `config get ["a"] o=yaml`,
		"config get help":                    `config get ["help"]`,
		"config set -- -yes -":               `config set ["-yes" "-"]`,
		"config set a -f -":                  `config set ["a" "-"] file=-`,
		"config delete a -- -h --":           `config delete ["a" "-h" "--"]`,
		"config apply d -yes=false":          `config apply ["d"] yes=false`,
		"config apply d --note -yes":         `config apply ["d"] note=-yes`,
		"config apply d --note --help":       `config apply ["d"] note=--help`,
		"config apply -y --prune -f d":       `config apply ["d"] file=d prune=true yes=true`,
		"-n config service list":             `service list [] namespace=config`,
		"config -n get list":                 `config list [] namespace=get`,
		"migrate --check":                    `migrate [] check=true`,
		"--check tcp:1 dns set z n A v":      `dns set ["z" "n" "A" "v"] check=tcp:1`,
		"config help":                        "pharos config set",
		"config -help":                       "pharos config set",
		"help config":                        "pharos config set",
		"help config set":                    "--md5 digest",
		"config set --h":                     "-n, --namespace id",
		"help":                               "Configs and services:",
		"confg list":                         `2 unknown command "confg" for "pharos"; did you mean "config"?`,
		"-n dev confg list":                  `2 unknown command "confg"`,
		"help confg":                         `2 unknown command "confg"`,
		"confg -h":                           `2 unknown command "confg"`,
		"config rm a":                        `2 unknown command "rm" for "pharos config"; did you mean "delete"?`,
		"service":                            `2 missing command for "pharos service"; available commands: delete, `,
		"config get a b":                     `2 unexpected argument "b" (usage: pharos config get NAME)`,
		"config set a":                       "2 missing argument FILE (usage: pharos config set NAME FILE)",
		"config delete":                      "2 missing argument NAME (",
		"draft submit -f a":                  "2 missing argument NAME (usage: pharos change-request submit NAME [FILE])",
		"rollout undo config/a --propose":    `rollout rollback ["config/a"] propose=true`,
		"config rollback a -propose=false":   `config restore ["a"] propose=false`,
		"config delete a --note --draft":     `config delete ["a"] note=--draft`,
		"config delete a --draft":            "2 unknown flag: --draft",
		"cr get a":                           `change-request get ["a"]`,
		"-n all rollout all service/all":     `rollout promote ["service/all"] namespace=all`,
		"-y config delete a":                 `config delete ["a"] yes=true`,
		"-namespace dev config get a":        `config get ["a"] namespace=dev`,
		"config get draft":                   `config get ["draft"]`,
		"help cr approve":                    "pharos change-request approve ID",
		"config list -oname":                 `config list [] o=name`,
		"config delete a -o name":            "2 -o name is supported only by list commands",
		"config get a -o xml":                "2 -o must be json, yaml or name",
		"config get a -n":                    "2 flag needs an argument",
		"config get a --timeout soon":        `2 invalid argument "soon"`,
		"config get a -namespce x":           "2 unknown flag: --namespce; did you mean --namespace?",
		"config get a -note=x":               "2 unknown flag: --note",
		"config get a -x":                    "2 unknown shorthand flag",
		"config get a -ü":                    "2 unknown flag",
		"config get a -=":                    "2 unknown shorthand flag",
		"config get a ---n x":                "2 bad flag syntax",
		"instance weight a 10.0.0.1:80 -1.5": "2 unknown flag",
	} {
		if got := describeParse(strings.Fields(line)...); got != want && (strings.Contains(want, "[\"") || !strings.Contains(got, want)) {
			t.Errorf("%s\nis   %s\nwant %s", line, got, want)
		}
	}
}

func TestRepeatedFlagDropsNoValue(t *testing.T) {
	for line, want := range map[string]string{
		"user create ann --role a --role b":           `"--role" flag: the flag already has another value; give it once, and separate the values with commas;`,
		"-n dev config delete a --namespace prod":     "already has another value; give it once;",
		"config delete a -n= -n prod":                 "already has another value",
		"config apply d --dry-run --dry-run=false":    "already has another value",
		"config set a -f one -f two":                  "already has another value",
		"-n dev config delete a -n dev -y --yes":      `config delete ["a"] namespace=dev yes=true`,
		"config get a --timeout 60s --timeout 1m":     `config get ["a"] timeout=1m0s`,
		"api /v1/x -f a=1 -f b=2 -H a:1 --header b:2": `api ["/v1/x"] header=a:1 b:2 raw-field=a=1 b=2`,
	} {
		got := describeParse(strings.Fields(line)...)
		if got != want && (!strings.HasPrefix(got, "2 ") || !strings.Contains(got, want)) {
			t.Errorf("%s\nis   %s\nwant %s", line, got, want)
		}
	}
}

func TestSuggestionsNeverHaveTheOppositeEffect(t *testing.T) {
	for line, want := range map[string]string{
		"undrain": "", "config unset": "", "config reset": "", "config xport": "", "config let": "", "instance unable": "",
		"rollout unpause": "", "rollout resume": "", "rollout demote": "", "rollout stop": "", "rollout add": "", "rollout stat": "",
		"cr unapprove": "", "cr unrequire": "", "user ungrant": "", "log": "", "config apply d --noprune": "", "config apply d --no-dry-run": "",

		"config undo": `"restore"?`, "rollout abort": `"rollback"?`, "rollout udno": `"rollback"?`, "rollout bak": `"rollback"?`, "logoff": `"logout"?`,
		"config del": `"delete"?`, "config hist": `"history"?`, "configs": `"config"?`, "drafts": `"change-request"?`, "alerts": `"alarm"?`,
	} {
		got := describeParse(strings.Fields(line)...)
		if _, suggestion, _ := strings.Cut(got, "did you mean "); !strings.HasPrefix(got, "2 unknown ") || suggestion != want {
			t.Errorf("%s: %s; want the suggestion %s", line, got, want)
		}
	}
}

func TestDestructiveCommandsAcceptYes(t *testing.T) {
	const harmless = "list get diff compare watch export history show verify save create unlock status start presets policies silences permissions " +
		"submit require grant enable use login whoami changes doctor bundle test missing search listeners drains extend"
	for _, cmd := range commands() {
		noun, _, _ := strings.Cut(cmd.Name, " ")
		exempt := slices.Contains(strings.Fields(harmless), cmd.verb()) || noun == "completion" || noun == "explain"
		if !exempt && cmd.newCall(Process{}).flags.Lookup("yes") == nil {
			t.Errorf("%s does not accept --yes", cmd.Name)
		}
	}
}

func TestEveryCommandHasValidExamples(t *testing.T) {
	call, word := regexp.MustCompile(`pharos ([^|<>)#]+)`), regexp.MustCompile(`'[^']*'|\S+`)
	for _, b := range newCommandTree(Process{}, nil)[1:] {
		name := b.def.Name
		if help := describeParse(strings.Fields(name + " -h")...); b.Short == "" || !strings.Contains(help, "Examples:") {
			t.Errorf("%s needs a summary, and a line in examples.go:\n%s", name, help)
		}
		for line := range strings.Lines(b.Example) {
			args := word.FindAllString(call.FindStringSubmatch(line)[1], -1)
			if got := describeParse(args...); !strings.HasPrefix(got, name+" ") {
				t.Errorf("%s: %s is %s", name, line, got)
			}
		}
	}
}

func TestProgressLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var screen strings.Builder
		c := &Call{Stdout: io.Discard, Stderr: &screen}
		_, done := startProgressLine(t.Context(), c)
		line := c.Stderr.(progressWriter).line
		after := func(d time.Duration, want string) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			line.mu.Lock() // orders this read before the next draw
			defer line.mu.Unlock()
			if screen.String() != want {
				t.Errorf("%q, want %q", &screen, want)
			}
			screen.Reset()
		}
		const shown, erased = "\rWorking, 1s ", "\r            \r"
		after(900*time.Millisecond, "")
		after(100*time.Millisecond, shown)
		_, _ = io.WriteString(c.Stderr, "Apply? ")
		after(time.Minute, erased+"Apply? ")
		line.onRequest()
		after(time.Second, shown)
		_ = c.Printf("a content without an end of line")
		line.onRequest()
		after(time.Minute, erased)
		_ = c.Printf("\n")
		after(time.Second, shown)
		done()
		after(time.Minute, erased)
	})
}
