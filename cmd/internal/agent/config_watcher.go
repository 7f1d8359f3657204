package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

const (
	downloadTimeout  = 15 * time.Second       // limits a config download, which may be megabytes
	minRoundInterval = 200 * time.Millisecond // minimum time between sync rounds
	minPollDuration  = time.Second            // a working server holds an idle long poll longer than this
)

var errPollClosedEarly = errors.New("server closed the long poll immediately without reporting a change")

// configWatcher long-polls the configs. It passes the content of all configs to the fileSyncer
// after each download, and also after an idle long poll so that failed file writes are retried.
type configWatcher struct {
	file     *File
	servers  *serverPool
	log      *slog.Logger
	contents map[client.ConfigKey][]byte // a nil value means that the config does not exist
}

func newConfigWatcher(f *File, s *serverPool, log *slog.Logger) *configWatcher {
	return &configWatcher{file: f, servers: s, log: log, contents: map[client.ConfigKey][]byte{}}
}

func (f *File) key(c *Config) client.ConfigKey {
	return client.ConfigKey{Namespace: f.Namespace, Group: c.Group, DataID: c.DataID}
}

func (w *configWatcher) run(ctx context.Context, files *fileSyncer) {
	reads, polls := newFailureLogger(w.log, "fetch configs"), newFailureLogger(w.log, "listen for config changes")
	var applied time.Time
	for wait := time.Duration(0); sleep.For(ctx, wait); {
		fetched, err := w.fetch(ctx)
		if fetched || time.Since(applied) > client.LongPoll/2 {
			files.queueRound(maps.Clone(w.contents))
			applied = time.Now()
		}
		wait = minRoundInterval
		if !reads.record(ctx, err) {
			wait = retryDelay
		}
		if !polls.record(ctx, w.listen(ctx, err != nil)) {
			wait = retryDelay
		}
	}
}

// fetch downloads the configs missing from w.contents and reports whether it got any. A failure
// does not stop the remaining downloads.
func (w *configWatcher) fetch(ctx context.Context) (fetched bool, failed error) {
	for i := range w.file.Configs {
		k := w.file.key(&w.file.Configs[i])
		if _, known := w.contents[k]; known {
			continue
		}
		var content []byte
		err := w.servers.call(ctx, downloadTimeout, func(ctx context.Context, sdk client.SDK) (err error) {
			content, err = sdk.Content(ctx, k)
			return err
		})
		if errors.Is(err, client.ErrNotFound) {
			w.log.Warn("config not found; leaving its file unchanged", "data_id", k.DataID, "group", k.Group)
		} else if err != nil {
			failed = fmt.Errorf("%s: %w", k.DataID, err)
			continue
		}
		w.contents[k], fetched = content, true
	}
	return fetched, failed
}

// listen waits for config changes and removes the changed configs from w.contents, so that they are
// downloaded again. It returns immediately if w.contents is empty. If shortWait is true, it waits
// for at most requestTimeout, so that a failed download is retried soon.
func (w *configWatcher) listen(ctx context.Context, shortWait bool) error {
	if len(w.contents) == 0 {
		return nil
	}
	known := map[client.ConfigKey]string{}
	for k, content := range w.contents {
		known[k] = ""
		if content != nil {
			known[k] = textutil.MD5(string(content))
		}
	}
	if shortWait {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, requestTimeout)
		defer cancel()
	}
	err := w.servers.call(ctx, client.LongPoll+requestTimeout, func(ctx context.Context, sdk client.SDK) error {
		began := time.Now()
		changed, err := sdk.Listen(ctx, known)
		if err == nil && len(changed) == 0 && time.Since(began) < minPollDuration {
			return errPollClosedEarly
		}
		for _, k := range changed {
			delete(w.contents, k)
		}
		return err
	})
	if shortWait && errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}
