package manual

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// Shell runs commands in a temporary home directory, with pharos on the PATH.
type Shell struct {
	Home   string
	Server *server.Server // replaces the default address; nil if the commands start their own server
	Env    []string       // extra variables, as "KEY=value"

	tb testing.TB
}

// NewShell returns a shell that is not logged in. For a page, use AfterQuickStart instead, unless
// the page itself creates the administrator.
func NewShell(tb testing.TB, s *server.Server, env ...string) *Shell {
	tb.Helper()
	need.Program(tb, "bash")
	sh := &Shell{Home: tb.TempDir(), Server: s, Env: env, tb: tb}
	if err := os.Symlink(server.Binary(tb), filepath.Join(sh.Home, "pharos")); err != nil {
		tb.Fatal(err)
	}
	return sh
}

// AfterQuickStart runs the quick start's login and token commands against s, and returns the
// logged-in shell. PASSWORD holds the administrator's password, and TOKEN the token.
//
// An open server would hide an example that lacks credentials. The options of s must therefore set
// DefaultAuth, or the mode that the page selects.
func AfterQuickStart(tb testing.TB, s *server.Server) *Shell {
	tb.Helper()
	if s.ObservesByDefault() {
		tb.Fatal("the server admits callers without credentials, unlike a reader's server; set DefaultAuth in its options")
	}
	page := Text(tb, "quickstart.md#Create the administrator")
	login := regexp.MustCompile(`echo '([^']+)' \| pharos login --create-admin`).FindStringSubmatch(page)
	token := regexp.MustCompile(`\$ export TOKEN=.*\n.*`).FindString(page)
	if login == nil || token == "" {
		tb.Fatal("docs/quickstart.md does not create the administrator and a token")
	}
	sh := NewShell(tb, s, "PASSWORD="+login[1])
	sh.Await("$ " + login[0] + " 2>&1 | tail -n 2\nCreated the administrator nacos.\nlogged in as …\n" + token)
	return sh
}

// Getenv returns the value of a variable in Env.
func (sh *Shell) Getenv(name string) string {
	for _, variable := range slices.Backward(sh.Env) {
		if value, ok := strings.CutPrefix(variable, name+"="); ok {
			return value
		}
	}
	return ""
}

// Environ returns the complete environment of the shell's commands.
func (sh *Shell) Environ() []string {
	env := []string{
		"HOME=" + sh.Home, "TMPDIR=" + sh.Home, "PATH=" + sh.Home + ":" + os.Getenv("PATH"),
		"PHAROS_OUTBOUND_ALLOW=loopback", server.CoverEnv(),
	}
	if sh.Server != nil {
		env = append(env, "PHAROS_SERVER="+sh.Server.URL(""))
	}
	return append(env, sh.Env...)
}

// progressLine matches the lines that a command prints only if it takes longer than a second.
var progressLine = regexp.MustCompile(`(?m)^[A-Z][a-z ]+ \d+ (of \d+|MiB) \.\.\.\n`)

// Output runs a script and returns its combined output without progress lines and the final newline.
// If the script fails, the result ends with a line such as "exit status 1".
func (sh *Shell) Output(script string) string {
	ctx, cancel := context.WithTimeout(sh.tb.Context(), wait.Limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", sh.replaceAddress(script))
	cmd.Dir, cmd.Env = sh.Home, sh.Environ()
	server.InGroup(cmd)
	out, err := cmd.CombinedOutput()
	text := strings.TrimSuffix(progressLine.ReplaceAllString(string(out), ""), "\n")
	if err != nil {
		return strings.TrimPrefix(text+"\n"+err.Error(), "\n")
	}
	return text
}

func (sh *Shell) replaceAddress(text string) string {
	if sh.Server == nil {
		return text
	}
	return strings.NewReplacer("localhost:8848", sh.Server.Addr(), "127.0.0.1:8848", sh.Server.Addr()).Replace(text)
}

// Run runs each "$ " command of a transcript once. Its Output must match the lines that follow it.
// Lines that start with # are comments. A command that ends with & runs until the test ends.
// A command of the form export NAME=$(…) sets the variable for all later commands.
func (sh *Shell) Run(transcript string) {
	sh.tb.Helper()
	for _, step := range sh.steps(transcript) {
		if err := sh.runStep(step); err != nil {
			sh.tb.Error(err)
		}
	}
}

// Await is like Run, but repeats each command until its output matches.
func (sh *Shell) Await(transcript string) {
	sh.tb.Helper()
	for _, step := range sh.steps(transcript) {
		wait.Eventually(sh.tb, func() error { return sh.runStep(step) })
	}
}

// steps splits a transcript into commands, each followed by its expected output.
func (sh *Shell) steps(transcript string) []string {
	sh.tb.Helper()
	steps := strings.Split("\n"+regexp.MustCompile(`(?m)^#.*\n`).ReplaceAllString(transcript, ""), "\n$ ")[1:]
	if len(steps) == 0 {
		sh.tb.Fatal("the transcript has no commands")
	}
	return steps
}

// exportCommand matches a command that only stores the output of another command in a variable.
var exportCommand = regexp.MustCompile(`^export (\w+)=\$\([^()]*\)$`)

func (sh *Shell) runStep(step string) error {
	line, want, _ := strings.Cut(strings.TrimSpace(sh.replaceAddress(step)), "\n")
	if background, ok := strings.CutSuffix(line, " &"); ok {
		server.Spawn(sh.tb, sh.Home, "env", slices.Concat([]string{"-i"}, sh.Environ(), []string{"bash", "-c", "exec env " + background})...)
		return nil
	}
	script, saved := line, filepath.Join(sh.Home, ".exported")
	export := exportCommand.FindStringSubmatch(line)
	if export != nil {
		script += fmt.Sprintf(`; printf %%s "$%s" >%q`, export[1], saved)
	}
	if got := sh.Output(script); !Matches(want, got) {
		return fmt.Errorf("$ %s\n%s\nwant\n%s", line, got, want)
	}
	if export != nil {
		value, err := os.ReadFile(saved)
		if err != nil {
			return fmt.Errorf("read the exported variable: %w", err)
		}
		sh.Env = append(sh.Env, export[1]+"="+string(value))
	}
	return nil
}
