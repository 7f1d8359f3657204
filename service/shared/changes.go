package shared

import (
	"slices"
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
	Found   []config.Key `json:"found,omitempty"` // those of Configs that the node did not write itself
	Users   bool         `json:"users,omitempty"` // users, roles, permissions or token revocations changed
	All     bool         `json:"all,omitempty"`   // there were too many changes to list

	// MD5s has an element for each of Configs: the published MD5, or "" after any other change.
	MD5s []string `json:"md5s,omitempty"`
}

func (c *changeReport) isEmpty() bool { return len(c.Configs) == 0 && !c.Users && !c.All }

// md5 returns the published MD5 of Configs[i], or "" if it is unknown.
func (c *changeReport) md5(i int) string {
	if i < len(c.MD5s) {
		return c.MD5s[i]
	}
	return ""
}

// written returns the configs that the reporting node wrote itself.
func (c *changeReport) written() []config.Key {
	if len(c.Found) == 0 {
		return c.Configs
	}
	found := make(map[config.Key]bool, len(c.Found))
	for _, k := range c.Found {
		found[k] = true
	}
	return slices.DeleteFunc(slices.Clone(c.Configs), func(k config.Key) bool { return found[k] })
}

// changeBuffer accumulates changes until they are drained. Its zero value is ready to use.
type changeBuffer struct {
	mu           sync.Mutex          // guards the following fields
	keys         map[config.Key]bool // true if the config was written, false if only found
	md5s         map[config.Key]string
	usersChanged bool
	overflowed   bool
}

func (b *changeBuffer) add(c *changeReport) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.usersChanged = b.usersChanged || c.Users
	b.overflowed = b.overflowed || c.All
	if b.keys == nil {
		b.keys, b.md5s = map[config.Key]bool{}, map[config.Key]string{}
	}
	for i, k := range c.Configs {
		b.md5s[k] = c.md5(i)
	}
	for _, k := range c.Found {
		if !b.keys[k] {
			b.keys[k] = false
		}
	}
	for _, k := range c.written() {
		b.keys[k] = true
	}
	if len(b.keys) > maxBufferedKeys {
		b.overflowed = true
	}
	if b.overflowed {
		clear(b.keys)
		clear(b.md5s)
	}
}

func (b *changeBuffer) drain() changeReport {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := changeReport{Users: b.usersChanged, All: b.overflowed}
	for k, written := range b.keys {
		c.MD5s = append(c.MD5s, b.md5s[k])
		if c.Configs = append(c.Configs, k); !written {
			c.Found = append(c.Found, k)
		}
	}
	b.keys, b.md5s, b.usersChanged, b.overflowed = nil, nil, false, false
	return c
}
