package kubesync

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence/sleep"
)

// selector selects the Services to sync. It cannot select their EndpointSlices, because a slice that
// mirrors an Endpoints object lacks the labels of its Service.
const selector = "pharos.sync=true"

const (
	watchPeriod    = 30 * time.Second // the API server ends each watch after this time
	watchTimeout   = 40 * time.Second // a watch that is still open is considered dead
	maxCacheAge    = time.Minute      // a cache that has not been verified for this time is outdated
	relistInterval = 10 * time.Minute
	pageTimeout    = time.Minute
	maxRelistDelay = 8 * time.Second
	maxEventBytes  = 16 << 20
)

// errRelist reports a watch that cannot be resumed, which is not a failure.
var errRelist = errors.New("the watch has expired")

// source holds the watchers of one Kubernetes namespace, or of AllNamespaces.
type source struct {
	namespace              string
	services, slices, pods *watcher
}

func newSource(api API, namespace string, changed chan<- struct{}) source {
	scope := "/namespaces/" + namespace
	if namespace == AllNamespaces {
		scope = ""
	}
	return source{
		namespace: namespace,
		services:  &watcher{api: api, changed: changed, path: "/api/v1" + scope + "/services", selector: selector},
		slices:    &watcher{api: api, changed: changed, path: "/apis/discovery.k8s.io/v1" + scope + "/endpointslices"},
		pods:      &watcher{api: api, changed: changed, path: "/api/v1" + scope + "/pods", metadataOnly: true},
	}
}

// covers reports whether s watches a Kubernetes namespace and is up to date.
func (s source) covers(namespace string) bool {
	return (s.namespace == namespace || s.namespace == AllNamespaces) && s.services.isCurrent() && s.slices.isCurrent() && s.pods.isCurrent()
}

// watcher caches one collection of objects. Only an event or a complete list changes the cache, so
// it keeps the last known state through any failure.
type watcher struct {
	api            API
	path, selector string
	metadataOnly   bool
	changed        chan<- struct{}
	version        string // the resource version from which the next watch starts

	verified atomic.Pointer[time.Time] // when a list or a watch last completed

	mu      sync.Mutex
	objects map[string]*object // nil until the first list; the objects are immutable
}

// snapshot returns the objects by key, or nil if they have not been listed yet.
func (w *watcher) snapshot() map[string]*object {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.objects)
}

func (w *watcher) isCurrent() bool {
	at := w.verified.Load()
	return at != nil && time.Since(*at) < maxCacheAge
}

// run keeps the cache up to date until ctx is canceled. It lists the objects, watches them for
// relistInterval or until a watch fails, and then starts over. After an error, it waits for a delay
// that doubles each time, and that a successful watch resets.
func (w *watcher) run(ctx context.Context, report func(context.Context, error) bool) {
	for delay := retryDelay; ctx.Err() == nil; delay = min(2*delay, maxRelistDelay) {
		err := w.list(ctx)
		for listed := time.Now(); err == nil && time.Since(listed) < relistInterval; {
			if err = w.watch(ctx); err == nil {
				w.verified.Store(new(time.Now()))
				report(ctx, nil)
				delay = retryDelay
			}
		}
		// errRelist is not reported as a failure, but it also delays the next list.
		if errors.Is(err, errRelist) || !report(ctx, err) {
			sleep.For(ctx, delay)
		}
	}
}

// accept returns the Accept header. partialKind is the response's kind if only metadata is needed.
func (w *watcher) accept(partialKind string) string {
	if w.metadataOnly {
		return "application/json;as=" + partialKind + ";g=meta.k8s.io;v=v1"
	}
	return "application/json"
}

// list replaces the cache. It sends no resource version, so that the response is never outdated.
func (w *watcher) list(ctx context.Context) error {
	all, query := map[string]*object{}, url.Values{"labelSelector": {w.selector}, "limit": {"250"}}
	for more := true; more; {
		var page struct {
			Metadata struct{ ResourceVersion, Continue string }
			Items    []object
		}
		limited, cancel := context.WithTimeout(ctx, pageTimeout)
		err := w.api.get(limited, w.path, query, w.accept("PartialObjectMetadataList"), func(r io.Reader) error { return json.NewDecoder(r).Decode(&page) })
		cancel()
		if err != nil {
			return err
		}
		w.version = page.Metadata.ResourceVersion
		if w.version == "" {
			return errors.New("the response is not a Kubernetes list; check kubernetes.server and any proxy")
		}
		for _, o := range page.Items {
			o.Metadata.ResourceVersion = "" // cached objects have no version; see handleEvent
			all[o.key()] = &o
		}
		query.Set("continue", page.Metadata.Continue)
		more = page.Metadata.Continue != ""
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.objects = all
	w.verified.Store(new(time.Now()))
	signal(w.changed)
	return nil
}

// watch applies events for one watchPeriod. After an error, the caller must list again.
func (w *watcher) watch(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, watchTimeout)
	defer cancel()
	started := time.Now()
	query := url.Values{
		"labelSelector": {w.selector}, "watch": {"true"}, "allowWatchBookmarks": {"true"},
		"resourceVersion": {w.version}, "timeoutSeconds": {strconv.Itoa(int(watchPeriod.Seconds()))},
	}
	return w.api.get(ctx, w.path, query, w.accept("PartialObjectMetadata"), func(r io.Reader) error {
		lines := bufio.NewScanner(r)
		lines.Buffer(nil, maxEventBytes)
		for lines.Scan() {
			if err := w.handleEvent(lines.Bytes()); err != nil {
				return err
			}
		}
		if lines.Err() == nil && time.Since(started) < watchPeriod/2 {
			return errRelist // the API server may be shutting down
		}
		return lines.Err()
	})
}

func (w *watcher) handleEvent(line []byte) error {
	var event struct {
		Type   string
		Object struct {
			object

			Code    int // set in an ERROR event
			Message string
		}
	}
	if err := json.Unmarshal(line, &event); err != nil {
		return fmt.Errorf("invalid watch event: %w", err)
	}
	o := &event.Object.object
	w.version = o.Metadata.ResourceVersion
	// Clear the version, so that the comparison below detects only changes to fields that the sync uses.
	o.Metadata.ResourceVersion = ""
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case event.Object.Code == http.StatusGone:
		return errRelist
	case event.Type == "ERROR" || w.version == "":
		return fmt.Errorf("the watch failed: %s", event.Object.Message)
	case event.Type == "DELETED":
		delete(w.objects, o.key())
		signal(w.changed)
	case event.Type != "BOOKMARK" && !reflect.DeepEqual(w.objects[o.key()], o):
		w.objects[o.key()] = o
		signal(w.changed)
	}
	return nil
}
