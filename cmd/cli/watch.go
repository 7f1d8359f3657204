package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"net/url"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
)

const (
	pollInterval    = time.Second      // minimum time between polls, even if long polls return immediately
	longPollTimeout = 10 * time.Second // bounds the delay of a change that emits no event
)

// watchCommand returns a command that follows the output of itemCmd or, without an argument, of
// listCmd, which may be nil. kind is the server event kind to wait for; if it is empty, the command
// polls.
func watchCommand(kind string, itemCmd, listCmd *Command) *Command {
	cmd := &Command{Name: strings.Fields(itemCmd.Name)[0] + " watch", Args: itemCmd.Args, Summary: "Watch the output of \"" + itemCmd.Name + "\""}
	if listCmd != nil {
		cmd.Args = "[" + itemCmd.Args + "]"
		cmd.Summary += " or \"" + listCmd.Name + "\""
	}
	cmd.Flags = combineFlags(itemCmd.Flags, func(f *flag.FlagSet) {
		f.Uint("count", 0, "exit after this `number` of updates, including the initial state")
	})
	cmd.Run = func(ctx context.Context, c *Call) error {
		w := watcher{c: c, command: itemCmd}
		if len(c.Args) == 0 {
			w.command = cmp.Or(listCmd, itemCmd)
		}
		if kind != "" && !flagOrZero[bool](c, allNamespacesFlagName) {
			w.topic = kind + "/" + url.PathEscape(cmp.Or(c.Namespace, publicNamespace)) + "/*"
		}
		if w.command.Name == "config get" {
			var err error
			if w.differ, err = newDiffer(ctx, c); err != nil {
				return err
			}
		}
		if err := w.run(ctx); ctx.Err() == nil {
			return err
		}
		return nil
	}
	return cmd
}

// watcher reruns a command whenever the server's state may have changed, and prints the
// differences in its output.
type watcher struct {
	c            *Call
	command      *Command
	differ       differ
	topic        string
	cursor       client.Cursor
	lastOutput   string
	printedCount uint // number of states printed
}

func (w *watcher) run(ctx context.Context) error {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for retrying := false; ; {
		err := w.poll(ctx)
		// Retry only if the server has become unavailable after the first state was printed.
		if err != nil && (w.printedCount == 0 || ctx.Err() != nil || ExitCode(err) != ExitUnavailable) {
			return err
		}
		if err != nil && !retrying {
			w.c.Notef("pharos: %v; retrying", err)
		}
		retrying = err != nil
		if w.printedCount == Flag[uint](w.c, "count") { // printedCount is at least 1, so --count 0 means no limit
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// poll waits for a change and prints the new state. It advances the cursor before reading, so that
// no change is missed.
func (w *watcher) poll(ctx context.Context) (err error) {
	if w.topic != "" {
		if w.cursor, err = w.c.Client.Await(ctx, w.topic, w.cursor, min(longPollTimeout, Flag[time.Duration](w.c, "timeout")/2)); err != nil {
			return err
		}
	}
	var out strings.Builder
	captured := *w.c
	captured.Stdout = &out
	if err = w.command.Run(ctx, &captured); err != nil && ExitCode(withHint(err)) != ExitNotFound {
		w.cursor = client.Cursor{} // the event was consumed, so the next poll must not wait
		return err
	}
	if w.printedCount > 0 && out.String() == w.lastOutput {
		return nil
	}
	if err != nil {
		w.c.Notef("pharos: %v; waiting for it to be created", err)
	}
	err = w.print(out.String())
	w.lastOutput = out.String()
	w.printedCount++
	return err
}

func (w *watcher) print(state string) error {
	switch format := Flag[string](w.c, "o"); {
	case format == "json":
		var line bytes.Buffer
		if err := json.Compact(&line, []byte(cmp.Or(state, "null"))); err != nil {
			return err
		}
		return w.c.Printf("%s\n", &line)
	case format == "yaml":
		return w.c.Printf("---\n%s", cmp.Or(state, "null\n"))
	case w.printedCount == 0:
		return w.c.Printf("%s\n", escapeControls(strings.TrimSuffix(w.differ.hide(w.c.Arg(0), state), "\n")))
	}
	return w.c.Printf("# %s\n%s", time.Now().Format(time.RFC3339), escapeControls(w.differ.diff(cmp.Or(w.c.Arg(0), "list"), w.lastOutput, state)))
}
