package main

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write docs/reference/commands.md")

const referenceIntro = `# Commands

<!-- Generated from the help texts by: go test ./cmd/pharos -run TestReference -update -->

This page lists every command. [Command line](../cli.md) explains profiles, output formats and exit codes.
` + "To print the full help of a command, add `-h` or `--help`, or run `pharos help COMMAND`.\n"

// helpFlag is a flag in a help text. Commands share a flag only if its description is the same.
type helpFlag struct{ name, syntax, text string }

func (f helpFlag) inert() bool { return strings.HasPrefix(f.text, "has no effect") }

func parseFlags(lines []string) (flags []helpFlag) {
	for _, line := range lines {
		syntax, text, _ := strings.Cut(line, "  ")
		if name := strings.Fields(syntax[strings.Index(syntax, "--"):])[0]; name != "--help" {
			flags = append(flags, helpFlag{name, syntax, strings.TrimSpace(text)})
		}
	}
	return flags
}

// commandHelp is the parsed help text of a command and its subcommands.
type commandHelp struct {
	path, summary string
	titles        []string            // section titles in order, such as "Usage:"
	sections      map[string][]string // lines by title
	flags         []helpFlag
	children      []*commandHelp
}

func readHelp(t *testing.T, words ...string) *commandHelp {
	t.Helper()
	summary, rest, _ := strings.Cut(dryRun(t, append([]string{"help"}, words...)...), "\n\nUsage:")
	c := &commandHelp{
		path:     strings.Join(append([]string{"pharos"}, words...), " "),
		summary:  strings.TrimSuffix(summary, ".") + ".",
		sections: map[string][]string{},
	}
	for section := range strings.SplitSeq("Usage:"+rest, "\n\n") {
		title, body, _ := strings.Cut(section, "\n")
		c.titles = append(c.titles, title)
		for line := range strings.Lines(body) {
			c.sections[title] = append(c.sections[title], strings.TrimSpace(line))
		}
	}
	if c.sections["Examples:"] == nil {
		t.Errorf("%s has no example", c.path)
	}
	c.flags = parseFlags(c.sections["Flags:"])
	for _, word := range subcommands(t, words) {
		if word != "help" {
			c.children = append(c.children, readHelp(t, append(slices.Clone(words), word)...))
		}
	}
	return c
}

// allFlags returns the distinct flags of c and its subcommands.
func (c *commandHelp) allFlags() []helpFlag {
	flags := slices.Clone(c.flags)
	for _, child := range c.children {
		flags = append(flags, child.allFlags()...)
	}
	slices.SortFunc(flags, func(a, b helpFlag) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
	return slices.Compact(flags)
}

// sharedFlags returns the flags that occur under at least n children of c, except for the described flags.
func (c *commandHelp) sharedFlags(n int, described []helpFlag) []helpFlag {
	uses := map[helpFlag]int{}
	for _, child := range c.children {
		for _, f := range child.allFlags() {
			uses[f]++
		}
	}
	return slices.DeleteFunc(c.allFlags(), func(f helpFlag) bool { return uses[f] < n || slices.Contains(described, f) })
}

// links returns links to the subcommands in a section of the help text.
func (c *commandHelp) links(title string) string {
	var links []string
	for _, line := range c.sections[title] {
		name, _, _ := strings.Cut(line, " ")
		if i := slices.IndexFunc(c.children, func(child *commandHelp) bool { return child.path == c.path+" "+name }); i >= 0 {
			links = append(links, "[`"+name+"`]("+c.children[i].anchor()+")")
		}
	}
	return strings.Join(links, ", ")
}

func (c *commandHelp) anchor() string { return "#" + strings.ReplaceAll(c.path, " ", "-") }

func describeFlags(flags []helpFlag) (lines []string) {
	for _, f := range flags {
		lines = append(lines, "- `"+f.syntax+"`: "+f.text)
	}
	return lines
}

// referencePage is Markdown with an empty line before each block.
type referencePage struct {
	strings.Builder
	server, common []helpFlag // described at the top of the page
}

func (p *referencePage) block(lines ...string) {
	if len(lines) > 0 {
		p.WriteString("\n" + strings.Join(lines, "\n") + "\n")
	}
}

// flagLines describes the flags of c that no other section describes, and links to the rest.
func (p *referencePage) flagLines(c *commandHelp, parent string, shared []helpFlag) []string {
	own := slices.Clone(c.flags)
	var links []string
	for _, list := range []struct {
		link  string
		flags []helpFlag
	}{{"[Shared flags](" + parent + ")", shared}, {"[Server flags](#server-flags)", p.server}, {"[Common flags](#common-flags)", p.common}} {
		var names []string
		for _, f := range list.flags {
			if i := slices.Index(own, f); i >= 0 {
				own, names = slices.Delete(own, i, i+1), append(names, "`"+f.name+"`")
				if f.inert() {
					names[len(names)-1] += " (no effect)"
				}
			}
		}
		if slices.Equal(list.flags, p.server) && len(names) == len(p.server) {
			links = append(links, "- "+list.link)
		} else if names != nil {
			links = append(links, "- "+list.link+": "+strings.Join(names, ", "))
		}
	}
	return append(describeFlags(own), links...)
}

// command writes the section of c. The section with the anchor parent describes the shared flags.
func (p *referencePage) command(c *commandHelp, parent string, shared []helpFlag) {
	p.block(strings.Repeat("#", max(len(strings.Fields(c.path)), 2)) + " " + c.path)
	text := []string{c.summary}
	usage := strings.TrimSuffix(c.sections["Usage:"][0], " [flags]")
	if usage != c.path {
		text = append(text, "Usage: `"+usage+"`.")
	}
	for _, names := range c.sections["Aliases:"] {
		text = append(text, "Aliases: `"+strings.Join(strings.Split(names, ", ")[1:], "`, `")+"`.")
	}
	if links := c.links("Available Commands:"); links != "" {
		text = append(text, "Subcommands: "+links+".")
	}
	p.block(text...)
	p.block(p.flagLines(c, parent, shared)...)
	// Omit an example that only repeats the heading, and the examples of a group, whose subcommands have their own.
	if examples := strings.Join(c.sections["Examples:"], "\n"); examples != c.path && (c.children == nil || c.flags != nil) {
		p.block("```sh", examples, "```")
	}
}

func reference(t *testing.T) string {
	t.Helper()
	root := readHelp(t)
	p := referencePage{server: readHelp(t, "serve").flags}
	p.common = root.sharedFlags(3, p.server)
	p.WriteString(referenceIntro)
	var index []string
	for _, title := range root.titles {
		if links := root.links(title); links != "" {
			index = append(index, "- **"+title+"** "+links)
		}
	}
	p.block(index...)
	p.block("## Global flags\n\nEvery command that calls a server accepts these flags.")
	p.block(describeFlags(parseFlags(readHelp(t, "doctor").sections["Global Flags:"]))...)
	p.block("## Common flags\n\nEach command lists the common flags that it accepts. `--yes` is marked \"no effect\" if the command does not prompt.")
	p.block(describeFlags(slices.DeleteFunc(slices.Clone(p.common), helpFlag.inert))...)
	p.block("## Server flags\n\nThe server and the commands that read its [settings](settings.md) accept these flags.")
	p.block(describeFlags(p.server)...)
	p.command(root, "", nil)
	for _, c := range root.children {
		p.command(c, "", nil)
		shared := c.sharedFlags(2, slices.Concat(p.server, p.common))
		if len(shared) > 0 {
			p.block("Shared flags, for the subcommands that list them:")
			p.block(describeFlags(shared)...)
		}
		for _, child := range c.children {
			if child.children != nil {
				t.Errorf("%s has subcommands, but the page has only two levels", child.path)
			}
			p.command(child, c.anchor(), shared)
		}
	}
	return p.String()
}

// TestReference keeps docs/reference/commands.md equal to the help texts.
func TestReference(t *testing.T) {
	const file = "../../docs/reference/commands.md"
	page := reference(t)
	if *update {
		if err := os.WriteFile(file, []byte(page), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if old, err := os.ReadFile(file); err != nil || string(old) != page {
		t.Errorf("docs/reference/commands.md is stale: run go test ./cmd/pharos -run TestReference -update (%v)", err)
	}
}
