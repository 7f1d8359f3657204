package agent

import (
	"bytes"
	"context"
	"crypto/md5" //nolint:gosec // the digest that configs have on the wire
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
	commandTime = time.Minute            // for a command that verifies or reloads
	contentTime = 15 * time.Second       // for a config to arrive: it may have megabytes
	roundPause  = 200 * time.Millisecond // between two rounds, however fast configs change
)

// renderer keeps configs in files. Each round makes the files what the servers last said, so what
// has failed is tried again with the next long poll.
type renderer struct {
	file     *File
	servers  *servers
	log      *slog.Logger
	contents map[client.ConfigKey][]byte // nil: the config does not exist
}

func newRenderer(f *File, s *servers, log *slog.Logger) *renderer {
	return &renderer{file: f, servers: s, log: log, contents: map[client.ConfigKey][]byte{}}
}

func (r *renderer) key(c *Config) client.ConfigKey {
	return client.ConfigKey{Namespace: r.file.Namespace, Group: c.Group, DataID: c.DataID}
}

func (r *renderer) run(ctx context.Context) {
	reads, polls := newTrouble(r.log, "read configs"), newTrouble(r.log, "listen to configs")
	var applied time.Time
	for wait := time.Duration(0); pause(ctx, wait); {
		fetched, err := r.fetch(ctx)
		if fetched || time.Since(applied) > client.LongPoll/2 {
			r.apply(context.WithoutCancel(ctx)) // a reload is not cut off half way
			applied = time.Now()
		}
		if wait = roundPause; !reads.note(ctx, err) {
			wait = retry
		}
		if !polls.note(ctx, r.listen(ctx, err != nil)) {
			wait = retry
		}
	}
}

// fetch reads the configs that are not known, and reports whether it got any. One that fails does
// not hold back the others.
func (r *renderer) fetch(ctx context.Context) (fetched bool, failed error) {
	for i := range r.file.Configs {
		k := r.key(&r.file.Configs[i])
		if _, known := r.contents[k]; known {
			continue
		}
		var content []byte
		err := r.servers.call(ctx, contentTime, func(ctx context.Context, sdk client.SDK) (err error) {
			content, err = sdk.Content(ctx, k)
			return err
		})
		if errors.Is(err, client.ErrNotFound) {
			r.log.Warn("the config does not exist; its file stays as it is", "data_id", k.DataID, "group", k.Group)
		} else if err != nil {
			failed = fmt.Errorf("%s: %w", k.DataID, err)
			continue
		}
		r.contents[k], fetched = content, true
	}
	return fetched, failed
}

// listen waits for changes, and forgets the configs that have changed.
func (r *renderer) listen(ctx context.Context, briefly bool) error {
	if len(r.contents) == 0 {
		return nil
	}
	known := map[client.ConfigKey]string{}
	for k, content := range r.contents {
		if known[k] = ""; content != nil {
			known[k] = digest(content)
		}
	}
	if briefly {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, callTime)
		defer cancel()
	}
	err := r.servers.call(ctx, client.LongPoll+callTime, func(ctx context.Context, sdk client.SDK) error {
		changed, err := sdk.Listen(ctx, known)
		for _, k := range changed {
			delete(r.contents, k)
		}
		return err
	})
	if briefly && errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}

func digest(b []byte) string { return fmt.Sprintf("%x", md5.Sum(b)) } //nolint:gosec // as above

// owed returns the file whose existence says that a reload command has yet to succeed. It is
// written before the config, so that a crash in between loses no reload.
func (r *renderer) owed(c *Config) string {
	return filepath.Join(r.file.StateDir, "reload-"+digest(fmt.Appendf(nil, "%q", c.Reload)))
}

// apply writes the files that differ, and then runs each of their reload commands once.
func (r *renderer) apply(ctx context.Context) {
	for i := range r.file.Configs {
		if c := &r.file.Configs[i]; r.contents[r.key(c)] != nil {
			if err := r.write(ctx, c); err != nil {
				r.log.Error("the file is not replaced", "data_id", c.DataID, "path", c.Path, "error", err)
			}
		}
	}
	tried := map[string]bool{}
	for i := range r.file.Configs {
		c := &r.file.Configs[i]
		owed := r.owed(c)
		if _, err := os.Stat(owed); err != nil || tried[owed] {
			continue
		}
		tried[owed] = true
		err := r.execute(ctx, c.Reload)
		if err == nil {
			r.log.Info("reloaded", "command", c.Reload[0])
			err = os.Remove(owed)
		}
		if err != nil {
			r.log.Error("the reload failed and will be tried again", "path", c.Path, "error", err)
		}
	}
}

func (r *renderer) write(ctx context.Context, c *Config) error {
	content := r.contents[r.key(c)]
	if old, err := os.ReadFile(c.Path); err == nil && bytes.Equal(old, content) {
		if info, err := os.Stat(c.Path); err != nil || c.mode == 0 || info.Mode().Perm() == c.mode {
			return err
		}
		return os.Chmod(c.Path, c.mode)
	}
	err := replace(c.Path, content, c.mode, func(candidate string) error {
		verify := slices.Clone(c.Verify)
		for i := range verify {
			verify[i] = strings.ReplaceAll(verify[i], "%s", candidate)
		}
		if err := r.execute(ctx, verify); err != nil || len(c.Reload) == 0 {
			return err
		}
		return os.WriteFile(r.owed(c), nil, 0o600)
	})
	if err == nil {
		r.log.Info("the file is replaced", "data_id", c.DataID, "path", c.Path, "md5", digest(content))
	}
	return err
}

func (r *renderer) execute(ctx context.Context, command []string) error {
	if len(command) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, commandTime)
	defer cancel()
	return execute(ctx, command, r.file.dir)
}
