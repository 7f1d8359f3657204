package config

import (
	"context"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config/keypaths"
)

// The Java SDK skips a listener whose last successful call had the same content. After a listener has
// thrown an exception, a return to the previous bytes therefore never reaches the application
// (alibaba/nacos#8051). A repair briefly serves the main version's values in different bytes.
//
// A repair exists only in the cache, attached to one Item. It cannot be stored or promoted, and any
// change to the config's content or rollouts ends it.

// repairTime is how long a repair is served.
const repairTime = 15 * time.Second

type repair struct {
	text *Text
	ips  map[string]bool
}

// mainFor returns the main version, or its repair if the client at ip receives one.
func (it *Item) mainFor(ip string) *Copy {
	if r := it.repair.Load(); r != nil && r.ips[ip] {
		return r.text.Copy
	}
	return it.Formal
}

// equivalentContent returns other bytes that provably have the same values as t, or "".
func equivalentContent(k Key, t *Text) string {
	if t.EncryptedKey != "" || strings.HasPrefix(k.DataID, "cipher-") {
		return ""
	}
	format, content := keypaths.Format(t.Type, k.DataID), string(t.Content)
	for _, other := range []string{content + "\n", "\n" + content} { // a final newline can be part of a YAML value
		if c, err := keypaths.Compare(format, content, other); err == nil && len(c.Added)+len(c.Removed)+len(c.Changed) == 0 {
			return other
		}
	}
	return ""
}

// Repair makes this node serve the main version's values in different bytes to the clients at ips, for
// a few seconds. It returns service.Stale unless the main version has the given MD5. Without addresses,
// it only checks that a repair is possible.
func Repair(ctx context.Context, s *Service, k Key, md5 string, ips []string) error {
	t, err := s.Text(ctx, k, "")
	if err != nil {
		return err
	} else if t == nil || t.MD5 != md5 {
		return service.Errorf(service.Stale, "modified or deleted by another request").Because("changed")
	}
	content := equivalentContent(k, t)
	if content == "" {
		return service.Errorf(service.BadParam, "only valid, unencrypted YAML, properties and JSON can be repaired; restart the clients instead").
			Because("not_repairable")
	} else if len(ips) == 0 {
		return nil
	}
	c := *t.Copy
	c.Size, c.MD5 = len(content), Digest(content)
	r := &repair{newText(&c, content), map[string]bool{}}
	for _, ip := range ips {
		r.ips[ip] = true
	}
	s.cache.setRepair(k, r, func(it *Item) bool { return it.Formal != nil && it.Formal.MD5 == md5 })
	time.AfterFunc(repairTime, func() { s.cache.setRepair(k, nil, func(it *Item) bool { return it.repair.Load() == r }) })
	return nil
}

// setRepair replaces the repair of k if its item satisfies cond, and notifies the affected listeners.
func (c *Cache) setRepair(k Key, r *repair, cond func(*Item) bool) {
	var woken []Listener
	s, hash := c.shard(k)
	s.mu.Lock()
	e := s.find(hash, k)
	if e != nil && e.item != nil && cond(e.item) {
		old := &Item{Formal: e.item.Formal, grays: e.item.grays}
		old.repair.Store(e.item.repair.Swap(r))
		woken = c.listenersToNotify(e, old)
	}
	s.mu.Unlock()
	for _, l := range woken {
		l.Changed(&e.key)
	}
}

func (it *Item) hasRepair() bool { return it != nil && it.repair.Load() != nil }
