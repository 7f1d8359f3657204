package main

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	suggestedCommand = regexp.MustCompile("\\bpharos ([a-z][^\"`\\\\;#(]*)")
	// Matches SQL and shell commands that delete data.
	foreignDeletion = regexp.MustCompile("(?:[Rr]un:?|with|执行|运行) [\\\\\"`]*(?:DELETE|DROP|TRUNCATE|UPDATE|rm) |\\brm -[rf]|curl .*-X ?DELETE")
	textSource      = regexp.MustCompile(`\.(go|tsx?|yml|json|txt)$`)
	notShown        = regexp.MustCompile(`_test\.go$|\.test\.ts|/testdata/|^cmd/cli/examples\.go$`)
	notAdvice       = regexp.MustCompile(`^\s*(//|/?\*|Example:)|Program: `)
)

// safeWithoutPreview lists the destructive commands that may be suggested in full, with the reason.
var safeWithoutPreview = map[string]string{
	"app rotate":             "ends no password that clients use, unless it gets --force",
	"config repair":          "it resends the current values, and stores nothing",
	"database take-over":     "prompts for confirmation, and saves the copy that it replaces",
	"migrate":                "fails without the source, which messages do not fill in",
	"recover":                "is a preview unless it gets the index that the preview prints",
	"storage restore":        "writes only to empty storage",
	"storage reset-password": "runs only while the server is stopped, and prints the new password",
	"user edit":              "opens an editor, and changes nothing until the user saves",
	"user password":          "prompts for the new password",
	"login-policy set":       "only marks the account that the user names",
}

// commandTable maps the name of each command and command group to its help.
type commandTable map[string]string

func loadCommandTable(t *testing.T) commandTable {
	t.Helper()
	table := commandTable{}
	var add func(words ...string)
	add = func(words ...string) {
		for _, word := range subcommands(t, words) {
			if name := append(slices.Clone(words), word); word != "help" {
				table[strings.Join(name, " ")] = dryRun(t, append([]string{"help"}, name...)...)
				add(name...)
			}
		}
	}
	add()
	table["rollout undo"] = dryRun(t, "help", "rollout", "undo") // the server suggests this alias, which older clients also accept
	return table
}

// split separates a command line into the command's name, or "" if there is none, and its arguments.
func (table commandTable) split(line string) (name string, args []string) {
	words := strings.Fields(line)
	for n := min(2, len(words)); n > 0; n-- {
		if name := strings.Join(words[:n], " "); table[name] != "" {
			return name, words[n:]
		}
	}
	return "", nil
}

func (table commandTable) hasFlag(name, flag string) bool {
	_, flags, _ := strings.Cut(table[name], "\nFlags:")
	return regexp.MustCompile(`(?m)^ +(-\w, )?` + regexp.QuoteMeta(flag) + ` `).MatchString(flags)
}

// isDestructive relies on the rule that every destructive command accepts --yes.
func (table commandTable) isDestructive(name string) bool { return table.hasFlag(name, "--yes") }

// violation returns why a text is not safe to follow, or "".
func (table commandTable) violation(text string) string {
	mentions := func(word string) bool { return strings.Contains(text, word) } // much faster than the patterns
	if !slices.ContainsFunc([]string{"pharos ", "DELETE", "DROP", "TRUNCATE", "UPDATE", "rm "}, mentions) {
		return ""
	}
	if foreignDeletion.MatchString(text) {
		return "deletes without a preview"
	}
	for _, m := range suggestedCommand.FindAllStringSubmatch(text, -1) {
		name, args := table.split(m[1])
		needsArgument := regexp.MustCompile(`Usage:\n +pharos ` + name + ` [A-Z]`).MatchString(table[name])
		switch {
		case slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--") && !table.hasFlag(name, arg) }):
			return "unknown flag"
		case !table.isDestructive(name), safeWithoutPreview[name] != "", slices.Contains(args, "--dry-run"), slices.Contains(args, "--undo"):
		case len(args) == 0 && needsArgument: // only a name, which does nothing when pasted
		case len(args) == 1 && needsArgument && strings.HasPrefix(args[0], "--"):
		default:
			return "deletes without a preview"
		}
	}
	return ""
}

func TestSuggestedCommandsAreSafeToPaste(t *testing.T) {
	table := loadCommandTable(t)
	for text, want := range map[string]string{
		"run `pharos changes undo %s --dry-run`":       "",
		"remove it with `pharos cluster remove`":       "",
		"run `pharos changes undo %s`":                 "deletes without a preview",
		"run `pharos cluster remove {node}`":           "deletes without a preview",
		"run `pharos rollout undo %s`":                 "deletes without a preview",
		"run `pharos backup restore`":                  "deletes without a preview",
		"请执行 `DELETE FROM t`":                          "deletes without a preview",
		"run `pharos service delete {name} --dry-run`": "unknown flag",
	} {
		if got := table.violation(text); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
	root := os.DirFS("../..")
	for _, dir := range []string{"cmd", "consistency", "controller", "middleware", "persistence", "service", "scripts/monitoring", "ui/src"} {
		err := fs.WalkDir(root, dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !textSource.MatchString(path) || notShown.MatchString(path) {
				return err
			}
			source, err := fs.ReadFile(root, path)
			for i, line := range strings.Split(string(source), "\n") {
				if why := table.violation(line); why != "" && !notAdvice.MatchString(line) {
					t.Errorf("%s:%d: %s: %s", path, i+1, why, strings.TrimSpace(line))
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestExamplesPreviewAndDoNotSkipPrompts(t *testing.T) {
	table := loadCommandTable(t)
	for _, help := range table {
		_, examples, _ := strings.Cut(help, "\nExamples:\n")
		examples, _, _ = strings.Cut(examples, "\n\n")
		for line := range strings.Lines(examples) {
			_, line, _ = strings.Cut(line, "pharos ")
			name, args := table.split(line)
			skipsPreview := table.hasFlag(name, "--dry-run") && !slices.Contains(args, "--dry-run")
			if table.isDestructive(name) && safeWithoutPreview[name] == "" && (skipsPreview || slices.Contains(args, "-y") || slices.Contains(args, "--yes")) {
				t.Errorf("example is not safe to paste: pharos %s", line)
			}
		}
	}
}
