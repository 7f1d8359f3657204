package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
)

const (
	commandTimeout     = time.Minute     // limits a verify or reload command
	orderedWriteWindow = time.Second     // how long writes stay sequential; a verify command may need an earlier file
	reloadBatchWindow  = 5 * time.Second // how long a reload waits for another of its files to be verified
)

// fileSyncer writes config files and runs their reload commands. Each write and reload has its own
// goroutine, so a hung command blocks nothing else. Only the run goroutine accesses the state.
type fileSyncer struct {
	file     *File
	log      *slog.Logger
	files    []*syncedFile
	reloads  []*reload
	rounds   chan map[client.ConfigKey][]byte
	finished chan func() // state updates from finished writes and reloads
	jobs     int         // number of running writes and reloads
}

// syncedFile is the sync state of one config file.
type syncedFile struct {
	*Config

	reload       *reload   // nil if there is no reload command
	next         []byte    // content waiting to be written, or nil
	writeStarted time.Time // start of the running write; zero if idle
}

// reload is a reload command and the files that share it. At most one run is active at a time.
type reload struct {
	command []string
	files   []*syncedFile
	// markerPath names a marker file that exists until the command succeeds. The file is created
	// before the config file is replaced, so a crash in between does not lose the reload.
	mark                         string
	marked, due, running, failed bool
}

func newFileSyncer(f *File, log *slog.Logger) *fileSyncer {
	k := &fileSyncer{file: f, log: log, rounds: make(chan map[client.ConfigKey][]byte, 1), finished: make(chan func())}
	byMark := map[string]*reload{}
	for i := range f.Configs {
		file := &syncedFile{Config: &f.Configs[i]}
		if k.files = append(k.files, file); len(file.Reload) == 0 {
			continue
		}
		mark := filepath.Join(f.StateDir, "reload-"+md5Hex(fmt.Appendf(nil, "%q", file.Reload)))
		if byMark[mark] == nil {
			_, err := os.Stat(mark)
			byMark[mark] = &reload{command: file.Reload, mark: mark, marked: err == nil, failed: err == nil}
			k.reloads = append(k.reloads, byMark[mark])
		}
		file.reload = byMark[mark]
		file.reload.files = append(file.reload.files, file)
	}
	return k
}

// offer queues a sync round, replacing a queued round that has not started. Only one goroutine may
// call it.
func (k *fileSyncer) offer(contents map[client.ConfigKey][]byte) {
	select {
	case <-k.rounds:
	default:
	}
	k.rounds <- contents
}

// run syncs files until ctx is canceled and all started jobs have finished. A reload is never
// interrupted by cancellation.
func (k *fileSyncer) run(ctx context.Context) {
	uncanceled := context.WithoutCancel(ctx)
	var again <-chan time.Time
	for stop, rounds := ctx.Done(), k.rounds; rounds != nil || k.jobs > 0; {
		select {
		case <-stop:
			stop, rounds = nil, nil
		case contents := <-rounds:
			k.beginRound(contents)
		case update := <-k.finished:
			update()
		case <-again:
		}
		k.writeAll(uncanceled)
		if again = nil; k.reloadAll(uncanceled) {
			again = time.After(orderedWriteWindow)
		}
	}
}

func (k *fileSyncer) beginRound(contents map[client.ConfigKey][]byte) {
	for _, f := range k.files {
		f.next = contents[k.file.key(f.Config)]
	}
	for _, r := range k.reloads {
		r.due, r.failed = r.due || r.failed, false
	}
}

// start runs job in a new goroutine. The function that job returns runs on the run goroutine and
// may modify the state.
func (k *fileSyncer) start(job func() (update func())) {
	k.jobs++
	go func() {
		update := job()
		k.finished <- func() {
			k.jobs--
			update()
		}
	}()
}

// writeAll starts the pending writes, sequentially for orderedWriteWindow and then concurrently.
func (k *fileSyncer) writeAll(ctx context.Context) {
	turns, cancel := context.WithTimeout(ctx, orderedWriteWindow)
	defer cancel()
	for {
		i := slices.IndexFunc(k.files, func(f *syncedFile) bool { return f.next != nil && f.writeStarted.IsZero() })
		if i < 0 {
			return
		}
		f := k.files[i]
		for k.startWrite(ctx, f); !f.writeStarted.IsZero() && turns.Err() == nil; {
			select {
			case update := <-k.finished:
				update()
			case <-turns.Done():
			}
		}
	}
}

func (k *fileSyncer) startWrite(ctx context.Context, f *syncedFile) {
	content := f.next
	f.next, f.writeStarted = nil, time.Now()
	k.start(func() func() {
		replaced, err := k.write(ctx, f, content)
		if err != nil {
			k.log.Error("failed to update config file", "data_id", f.DataID, "path", f.Path, "error", err)
		} else if replaced {
			k.log.Info("config file updated", "data_id", f.DataID, "path", f.Path, "md5", md5Hex(content))
		}
		return func() {
			if f.writeStarted = (time.Time{}); replaced && f.reload != nil {
				f.reload.marked, f.reload.due = true, true
			}
		}
	})
}

// reloadAll starts the due reloads and reports whether any is still waiting for a file.
func (k *fileSyncer) reloadAll(ctx context.Context) (waits bool) {
	for _, r := range k.reloads {
		writes := slices.ContainsFunc(r.files, func(f *syncedFile) bool { return !f.writeStarted.IsZero() })
		switch {
		case r.running:
		case r.due && slices.ContainsFunc(r.files, func(f *syncedFile) bool { return time.Since(f.writeStarted) < reloadBatchWindow }):
			waits = true
		case r.due:
			k.startReload(ctx, r)
		case r.marked && !r.failed && !writes: // a running write may have recreated the marker
			r.marked = false
			if err := os.Remove(r.mark); err != nil && !errors.Is(err, os.ErrNotExist) {
				k.log.Warn("failed to remove reload marker; the reload command will run again at next startup", "error", err)
			}
		}
	}
	return waits
}

func (k *fileSyncer) startReload(ctx context.Context, r *reload) {
	r.due, r.failed, r.running = false, false, true
	k.start(func() func() {
		err := k.execute(ctx, r.command)
		if err != nil {
			k.log.Error("reload command failed; will retry", "path", r.files[0].Path, "error", err)
		} else {
			k.log.Info("reload command succeeded", "command", r.command[0])
		}
		return func() { r.running, r.failed = false, err != nil }
	})
}

func (k *fileSyncer) write(ctx context.Context, f *syncedFile, content []byte) (replaced bool, err error) {
	if old, err := os.ReadFile(f.Path); err == nil && bytes.Equal(old, content) {
		if info, err := os.Stat(f.Path); err != nil || f.mode == 0 || info.Mode().Perm() == f.mode {
			return false, err
		}
		return false, os.Chmod(f.Path, f.mode)
	}
	err = replaceFile(f.Path, content, f.mode, func(candidate string) error {
		if err := k.verify(ctx, f.Config, candidate); err != nil || f.reload == nil {
			return err
		}
		return os.WriteFile(f.reload.mark, nil, 0o600)
	})
	return err == nil, err
}

// verify runs the verify command on the candidate file. Validators rely on the extension, so the
// candidate gets the real one, but only while the command runs: an application may load every file
// with that extension.
func (k *fileSyncer) verify(ctx context.Context, c *Config, candidate string) error {
	if len(c.Verify) == 0 {
		return nil
	}
	shown := candidate + filepath.Ext(c.Path)
	if err := os.Rename(candidate, shown); err != nil {
		return err
	}
	command := slices.Clone(c.Verify)
	for i := range command {
		command[i] = strings.ReplaceAll(command[i], "%s", shown)
	}
	rejected := k.execute(ctx, command)
	return errors.Join(rejected, os.Rename(shown, candidate))
}

func (k *fileSyncer) execute(ctx context.Context, command []string) error {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	return execute(ctx, command, k.file.dir)
}
