package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/textfile"
	"github.com/pharos-registry/pharos/service/config/keypaths"
)

// maxInputBytes limits the size of an input file, and the total size of a file tree.
const maxInputBytes = 256 << 20

var errTooLarge = fmt.Errorf("input is limited to %d MiB", maxInputBytes>>20)

// readWithContext runs read and returns early if ctx is canceled. The abandoned read continues
// until the process exits.
func readWithContext(ctx context.Context, read func() ([]byte, error)) ([]byte, error) {
	var b []byte
	done := make(chan error, 1)
	go func() {
		var err error
		b, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		return b, err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// readFile reads a file, or the standard input for "-".
func readFile(ctx context.Context, c *Call, name string) (string, error) {
	b, err := readWithContext(ctx, func() ([]byte, error) {
		from := c.Stdin
		if name != "-" {
			f, err := os.Open(name) //nolint:gosec // user-supplied path; opening a pipe may block
			if err != nil {
				return nil, err
			}
			defer func() { _ = f.Close() }()
			from = f
		}
		return io.ReadAll(io.LimitReader(from, maxInputBytes+1))
	})
	if len(b) > maxInputBytes {
		return "", errTooLarge
	}
	return string(b), err
}

// fileName returns the name to use in messages for a file argument.
func fileName(name string) string {
	if name == "-" {
		return "stdin"
	}
	return name
}

// Report formats an error for standard error. The result is one line, except that a list of several
// file errors gets one line each.
func Report(err error) string {
	text := err.Error()
	if faults, _ := errors.AsType[textfile.Faults](err); len(faults) < 2 {
		text = strings.ReplaceAll(text, "\n", "; ")
	}
	return "pharos: " + strings.Join(mapSlice(strings.Split(text, "\n"), Printable), "\npharos: ") + "\n"
}

// checkContent rejects config content that the server would reject or alter.
func checkContent(text string) error {
	switch {
	case strings.TrimSpace(text) == "":
		return errors.New("config content cannot be empty")
	case !utf8.ValidString(text):
		_, err := textfile.Text("", []byte(text))
		return cmp.Or(err, errors.New("the content is encoded in UTF-16; save it as UTF-8"))
	}
	return nil
}

func readLine(ctx context.Context, c *Call) (string, error) {
	if c.lines == nil {
		c.lines = bufio.NewScanner(c.Stdin)
	}
	b, err := readWithContext(ctx, func() ([]byte, error) {
		if !c.lines.Scan() {
			return nil, c.lines.Err()
		}
		return c.lines.Bytes(), nil
	})
	return string(b), err
}

// stdinTerminal returns the descriptor of standard input and whether it is a terminal.
func stdinTerminal(c *Call) (int, bool) {
	f, ok := c.Stdin.(*os.File)
	return int(f.Fd()), ok && term.IsTerminal(int(f.Fd()))
}

// readPassword prompts without echo on a terminal, and otherwise reads a line from standard input.
func readPassword(ctx context.Context, c *Call, prompt string) (string, error) {
	fd, ok := stdinTerminal(c)
	if !ok {
		line, err := readLine(ctx, c)
		if line == "" {
			err = cmp.Or(err, Usagef("no password provided; pass it on standard input"))
		}
		return line, err
	}
	state, err := term.GetState(fd)
	if err != nil {
		return "", err
	}
	_, _ = io.WriteString(c.Stderr, prompt+": ")
	b, err := readWithContext(ctx, func() ([]byte, error) { return term.ReadPassword(fd) })
	c.Notef("")
	return string(b), errors.Join(err, term.Restore(fd, state))
}

func yesFlag(f *flag.FlagSet) { f.Bool("yes", false, "skip the confirmation prompt") }

// promptToConfirm prompts for confirmation unless --yes is given. It returns an error if the user
// declines.
func promptToConfirm(ctx context.Context, c *Call, question string) error {
	if Flag[bool](c, "yes") {
		return nil
	}
	_, _ = io.WriteString(c.Stderr, Printable(question)+" [y/N] ")
	answer, err := readLine(ctx, c)
	if _, echoed := stdinTerminal(c); !echoed {
		c.Notef("")
	}
	answer = strings.ToLower(strings.TrimSpace(answer))
	if answer == "y" || answer == "yes" {
		return err
	}
	return cmp.Or(err, errors.New("canceled, nothing was written; enter y or add --yes to confirm"))
}

func consentFlags(f *flag.FlagSet) {
	f.String("confirm", "", "confirm a write to a protected namespace by repeating its `id`")
	f.String("note", "", "`text` to record with the change")
}

func writeOptions(c *Call) client.Consent {
	return client.Consent{
		Confirm: flagOrZero[string](c, "confirm"), Note: flagOrZero[string](c, "note"), Propose: c.isOn("propose"), Unchecked: skipsValidation(c),
		Secrets: string(secretsChoice(c)),
	}
}

func skipCheckFlag(f *flag.FlagSet) {
	f.Bool("skip-check", false, "publish even if the content fails validation")
}

func skipsValidation(c *Call) bool { return c.flagGiven("skip-check") && Flag[bool](c, "skip-check") }

// invalidContentKey is the key of the validation error that --skip-check overrides.
const invalidContentKey = "invalid_content"

// withSkipHint mentions --skip-check if err is a content validation error.
func withSkipHint(err error) error {
	if e, ok := errors.AsType[*client.Error](err); ok && e.Key == invalidContentKey {
		return fmt.Errorf("%w (--skip-check)", err)
	}
	return err
}

// validateOnServer returns the server's validation errors for a config's content, or else prints
// any format warnings. Other errors are left for the write to report. It does nothing with
// --skip-check.
func validateOnServer(ctx context.Context, c *Call, x *client.Config) error {
	change := client.Change{Group: x.Group, DataID: x.DataID, Expect: "any", Content: x.Content, Type: x.Type}
	if skipsValidation(c) {
		return nil
	}
	if e, ok := errors.AsType[*client.Error](c.Client.Check(ctx, c.Namespace, []client.Change{change}, client.Consent{})); ok && e.Key == invalidContentKey {
		return withSkipHint(e)
	}
	warnAboutContent(c, change)
	return nil
}

// warnAboutContent prints the warnings of the format check to standard error.
func warnAboutContent(c *Call, changes ...client.Change) {
	for _, x := range changes {
		for _, w := range keypaths.Warnings(x.Type, x.DataID, x.Content) {
			if takeNewWarnings(c, service.Subject{Group: x.Group, Name: x.DataID}, []service.Warning{{Message: w.Cause}}) != nil { // a preview has it too
				c.Notef("Warning: %s/%s:%d: %s.", x.Group, x.DataID, w.Line, w.Cause)
			}
		}
	}
}

// combineFlags merges flag declaration functions, ignoring nil entries.
func combineFlags(all ...func(*flag.FlagSet)) func(*flag.FlagSet) {
	return func(f *flag.FlagSet) {
		for _, declare := range all {
			if declare != nil {
				declare(f)
			}
		}
	}
}
