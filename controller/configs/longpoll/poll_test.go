package longpoll

import (
	"sync/atomic"
	"testing"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

func TestListenersAreCounted(t *testing.T) {
	var held atomic.Int64
	c := config.NewCache()
	entries := []listenEntry{{key: config.Key{Group: "G", DataID: "a"}}, {key: config.Key{Group: "G", DataID: "b"}, md5: "changed"}}
	p := &poll{cache: c, listenerCount: &held}
	if changed := p.subscribe(entries, false); len(changed) != 1 || changed[0].DataID != "b" {
		t.Errorf("changed: %v", changed)
	}
	if held.Load() != 2 || len(c.WatchersOf(entries[0].key)) != 1 {
		t.Errorf("%d held, watchers %v", held.Load(), c.WatchersOf(entries[0].key))
	}
	p.Gone()
	p.Gone()
	if held.Load() != 0 || len(c.WatchersOf(entries[0].key)) != 0 {
		t.Errorf("%d held after the end, watchers %v", held.Load(), c.WatchersOf(entries[0].key))
	}
}

func TestListenerLimit(t *testing.T) {
	a := &handler{}
	a.listenerCount.Store(maxListeners)
	_, err := a.wait(&middleware.Request{}, &poll{listenerCount: &a.listenerCount}, make([]listenEntry, 1), 0, false)
	if service.CodeOf(err) != service.Unavailable {
		t.Errorf("one more than allowed: %v", err)
	}
}
