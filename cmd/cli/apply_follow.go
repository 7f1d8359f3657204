package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/config/stray"
)

// followInterval is the time between two reads of a followed directory.
const followInterval = 300 * time.Millisecond

// ApplyDir publishes a directory to a namespace, as "config apply" does. The returned
// function applies later edits until its context is canceled, and logs the edits that are invalid.
// It writes or deletes only the configs whose files have changed.
func ApplyDir(ctx context.Context, to *client.Client, namespace, dir string, log *slog.Logger) (follow func(context.Context), err error) {
	c := (&Command{Name: "config apply", Flags: applyFlags}).newCall(Process{Stdout: io.Discard, Stderr: io.Discard})
	c.Client, c.Namespace = to, namespace
	_ = c.flags.Set("prune", "true") // applyFlags declares this flag
	f := &dirFollower{call: c, dir: dir, log: log}
	first := f.read(ctx)
	if err := f.apply(ctx, first); err != nil {
		return nil, err
	}
	return func(ctx context.Context) { f.run(ctx, first) }, nil
}

// dirFollower applies the edits to a directory.
type dirFollower struct {
	call    *Call
	dir     string
	log     *slog.Logger
	applied fileTree // the directory's configs at the last successful apply
}

// dirSnapshot is the result of reading a directory once.
type dirSnapshot struct {
	source  *treeSource
	configs fileTree
	err     error // non-nil if configs is incomplete
}

func (s dirSnapshot) equal(other dirSnapshot) bool {
	return maps.Equal(s.configs, other.configs) && fmt.Sprint(s.err) == fmt.Sprint(other.err)
}

func (f *dirFollower) read(ctx context.Context) dirSnapshot {
	source := newTreeSource("")
	if err := source.readFiles(ctx, f.dir); err != nil {
		return dirSnapshot{err: err}
	}
	clear(source.missing) // only files that were seen before are pruned, so an empty directory is no risk
	configs := source.configs()
	return dirSnapshot{source, configs, source.faults.Err()}
}

// run polls the directory. It applies a change only after two equal reads, because editors briefly
// truncate, rename and create files while they save.
func (f *dirFollower) run(ctx context.Context, handled dirSnapshot) {
	previous := handled
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(followInterval):
		}
		current := f.read(ctx)
		isStable := current.equal(previous)
		previous = current
		if !isStable || current.equal(handled) {
			continue
		}
		err := f.apply(ctx, current)
		if err != nil && ctx.Err() == nil {
			f.log.Warn("failed to apply the config directory", "dir", f.dir, "error", err)
		}
		if code := ExitCode(err); code != ExitUnavailable && code != ExitConflict { // a retry can resolve these
			handled = current
		}
	}
}

func (f *dirFollower) apply(ctx context.Context, s dirSnapshot) error {
	if s.err != nil {
		return s.err
	}
	edited := maps.Clone(s.configs)
	maps.DeleteFunc(edited, func(name, content string) bool { return f.applied[name] == content })
	keep := func(name string) keepReason {
		if f.applied[name] == "" || s.configs[name] != "" || s.source.isIgnored(name) {
			return keptIgnored
		}
		return notKept
	}
	p, err := checkedPlan(ctx, f.call, s.source, edited, keep)
	if err != nil {
		return err
	}
	if len(p.Steps) > 0 {
		skipped, err := f.call.Client.Apply(ctx, f.call.Namespace, p.changes(), client.Consent{})
		if e, ok := errors.AsType[*client.Error](err); ok && e.Key == invalidContentKey {
			return fmt.Errorf(`%w (add the file to %s, and publish it with "pharos config set --skip-check")`, err, stray.IgnoreFile)
		}
		if err != nil {
			return err
		}
		if len(skipped) > 0 {
			return errors.New("these changes were skipped: " + strings.Join(skipped, "; "))
		}
	}
	for _, step := range p.Steps {
		f.log.Info("applied config file", "action", step.Action, "config", step.Path)
	}
	f.applied = s.configs
	return nil
}
