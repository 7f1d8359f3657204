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
	"github.com/pharos-registry/pharos/service/keypaths"
	"github.com/pharos-registry/pharos/service/textfile"
)

// maxInput limits a file, and all files of a tree together, in bytes.
const maxInput = 256 << 20

var errTooLarge = fmt.Errorf("input is limited to %d MiB", maxInput>>20)

// interruptible stops waiting for a read when ctx ends. The read itself ends with the process.
func interruptible(ctx context.Context, read func() ([]byte, error)) ([]byte, error) {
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
	b, err := interruptible(ctx, func() ([]byte, error) {
		from := c.Stdin
		if name != "-" {
			f, err := os.Open(name) //nolint:gosec // the file that the user names; opening a pipe waits
			if err != nil {
				return nil, err
			}
			defer func() { _ = f.Close() }()
			from = f
		}
		return io.ReadAll(io.LimitReader(from, maxInput+1))
	})
	if len(b) > maxInput {
		return "", errTooLarge
	}
	return string(b), err
}

// fileName returns what messages call the file of readFile.
func fileName(name string) string {
	if name == "-" {
		return "stdin"
	}
	return name
}

// Report returns an error as the process prints it: in one line, or in a line for each fault of a file.
func Report(err error) string {
	text := err.Error()
	if faults, _ := errors.AsType[textfile.Faults](err); len(faults) < 2 {
		text = strings.ReplaceAll(text, "\n", "; ")
	}
	return "pharos: " + strings.Join(mapped(strings.Split(text, "\n"), Printable), "\npharos: ") + "\n"
}

// checkContent refuses what the server would refuse, or store as other bytes.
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
	b, err := interruptible(ctx, func() ([]byte, error) {
		lines := bufio.NewScanner(c.Stdin)
		lines.Scan()
		return lines.Bytes(), lines.Err()
	})
	return string(b), err
}

// terminal returns the descriptor of the standard input if that is a terminal.
func terminal(c *Call) (int, bool) {
	f, ok := c.Stdin.(*os.File)
	return int(f.Fd()), ok && term.IsTerminal(int(f.Fd()))
}

// readPassword asks at the terminal, without an echo, or reads a line of the standard input.
func readPassword(ctx context.Context, c *Call, prompt string) (string, error) {
	fd, ok := terminal(c)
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
	b, err := interruptible(ctx, func() ([]byte, error) { return term.ReadPassword(fd) })
	c.Notef("")
	return string(b), errors.Join(err, term.Restore(fd, state))
}

func yesFlag(f *flag.FlagSet) { f.Bool("yes", false, "skip the confirmation prompt") }

// approve asks the user, unless --yes is given.
func approve(ctx context.Context, c *Call, question string) error {
	if Flag[bool](c, "yes") {
		return nil
	}
	_, _ = io.WriteString(c.Stderr, Printable(question)+" [y/N] ")
	answer, err := readLine(ctx, c)
	if _, echoed := terminal(c); !echoed {
		c.Notef("")
	}
	if answer = strings.ToLower(strings.TrimSpace(answer)); answer == "y" || answer == "yes" {
		return err
	}
	return cmp.Or(err, errors.New("canceled, nothing was written; enter y or add --yes to confirm"))
}

func consentFlags(f *flag.FlagSet) {
	f.String("confirm", "", "confirm a write to a protected namespace by repeating its `id`")
	f.String("note", "", "`text` to record in the change history")
}

func consent(c *Call) client.Consent {
	draft := c.given("draft") && Flag[bool](c, "draft")
	return client.Consent{Confirm: Flag[string](c, "confirm"), Note: Flag[string](c, "note"), Draft: draft, Unchecked: unchecked(c)}
}

func checkFlag(f *flag.FlagSet) {
	f.Bool("skip-check", false, "publish even if the content fails validation")
}

func unchecked(c *Call) bool { return c.given("skip-check") && Flag[bool](c, "skip-check") }

// contentFault is the key of a refusal that --skip-check overrules.
const contentFault = "invalid_content"

// withSkipHint names the flag that overrules the server's check of contents.
func withSkipHint(err error) error {
	if e, ok := errors.AsType[*client.Error](err); ok && e.Key == contentFault {
		return fmt.Errorf("%w (--skip-check)", err)
	}
	return err
}

// checkOne returns the faults that the server finds in a content. Any other refusal is left to the write.
func checkOne(ctx context.Context, c *Call, x *client.Config) error {
	change := client.Change{Group: x.Group, DataID: x.DataID, Expect: "any", Content: x.Content, Type: x.Type}
	if unchecked(c) {
		return nil
	}
	if e, ok := errors.AsType[*client.Error](c.Client.Check(ctx, c.Namespace, []client.Change{change}, false)); ok && e.Key == contentFault {
		return withSkipHint(e)
	}
	warnAboutContent(c, change)
	return nil
}

// warnAboutContent prints the warnings of the format check to standard error.
func warnAboutContent(c *Call, changes ...client.Change) {
	for _, x := range changes {
		for _, w := range keypaths.Warnings(x.Type, x.DataID, x.Content) {
			c.Notef("Warning: %s/%s:%d: %s.", x.Group, x.DataID, w.Line, w.Cause)
		}
	}
}

// allOf joins declarations of flags, which may be nil.
func allOf(all ...func(*flag.FlagSet)) func(*flag.FlagSet) {
	return func(f *flag.FlagSet) {
		for _, declare := range all {
			if declare != nil {
				declare(f)
			}
		}
	}
}
