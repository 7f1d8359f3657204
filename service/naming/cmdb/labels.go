// Package cmdb loads labels for addresses, such as the zone of a machine, from a file or URL that
// the operator configures. Label selectors match against these labels.
package cmdb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/egress"
)

const (
	// filePollInterval is how often a file is checked, unless Options.Interval is shorter.
	filePollInterval = 2 * time.Second
	// fetchTimeout limits a request to the URL.
	fetchTimeout = 10 * time.Second
)

// Options configures the source of the labels.
type Options struct {
	File     string        // path of the label file; optional
	URL      string        // URL of the labels; optional, and ignored if File is set
	Interval time.Duration // time between fetches of URL; File is checked at least this often
	Log      *slog.Logger
}

// Labels holds the most recently loaded address labels. If the source is unreadable or invalid, the
// previous labels remain in effect.
type Labels struct {
	o         Options
	client    *http.Client
	table     atomic.Pointer[Table]
	listeners []func()

	// The following fields describe the last read. Only Read and its helpers access them.
	fileInfo    os.FileInfo
	lastContent []byte
	lastError   string // suppresses repeated logging of the same error
}

// New returns an empty Labels, or nil if o specifies no source.
func New(o Options) *Labels {
	if o.File == "" && o.URL == "" {
		return nil
	}
	anywhere, _ := egress.New([]string{egress.Any}, nil) // the URL comes from the operator, not from a client
	return &Labels{o: o, client: anywhere.Client(egress.ClientOptions{Timeout: fetchTimeout, Idle: time.Minute, Proxy: http.ProxyFromEnvironment})}
}

// Of returns the labels of an address, or nil if the address is unknown. The caller must not modify
// the map. Of is safe for concurrent use.
func (l *Labels) Of(address string) map[string]string {
	t := l.table.Load()
	if t == nil {
		return nil
	}
	if labels, ok := (*t)[address]; ok {
		return labels
	}
	if strings.IndexByte(address, ':') < 0 {
		return nil
	}
	return (*t)[service.CanonicalIP(address)]
}

// All returns the labels of all addresses. Callers must not change them.
func (l *Labels) All() map[string]map[string]string {
	if t := l.table.Load(); t != nil {
		return *t
	}
	return nil
}

// OnChange registers fn to be called after the labels have changed. Call it before Run.
func (l *Labels) OnChange(fn func()) { l.listeners = append(l.listeners, fn) }

// Run reloads the labels periodically until ctx is canceled.
func (l *Labels) Run(ctx context.Context) error {
	interval := l.o.Interval
	if l.o.File != "" {
		interval = min(interval, filePollInterval)
	}
	tick := time.NewTicker(max(interval, time.Millisecond))
	defer tick.Stop()
	for {
		l.Read(ctx)
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// Read loads the labels once and logs any error. It must not be called concurrently.
func (l *Labels) Read(ctx context.Context) {
	read := l.fetch
	if l.o.File != "" {
		read = l.readFile
	}
	text, err := read(ctx)
	if err == nil && text != nil {
		err = l.update(text)
	}
	switch {
	case ctx.Err() != nil:
	case err == nil:
		l.lastError = ""
	case err.Error() != l.lastError:
		l.lastError = err.Error()
		l.o.Log.Warn("failed to load address labels; keeping the previous labels", "error", err)
	}
}

// update parses content, replaces the labels and calls the listeners. It does nothing if content
// equals the content that was last loaded successfully.
func (l *Labels) update(content []byte) error {
	if bytes.Equal(content, l.lastContent) && l.table.Load() != nil {
		return nil
	}
	t, err := Parse(content)
	if err != nil {
		return err
	}
	l.lastContent = content
	l.table.Store(&t)
	for _, fn := range l.listeners {
		fn()
	}
	l.o.Log.Info("address labels loaded", "addresses", len(t))
	return nil
}

// readFile returns the content of the file, or nil if the file is unchanged since the last read.
func (l *Labels) readFile(context.Context) ([]byte, error) {
	f, err := os.Open(l.o.File)
	if err != nil {
		l.fileInfo = nil
		return nil, err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if old := l.fileInfo; old != nil && os.SameFile(old, info) && old.ModTime().Equal(info.ModTime()) && old.Size() == info.Size() {
		return nil, nil
	}
	text, err := readAll(f)
	if err == nil {
		l.fileInfo = info
	}
	return text, err
}

// fetch returns the response body of the URL.
func (l *Labels) fetch(ctx context.Context) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, l.o.URL, http.NoBody)
	if err != nil {
		return nil, err
	}
	resp, err := l.client.Do(req)
	if err != nil {
		return nil, egress.WithoutURL(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("labels URL returned status %d", resp.StatusCode)
	}
	return readAll(resp.Body)
}

func readAll(r io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(r, MaxSize+1))
	switch {
	case err != nil:
		return nil, err
	case len(text) > MaxSize:
		return nil, fmt.Errorf("labels: content is limited to %d bytes", MaxSize)
	case len(text) == 0:
		return nil, errors.New("labels: content is empty") // the file may be in the middle of a rewrite
	default:
		return text, nil
	}
}
