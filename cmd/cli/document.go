package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"unicode"

	"github.com/aymanbagabas/go-udiff"
	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/textfile"
)

// document is an editable text snapshot of a server resource.
type document struct {
	text    string // for a missing resource, the editor's initial content
	value   any    // structured form, printed if -o is given
	suffix  string // file extension, for syntax highlighting
	subject string // name used in confirmations
	missing error  // set if the resource does not exist; writing creates it

	// parse validates new text and returns it as the server would format it.
	parse func(ctx context.Context, text string) (string, error)
	// parseStructured, if set, is used instead of parse. It validates a parsed YAML or JSON file
	// and returns the text as the server would format it.
	parseStructured func(ctx context.Context, from sourceFile) (string, error)
	// write stores the result of parsing, unless the resource has changed since it was read.
	write func(ctx context.Context, text string) error
	// preview returns the server's preview of writing text, or nil if the server provides none. The
	// field is nil for resources that have no previews.
	preview func(ctx context.Context, text string) (*service.Preview, error)
}

// sourceFile is a parsed YAML or JSON file with line numbers.
type sourceFile struct {
	file string
	docs []*yaml.Node // at least one
	json []byte       // normalized content if the whole file is JSON
}

// errorAt returns an error located at path in the first document.
func (s sourceFile) errorAt(cause string, path ...string) textfile.Fault {
	return textfile.Fault{File: s.file, Line: textfile.Line(s.docs[0], path...), Cause: cause}
}

// checkSingleDocument returns an error if the file has more than one document.
func (s sourceFile) checkSingleDocument() error {
	if len(s.docs) == 1 {
		return nil
	}
	return textfile.Fault{File: s.file, Line: s.docs[1].Line, Cause: "a second YAML document starts here; the file must contain only one"}
}

func parseSource(ctx context.Context, name, file string) (sourceFile, error) {
	s := sourceFile{file: fileName(name)}
	text, err := textfile.Text(s.file, []byte(file))
	if err != nil {
		return s, err
	}
	switch s.docs, err = textfile.Documents(ctx, s.file, text); {
	case err != nil:
	case len(s.docs) == 0:
		err = textfile.Fault{File: s.file, Cause: "the file is empty"}
	case textfile.IsJSON(text):
		s.json, err = textfile.JSON(s.file, text)
	}
	return s, err
}

// parseText validates a file's text and returns it as the server would format it.
func (d *document) parseText(ctx context.Context, name, text string) (string, error) {
	if d.parseStructured == nil {
		return d.parse(ctx, text)
	}
	from, err := parseSource(ctx, name, text)
	if err != nil {
		return "", err
	}
	return d.parseStructured(ctx, from)
}

// stored returns the text stored on the server, or "" if the resource does not exist.
func (d *document) stored() string {
	if d.missing != nil {
		return ""
	}
	return d.text
}

// store writes the document and prints a confirmation.
func (d *document) store(ctx context.Context, c *Call, text string) error {
	if d.missing != nil {
		return c.reportSuccess(d.write(ctx, text), "%s created", d.subject)
	}
	return c.reportSuccess(d.write(ctx, text), "%s updated", d.subject)
}

// resourceKind generates the get, set, diff, edit, export and import commands for one kind of
// resource.
type resourceKind struct {
	name        string
	label       string // used in confirmations if it differs from name
	args        string // the arguments that identify a resource
	description string // used in help summaries
	flags       func(*flag.FlagSet)
	writeFlags  func(*flag.FlagSet)
	open        func(context.Context, *Call) (*document, error)
}

func (k resourceKind) newCommand(name, args, summary string, flags func(*flag.FlagSet), run func(context.Context, *Call, *document) error) *Command {
	return &Command{
		Name: k.name + " " + name, Args: k.args + args, Summary: fmt.Sprintf(summary, k.description), Flags: combineFlags(k.flags, flags),
		Run: func(ctx context.Context, c *Call) error {
			d, err := k.open(ctx, c)
			if err != nil {
				return err
			}
			d.subject = fmt.Sprintf("%s %q", cmp.Or(k.label, k.name), c.Args[strings.Count(k.args, " ")])
			return run(ctx, c, d)
		},
	}
}

func (k resourceKind) getCommand() *Command {
	return k.newCommand("get", "", "Print %s", nil, func(_ context.Context, c *Call, d *document) error {
		if d.missing != nil {
			return d.missing
		}
		return c.Print(d.value, func() error { return c.Printf("%s", d.text) })
	})
}

func (k resourceKind) setCommand() *Command {
	return k.newCommand("set", " FILE", "Set %s from a YAML or JSON file", k.writeFlags, func(ctx context.Context, c *Call, d *document) error {
		text, err := d.parseFile(ctx, c, c.Args[len(c.Args)-1])
		if err != nil || text == d.stored() {
			return c.reportSuccess(err, "%s unchanged", d.subject)
		}
		return d.store(ctx, c, text)
	})
}

func (k resourceKind) diffCommand() *Command {
	return k.newCommand("diff", " FILE", "Compare %s with a file", nil, func(ctx context.Context, c *Call, d *document) error {
		text, err := d.parseFile(ctx, c, c.Args[len(c.Args)-1])
		if err != nil {
			return err
		}
		diff, err := maskedDiff(ctx, c, c.Args[0], d.stored(), text)
		if err != nil {
			return err
		}
		return reportDiff(c, diff)
	})
}

func (k resourceKind) editCommand() *Command {
	return k.newCommand("edit", "", "Edit %s in $EDITOR", combineFlags(yesFlag, k.writeFlags), editDocument)
}

func (d *document) parseFile(ctx context.Context, c *Call, name string) (string, error) {
	text, err := readFile(ctx, c, name)
	if err != nil {
		return "", err
	}
	return d.parseText(ctx, name, text)
}

// editDocument opens a document in an editor and saves it. On failure, the temporary file is kept
// if the user changed it.
func editDocument(ctx context.Context, c *Call, d *document) error {
	f, err := os.CreateTemp("", "pharos-*"+d.suffix)
	if err != nil {
		return err
	}
	_, err = f.WriteString(d.text)
	if err = errors.Join(err, f.Close()); err == nil {
		err = runEditor(ctx, c, f.Name())
	}
	text, readErr := readFile(context.WithoutCancel(ctx), c, f.Name())
	if err = cmp.Or(err, readErr); err == nil {
		err = reportChangeRequest(c, saveEdits(ctx, c, d, f.Name(), text))
	}
	if err != nil && text != d.text {
		return fmt.Errorf("%w\nyour edits are saved in %s", err, f.Name())
	}
	return errors.Join(err, os.Remove(f.Name()))
}

func saveEdits(ctx context.Context, c *Call, d *document, name, text string) (err error) {
	if text != d.text {
		if text, err = d.parseText(ctx, name, text); err != nil {
			return err
		}
	}
	if text == d.text {
		c.Notef("No changes.")
		return nil
	}
	var p *service.Preview
	if d.preview != nil {
		if p, err = d.preview(ctx, text); err != nil {
			return err
		}
	}
	diff, err := maskedDiff(ctx, c, c.Args[0], d.stored(), text)
	if err != nil {
		return err
	}
	if err := printBeforePrompt(c, p, diff); err != nil {
		return err
	}
	if err := promptToConfirm(ctx, c, "Save these changes to "+c.Server+"?"); err != nil {
		return err
	}
	return d.store(ctx, c, text)
}

// runEditor runs the editor through the shell, as Git does, so that the editor setting may include
// arguments.
func runEditor(ctx context.Context, c *Call, file string) error {
	editor := strings.TrimSpace(cmp.Or(c.Getenv("VISUAL"), c.Getenv("EDITOR")))
	args := []string{"sh", "-c", cmp.Or(editor, "vi") + ` "$1"`, "sh", file}
	if runtime.GOOS == "windows" {
		args = append(strings.Fields(cmp.Or(editor, "notepad")), file)
	}
	cmd := exec.CommandContext(context.WithoutCancel(ctx), args[0], args[1:]...) //nolint:gosec // the user's editor, which handles Ctrl-C itself
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = c.Env, c.Stdin, c.Stdout, c.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("editor failed: %w; nothing was written; check VISUAL or EDITOR", err)
	}
	return nil
}

// unifiedDiff returns a unified diff, or "" if the texts are equal. For texts that can have
// unmasked secrets, use a differ instead.
func unifiedDiff(name, before, after string) string {
	return udiff.Unified("a/"+name, "b/"+name, before, after)
}

// escapeControls escapes the characters that a terminal would interpret or hide, except for
// newlines and tabs.
func escapeControls(text string) string {
	var b strings.Builder
	for _, r := range text {
		if (unicode.IsControl(r) && r != '\n' && r != '\t') || r == '\ufeff' || unicode.Is(unicode.Bidi_Control, r) {
			b.WriteString(strings.Trim(fmt.Sprintf("%+q", r), "'"))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

func printDiff(c *Call, diff string) error {
	return c.Print(map[string]string{"diff": diff}, func() error { return c.Printf("%s", escapeControls(diff)) })
}

// reportDiff prints a diff, and returns ErrFindings if the diff is not empty.
func reportDiff(c *Call, diff string) error {
	if err := printDiff(c, diff); err != nil || diff == "" {
		return err
	}
	return ErrFindings
}
