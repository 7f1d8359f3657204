package clients

import (
	"cmp"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/inventory"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
)

const (
	// maxProblemListeners limits the outdated listeners, and the listeners of missing configs, that a node reports.
	maxProblemListeners = 10_000
	// missingConfigTTL is how long a node reuses its list of listeners of missing configs.
	missingConfigTTL = 10 * time.Second
)

// Problems are the clients that need attention.
type Problems struct {
	Denied   []DeniedClient  `json:"denied,omitempty"`
	Outdated []ConfigProblem `json:"outdated,omitempty"`
	Missing  []ConfigProblem `json:"missing,omitempty"` // excludes optional configs
}

// DeniedClient is a client whose requests lack a permission.
type DeniedClient struct {
	IP      string `json:"ip"`
	App     string `json:"app,omitempty"`
	Account string `json:"account,omitempty"`
	Since   int64  `json:"since"` // time of the first denial, in Unix ms

	Denial *Denial `json:"-"` // the latest denial
}

// ConfigProblem is a config and its listeners that are outdated or, if the config is missing,
// waiting for it.
type ConfigProblem struct {
	Key     config.Key `json:"key"`
	Since   int64      `json:"since,omitempty"` // earliest time among the listeners, in Unix ms
	Clients []string   `json:"clients"`         // listener IDs, which are the same on every node
}

// LocalProblems returns the problems of this node's clients that a user may see, in one namespace
// or, if namespace is "", in all.
func (s *Service) LocalProblems(namespace string, viewer auth.Viewer) Problems {
	p := Problems{Denied: s.DeniedClients(namespace, viewer)}
	if s.o.Listeners == nil {
		return p
	}
	tenant := config.Namespace(namespace)
	visible := func(l *listeners.Line) bool {
		inScope := namespace == "" || l.Namespace == namespace || s.o.Listeners.Wants(l, tenant, viewer)
		return inScope && viewer.Sees(config.Resource(l.Key()))
	}
	p.Outdated = groupByConfig(s.o.Listeners.OutdatedHere(), visible)
	p.Missing = groupByConfig(s.missing.get(s.o.Listeners), visible)
	return p
}

// DeniedClients returns this node's clients that are being denied, in one namespace or, if namespace
// is "", in all. Would-be denials do not count.
func (s *Service) DeniedClients(namespace string, viewer auth.Viewer) (all []DeniedClient) {
	if !s.o.Denials.Any() {
		return nil
	}
	c := s.newCollector(&clientsRequest{Namespace: namespace}, viewer)
	c.addDenials(nil)
	for _, p := range c.parts {
		if p.Within && p.Denial.ongoing {
			all = append(all, DeniedClient{p.IP, p.App, p.Account, p.Denial.since, p.Denial})
		}
	}
	return all
}

func groupByConfig(lines []listeners.Line, visible func(*listeners.Line) bool) (all []ConfigProblem) {
	index, count := map[config.Key]int{}, 0
	for i := 0; i < len(lines) && count < maxProblemListeners; i++ {
		l := &lines[i]
		if !visible(l) {
			continue
		}
		at, seen := index[l.Key()]
		if !seen {
			at = len(all)
			index[l.Key()] = at
			all = append(all, ConfigProblem{Key: l.Key(), Since: l.Since})
		}
		p := &all[at]
		p.Since = min(p.Since, l.Since)
		p.Clients = append(p.Clients, listenerID(l))
		count++
	}
	return all
}

// listenerID returns an ID for a listener. An HTTP client may use another connection and node for
// each poll, so it is identified by its inventory.Identity instead of by connection.
func listenerID(l *listeners.Line) string {
	if l.Polls() {
		return l.IP + " " + inventory.AppName(l.App) + l.Account
	}
	return cmp.Or(l.Address, l.IP)
}

// missingConfigCache caches the listeners of missing configs. Finding them is expensive, because Spring Cloud
// clients listen to many optional configs, which must all be examined.
type missingConfigCache struct {
	mu      sync.Mutex // guards the following fields
	lines   []listeners.Line
	expires time.Time
}

// get returns the listeners of missing configs that are not optional. The caller must not modify them.
func (c *missingConfigCache) get(source *listeners.Service) []listeners.Line {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := time.Now(); !now.Before(c.expires) {
		c.lines, c.expires = source.MissingHere(), now.Add(missingConfigTTL)
	}
	return c.lines
}
