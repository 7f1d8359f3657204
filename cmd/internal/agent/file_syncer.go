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
	"github.com/pharos-registry/pharos/persistence/textutil"
)

const (
	commandTimeout     = time.Minute     // limits a verify or reload command
	orderedWriteWindow = time.Second     // how long writes stay sequential; a verify command may read a file written earlier
	reloadBatchWindow  = 5 * time.Second // how long a reload waits for a running write of one of its files
)

// fileSyncer writes config files and runs their reload commands. Each write and reload has its own
// goroutine, so a hung command delays other files only briefly. Only the goroutine that calls run
// accesses the mutable fields.
type fileSyncer struct {
	file        *File
	log         *slog.Logger
	files       []*syncedFile
	reloads     []*reload
	rounds      chan map[client.ConfigKey][]byte // the content of all configs, for the next sync round
	finished    chan func()                      // state updates from finished writes and reloads
	runningJobs int                              // number of running writes and reloads
}

// syncedFile is the sync state of one config file.
type syncedFile struct {
	*Config

	reload         *reload   // nil if there is no reload command
	pendingContent []byte    // content waiting to be written, or nil
	writeStarted   time.Time // start of the running write; zero if idle
}

// reload is a reload command and the files that share it. At most one run is active at a time.
type reload struct {
	command []string
	files   []*syncedFile
	// markerPath names a marker file that exists until the command succeeds. The file is created
	// before the config file is replaced, so a crash in between does not lose the reload.
	markerPath string
	hasMarker  bool // the marker file exists
	due        bool // the command must run, because a file was replaced or a failed run is being retried
	running    bool
	failed     bool // the last run failed, or the marker existed at startup; the next round retries the command
}

func newFileSyncer(f *File, log *slog.Logger) *fileSyncer {
	s := &fileSyncer{file: f, log: log, rounds: make(chan map[client.ConfigKey][]byte, 1), finished: make(chan func())}
	byMarker := map[string]*reload{}
	for i := range f.Configs {
		file := &syncedFile{Config: &f.Configs[i]}
		s.files = append(s.files, file)
		if len(file.Reload) == 0 {
			continue
		}
		mark := filepath.Join(f.StateDir, "reload-"+textutil.MD5(fmt.Sprintf("%q", file.Reload)))
		if byMarker[mark] == nil {
			_, err := os.Stat(mark)
			unfinished := err == nil // a previous agent process left the marker
			byMarker[mark] = &reload{command: file.Reload, markerPath: mark, hasMarker: unfinished, failed: unfinished}
			s.reloads = append(s.reloads, byMarker[mark])
		}
		file.reload = byMarker[mark]
		file.reload.files = append(file.reload.files, file)
	}
	return s
}

// queueRound queues a sync round, replacing a queued round that has not started. Only one goroutine may
// call it.
func (s *fileSyncer) queueRound(contents map[client.ConfigKey][]byte) {
	select {
	case <-s.rounds:
	default:
	}
	s.rounds <- contents
}

// run syncs files until ctx is canceled and all started jobs have finished. Cancellation does not
// interrupt a running write or reload.
func (s *fileSyncer) run(ctx context.Context) {
	uncanceled := context.WithoutCancel(ctx)
	var retryTimer <-chan time.Time
	for stop, rounds := ctx.Done(), s.rounds; rounds != nil || s.runningJobs > 0; {
		select {
		case <-stop:
			stop, rounds = nil, nil // disable both cases; the loop ends when the running jobs have finished
		case contents := <-rounds:
			s.beginRound(contents)
		case update := <-s.finished:
			update()
		case <-retryTimer: // check the postponed reloads again
		}
		s.writeAll(uncanceled)
		retryTimer = nil
		if s.reloadAll(uncanceled) {
			retryTimer = time.After(orderedWriteWindow)
		}
	}
}

// beginRound sets the content to write to each file, and makes failed reloads due again.
func (s *fileSyncer) beginRound(contents map[client.ConfigKey][]byte) {
	for _, f := range s.files {
		f.pendingContent = contents[s.file.key(f.Config)]
	}
	for _, r := range s.reloads {
		r.due = r.due || r.failed
		r.failed = false
	}
}

// start runs job in a new goroutine. The update function that job returns is called by the
// goroutine that executes fileSyncer.run, so it may modify the syncer's state.
func (s *fileSyncer) start(job func() (update func())) {
	s.runningJobs++
	go func() {
		update := job()
		s.finished <- func() {
			s.runningJobs--
			update()
		}
	}()
}

// writeAll starts the pending writes. It waits for each write before starting the next until
// orderedWriteWindow has passed in total, and then starts the rest without waiting.
func (s *fileSyncer) writeAll(ctx context.Context) {
	orderedWindow, cancel := context.WithTimeout(ctx, orderedWriteWindow)
	defer cancel()
	for {
		i := slices.IndexFunc(s.files, func(f *syncedFile) bool { return f.pendingContent != nil && f.writeStarted.IsZero() })
		if i < 0 {
			return
		}
		f := s.files[i]
		s.startWrite(ctx, f)
		for !f.writeStarted.IsZero() && orderedWindow.Err() == nil {
			select {
			case update := <-s.finished:
				update()
			case <-orderedWindow.Done():
			}
		}
	}
}

func (s *fileSyncer) startWrite(ctx context.Context, f *syncedFile) {
	content := f.pendingContent
	f.pendingContent = nil
	f.writeStarted = time.Now()
	s.start(func() func() {
		replaced, err := s.write(ctx, f, content)
		if err != nil {
			s.log.Error("failed to update config file", "data_id", f.DataID, "path", f.Path, "error", err)
		} else if replaced {
			s.log.Info("config file updated", "data_id", f.DataID, "path", f.Path, "md5", textutil.MD5(string(content)))
		}
		return func() {
			f.writeStarted = time.Time{}
			if replaced && f.reload != nil {
				f.reload.hasMarker, f.reload.due = true, true
			}
		}
	})
}

// reloadAll starts the due reloads, and reports whether any reload is postponed because one of its
// files is still being written. It removes the markers of reloads that have succeeded.
func (s *fileSyncer) reloadAll(ctx context.Context) (postponed bool) {
	// An idle file has a zero writeStarted, which is never within the window.
	hasRecentWrite := func(f *syncedFile) bool { return time.Since(f.writeStarted) < reloadBatchWindow }
	for _, r := range s.reloads {
		writing := slices.ContainsFunc(r.files, func(f *syncedFile) bool { return !f.writeStarted.IsZero() })
		switch {
		case r.running: // run calls reloadAll again when the command exits
		case r.due && slices.ContainsFunc(r.files, hasRecentWrite):
			postponed = true
		case r.due:
			s.startReload(ctx, r)
		case r.hasMarker && !r.failed && !writing: // a running write may have recreated the marker
			r.hasMarker = false
			if err := os.Remove(r.markerPath); err != nil && !errors.Is(err, os.ErrNotExist) {
				s.log.Warn("failed to remove reload marker; the reload command will run again at next startup", "error", err)
			}
		}
	}
	return postponed
}

func (s *fileSyncer) startReload(ctx context.Context, r *reload) {
	r.due, r.failed = false, false
	r.running = true
	s.start(func() func() {
		err := s.execute(ctx, r.command)
		if err != nil {
			s.log.Error("reload command failed; will retry", "path", r.files[0].Path, "error", err)
		} else {
			s.log.Info("reload command succeeded", "command", r.command[0])
		}
		return func() {
			r.running = false
			r.failed = err != nil
		}
	})
}

// write replaces the file with verified content, and creates the reload marker first. If the file
// already has that content, write only corrects its mode.
func (s *fileSyncer) write(ctx context.Context, f *syncedFile, content []byte) (replaced bool, err error) {
	if old, err := os.ReadFile(f.Path); err == nil && bytes.Equal(old, content) {
		if info, err := os.Stat(f.Path); err != nil || f.mode == 0 || info.Mode().Perm() == f.mode {
			return false, err
		}
		return false, os.Chmod(f.Path, f.mode)
	}
	err = replaceFile(f.Path, content, f.mode, func(candidate string) error {
		if err := s.runVerifyCommand(ctx, f.Config, candidate); err != nil || f.reload == nil {
			return err
		}
		return os.WriteFile(f.reload.markerPath, nil, 0o600)
	})
	return err == nil, err
}

// runVerifyCommand runs the config's verify command, if any, on the candidate file. Validators rely
// on the file extension, so the candidate gets the extension of c.Path. It keeps that extension
// only while the command runs, because an application may load every file that has it.
func (s *fileSyncer) runVerifyCommand(ctx context.Context, c *Config, candidate string) error {
	if len(c.Verify) == 0 {
		return nil
	}
	namedCandidate := candidate + filepath.Ext(c.Path)
	if err := os.Rename(candidate, namedCandidate); err != nil {
		return err
	}
	command := slices.Clone(c.Verify)
	for i := range command {
		command[i] = strings.ReplaceAll(command[i], "%s", namedCandidate)
	}
	rejected := s.execute(ctx, command)
	return errors.Join(rejected, os.Rename(namedCandidate, candidate))
}

func (s *fileSyncer) execute(ctx context.Context, command []string) error {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	return execute(ctx, command, s.file.dir)
}
