package config_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
)

// TestLoad checks that a newly loaded Service has the same configs as the Service that published
// them.
func TestLoad(t *testing.T) {
	db, err := persistence.Open(t.TempDir() + "/pharos.db")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	s := newServiceOn(t, db)
	const n = 1100 // more than a page
	var writers sync.WaitGroup
	for w := range 20 {
		writers.Go(func() {
			for i := w; i < n; i += 20 {
				k := config.Key{Group: "g", DataID: fmt.Sprint("d", i)}
				publish(t, s, config.Publish{Key: k, Content: fmt.Sprint("v", i), EncryptedKey: "k"})
				if i%100 == 0 {
					publish(t, s, config.Publish{Key: k, Content: "blue", Tag: "blue"})
				}
			}
		})
	}
	writers.Wait()
	publish(t, s, config.Publish{Key: config.Key{Group: "g", DataID: "com.alibaba.nacos.meta.switch"}, Content: "MIN_LONG_POOLING_TIMEOUT=1"})
	again := newServiceOn(t, db)
	if again.Cache().Len() != s.Cache().Len() {
		t.Fatalf("%d configs, not %d", again.Cache().Len(), s.Cache().Len())
	}
	if *again.Switches() != *s.Switches() {
		t.Errorf("switches %+v, not %+v", again.Switches(), s.Switches())
	}
	for i := range n {
		k := config.Key{Group: "g", DataID: fmt.Sprint("d", i)}
		for _, tag := range []string{"", "blue"} {
			a, b := read(t, s, k, "", "", tag), read(t, again, k, "", "", tag)
			if string(a.Content) != string(b.Content) || a.MD5 != b.MD5 || a.Type != b.Type || a.EncryptedKey != b.EncryptedKey || a.Modified != b.Modified || a.Gray != b.Gray {
				t.Fatalf("%v %q: %+v, not %+v", k, tag, b, a)
			}
		}
	}
}

// TestReloadSeesOtherWriters loads configs that another Service published.
func TestReloadSeesOtherWriters(t *testing.T) {
	db, err := persistence.Open(t.TempDir() + "/pharos.db")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	behind := config.Key{Group: "g", DataID: "behind"}
	first := newServiceOn(t, db)
	publish(t, first, config.Publish{Key: behind, Content: "one"})
	publish(t, first, config.Publish{Key: app, Content: "one"})
	s := newServiceOn(t, db)
	// A reload that finds no change must not notify listeners.
	var e countingListener
	var w config.Waiter
	s.Cache().WatchAny(&w, app, &e)
	if err := s.Load(context.Background()); err != nil {
		t.Fatal(err)
	}
	if n := e.notified.Load(); n != 0 {
		t.Errorf("a reload that changed nothing was heard of %d times", n)
	}
	if err := s.Refresh(context.Background(), behind); err != nil {
		t.Fatal(err)
	}
	if r := read(t, s, behind, "", "", ""); r == nil || string(r.Content) != "one" {
		t.Errorf("read %v", r)
	}
}
