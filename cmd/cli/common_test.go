package cli

import (
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestDaysInDurations(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"2d": 2 * day, "1w": 7 * day, "1.5d": 36 * time.Hour, "1d12h30m": day + 750*time.Minute, "-1d1h": -25 * time.Hour, "90m": 90 * time.Minute,
		"d": 0, "2days": 0, "1d-1h": 0, "999999999d": 0, "2": 0,
	} {
		if got, err := parseDuration(text); got != want || (err != nil) != (want == 0) {
			t.Errorf("%s is %v, %v", text, got, err)
		}
	}
	for _, cmd := range commands() {
		c := cmd.newCall(Process{})
		c.flags.VisitAll(func(f *flag.Flag) {
			if v, ok := f.Value.(flag.Getter); ok && f.Value.Set("1h") == nil && v.Get() == time.Hour && (f.Value.Set("1d") != nil || v.Get() != day) {
				t.Errorf("%s --%s takes no days", cmd.Name, f.Name)
			}
		})
	}
}

func TestProgressCounter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		c := &Call{Stderr: &out}
		for range withProgress(c, "Few", make([]int, 3)) {
			time.Sleep(time.Minute)
		}
		for range withProgress(c, "Quick", make([]int, 90)) {
			time.Sleep(10 * time.Millisecond)
		}
		for range withProgress(c, "Slow", make([]int, 50)) {
			time.Sleep(100 * time.Millisecond)
		}
		p := c.newProgress("Got")
		time.Sleep(time.Second)
		_, _ = p.Write(make([]byte, 3<<20))
		if want := "Slow 10 of 50 ...\nSlow 20 of 50 ...\nSlow 40 of 50 ...\nGot 3 MiB ...\n"; out.String() != want {
			t.Errorf("got\n%swant\n%s", &out, want)
		}
	})
}

// literals returns the string literals in the given repository directories, with their positions.
func literals(t *testing.T, dirs ...string) map[string]string {
	t.Helper()
	found, files := map[string]string{}, token.NewFileSet()
	visit := func(n ast.Node) bool {
		if x, ok := n.(*ast.BasicLit); ok && x.Kind == token.STRING {
			text, _ := strconv.Unquote(x.Value)
			found[text] = files.Position(x.Pos()).String()
		}
		return true
	}
	for _, dir := range dirs {
		err := filepath.WalkDir(filepath.Join("..", "..", dir), func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
				return err
			}
			f, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
			if err == nil {
				ast.Inspect(f, visit)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return found
}

// vocabulary holds the commands and flags that a message may mention.
type vocabulary struct {
	flags map[string][]string // by command
	local map[string]string   // string literals of the local commands, including names and flags
}

func (v vocabulary) isLocal(name string) bool { return v.local[name] != "" }

func (v vocabulary) hasFlag(name string) bool {
	for _, flags := range v.flags {
		if slices.Contains(flags, name) {
			return true
		}
	}
	return v.isLocal(name) || v.isLocal("--"+name)
}

// hasCommand reports whether first and second name a command that has the given flag, if any.
func (v vocabulary) hasCommand(first, second, option string) bool {
	name := strings.TrimSpace(first + " " + second)
	for _, command := range []string{name, first} {
		if flags, ok := v.flags[command]; ok {
			return option == "" || slices.Contains(flags, option) || (v.isLocal(first) && v.isLocal(option))
		}
	}
	for command := range v.flags {
		if strings.HasPrefix(command, first+" ") { // a command group may be followed only by a subcommand
			return second == ""
		}
	}
	for text := range v.local {
		if text == first || (strings.HasPrefix(text, first+" ") && len(strings.Fields(text)) == 2) {
			return true
		}
	}
	return false
}

func TestMessagesMentionExistingCommands(t *testing.T) {
	v := vocabulary{map[string][]string{"help": nil}, literals(t, "cmd/pharos", "cmd/settings")}
	for _, cmd := range commands() {
		cmd.newCall(Process{}).flags.VisitAll(func(f *flag.Flag) { v.flags[cmd.Name] = append(v.flags[cmd.Name], f.Name) })
	}
	v.flags["rollout undo"] = v.flags["rollout rollback"] // the server suggests this alias, which older clients also accept
	command := regexp.MustCompile("(?:^|[ \"`(])pharos ([a-z][a-z-]*)(?: ([a-z][a-z-]*))?(?: --([a-z-]+))?")
	option := regexp.MustCompile("[ `(]--([a-z][a-z-]*)")
	others := regexp.MustCompile(`^pharos (is|serves|console session|token key)|--data-urlencode|--no-paginate|\b(git|curl|complete|compadd|commandline) `) // not messages, or about other programs
	for text, place := range literals(t, "cmd", "service", "controller", "middleware") {
		if others.MatchString(text) {
			continue
		}
		for _, m := range command.FindAllStringSubmatch(text, -1) {
			if !v.hasCommand(m[1], m[2], m[3]) {
				t.Errorf("%s: there is no %s", place, strings.TrimSpace(m[0]))
			}
		}
		for _, m := range option.FindAllStringSubmatch(text, -1) {
			if !v.hasFlag(m[1]) && m[1] != "help" {
				t.Errorf("%s: no command has --%s", place, m[1])
			}
		}
	}
	if v.hasCommand("config", "publish", "") || v.hasCommand("config", "get", "draft") || v.hasCommand("confg", "", "") || v.hasFlag("drafty") {
		t.Error("the check passes what does not exist")
	}
}
