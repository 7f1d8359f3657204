package shared

import (
	"sync"

	"github.com/pharos-registry/pharos/service/config"
)

// maxBufferedKeys limits the configs that a changeBuffer tracks individually. Above the limit, all
// configs are compared with the database.
const maxBufferedKeys = 10_000

// changeReport lists the changes that one node reports to another. For compatibility between
// versions, fields may only be added.
type changeReport struct {
	Configs []config.Key `json:"configs,omitempty"`
	Users   bool         `json:"users,omitempty"` // users, roles, permissions or token revocations changed
	All     bool         `json:"all,omitempty"`   // there were too many changes to list
}

func (c *changeReport) isEmpty() bool { return len(c.Configs) == 0 && !c.Users && !c.All }

// changeBuffer accumulates changes until they are drained. Its zero value is ready to use.
type changeBuffer struct {
	mu    sync.Mutex // guards the following fields
	keys  map[config.Key]bool
	users bool
	all   bool
}

func (n *changeBuffer) add(c *changeReport) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.users = n.users || c.Users
	n.all = n.all || c.All
	if n.keys == nil {
		n.keys = map[config.Key]bool{}
	}
	for _, k := range c.Configs {
		n.keys[k] = true
	}
	if len(n.keys) > maxBufferedKeys {
		n.all = true
	}
	if n.all {
		clear(n.keys)
	}
}

func (n *changeBuffer) drain() changeReport {
	n.mu.Lock()
	defer n.mu.Unlock()
	c := changeReport{Users: n.users, All: n.all}
	for k := range n.keys {
		c.Configs = append(c.Configs, k)
	}
	n.keys, n.users, n.all = nil, false, false
	return c
}
