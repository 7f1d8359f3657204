package agent

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/dns/resolve"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	activeWindow        = 10 * time.Minute // a service is polled every DNS.Refresh for this long after a query
	idleRefreshInterval = 30 * time.Second // poll interval for other cached services and the name list
	staleWaitTimeout    = time.Second      // a query's wait for a fetch before it gets stale instances
	outageGracePeriod   = 30 * time.Second // how long empty instance lists are ignored after an outage
)

// serviceCache is the agent's resolve.Source. It holds the names of all services in the configured
// groups, and the instances of queried or preloaded services. Entries do not expire; one is removed
// only when the servers no longer list its service and it has no instances.
type serviceCache struct {
	settings  *DNS
	groups    []naming.Key // groups to serve; only Namespace and Group are set
	path      string
	servers   *serverPool
	directory *resolve.Directory
	log       *slog.Logger
	wake      chan struct{}

	mu         sync.Mutex // guards the following fields, and all entries
	services   map[naming.Key]*cacheEntry
	nameList   pollState
	lastOutage time.Time // when a fetch last failed without a response, or with a 5xx status
	dirty      bool
}

// cacheEntry is the cached state of one service.
type cacheEntry struct {
	pollState

	hosts     []client.Instance
	view      *naming.View // nil until the instances are known
	lastQuery time.Time
}

// pollState tracks a periodically fetched resource.
type pollState struct {
	lastFetch    time.Time // when the last fetch ended
	err          error     // error of the last fetch, or errFetchTimeout; nil on success
	running      bool
	done         chan struct{} // closed when the next fetch ends; nil if no query is waiting
	waitingSince time.Time     // when the first waiting query arrived
}

func newServiceCache(f *File, s *serverPool, log *slog.Logger) *serviceCache {
	c := &serviceCache{
		settings: f.DNS, path: filepath.Join(f.StateDir, "services.json"), servers: s, log: log,
		wake: make(chan struct{}, 1), services: map[naming.Key]*cacheEntry{},
	}
	for _, g := range f.DNS.Groups {
		namespace, group, ok := strings.Cut(g, "/")
		if !ok {
			namespace, group = f.Namespace, g
		}
		c.groups = append(c.groups, naming.Key{Namespace: namespace, Group: group})
	}
	c.directory = resolve.NewDirectory(resolve.Scheme{Suffix: f.DNS.Suffix, Namespace: f.Namespace, Group: c.groups[0].Group})
	if err := c.load(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("failed to load DNS cache; starting with an empty cache", "path", c.path, "error", err)
	}
	return c
}

var errFetchFailed = errors.New("name is not cached and the agent failed to fetch it from the servers; see the agent log")

// requestFetch schedules a fetch and returns a resolve.PendingError that a query can wait on. c.mu
// must be held.
func (c *serviceCache) requestFetch(p *pollState) error {
	if p.done == nil {
		p.done, p.waitingSince = make(chan struct{}), time.Now()
		c.wakePoller()
	}
	return &resolve.PendingError{Done: p.done}
}

func (c *serviceCache) wakePoller() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// View implements resolve.Source. It returns a service's cached instances and marks the service as
// recently queried; an unknown service has an empty view. If the instances are stale or not yet
// fetched, View schedules a fetch and returns a resolve.PendingError. After a failed fetch, it
// instead returns the stale instances, or errFetchFailed if there are none.
func (c *serviceCache) View(k naming.Key) (*naming.View, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.services[k]
	if e == nil {
		return &naming.View{Key: k}, nil
	}
	e.lastQuery = time.Now()
	switch {
	case e.view == nil && e.err != nil:
		return nil, errFetchFailed
	case e.view == nil, e.err == nil && time.Since(e.lastFetch) > c.settings.Refresh+staleWaitTimeout:
		return nil, c.requestFetch(&e.pollState)
	default:
		return e.view, nil
	}
}

// Complete implements resolve.Source. It returns nil if the list of service names is fresh enough
// to conclude that an unlisted name does not exist, and errFetchFailed if the last fetch of the
// list failed. If the list is older than DNS.Refresh, it schedules a fetch and returns a
// resolve.PendingError.
func (c *serviceCache) Complete() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.nameList.err != nil:
		return errFetchFailed
	case time.Since(c.nameList.lastFetch) > c.settings.Refresh:
		return c.requestFetch(&c.nameList)
	default:
		return nil
	}
}

// setInstances stores a service's instances. c.mu must be held.
func (c *serviceCache) setInstances(k naming.Key, e *cacheEntry, hosts []client.Instance) {
	slices.SortFunc(hosts, func(a, b client.Instance) int { return cmp.Or(cmp.Compare(a.IP, b.IP), cmp.Compare(a.Port, b.Port)) })
	if e.view != nil && reflect.DeepEqual(hosts, e.hosts) {
		return
	}
	v := &naming.View{Key: k, Exists: true}
	for _, h := range hosts {
		v.Instances = append(v.Instances, &naming.Instance{
			IP: h.IP, Port: uint16(h.Port), Cluster: h.Cluster, Weight: h.Weight, //nolint:gosec // the servers validate ports
			Healthy: h.Healthy, Enabled: h.Enabled, Metadata: naming.MetadataOf(h.Metadata),
		})
	}
	e.hosts, e.view, c.dirty = hosts, v, true
	c.directory.Put(k, v.Instances)
}

// ensureEntry returns a service's entry, creating it if necessary. c.mu must be held.
func (c *serviceCache) ensureEntry(k naming.Key) *cacheEntry {
	if c.services[k] == nil {
		c.services[k], c.dirty = &cacheEntry{}, true
		c.directory.Put(k, nil)
	}
	return c.services[k]
}

// savedService is a service in the cache file.
type savedService struct {
	naming.Key

	Hosts []client.Instance // nil if never fetched
}

func (c *serviceCache) load() error {
	b, err := os.ReadFile(c.path)
	if err != nil {
		return err
	}
	var all []savedService
	if err := json.Unmarshal(b, &all); err != nil {
		return err
	}
	for _, s := range all {
		if !slices.Contains(c.groups, naming.Key{Namespace: s.Namespace, Group: s.Group}) {
			continue
		}
		if e := c.ensureEntry(s.Key); s.Hosts != nil {
			c.setInstances(s.Key, e, s.Hosts)
		}
	}
	return nil
}

// save writes the cache if it has changed.
func (c *serviceCache) save() error {
	c.mu.Lock()
	if !c.dirty {
		c.mu.Unlock()
		return nil
	}
	all := make([]savedService, 0, len(c.services))
	for k, e := range c.services {
		all = append(all, savedService{k, e.hosts})
	}
	c.dirty = false
	c.mu.Unlock()
	b, err := json.Marshal(all)
	if err == nil {
		err = replaceFile(c.path, b, 0, nil)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dirty = c.dirty || err != nil
	return err
}
