package config_test

import (
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/service/config"
)

func md5Hex(content []byte) string {
	sum := md5.Sum(content)
	return hex.EncodeToString(sum[:])
}

// noCache shrinks the content cache, so that reads go to the database.
func noCache(o *config.Options) { o.Cache = 1 }

// Formal and gray content is read from the database, both before and after a restart.
func TestContentIsReadFromDatabase(t *testing.T) {
	path := t.TempDir() + "/pharos.db"
	ring, err := seal.NewKeyring([]seal.Key{seal.KeyOf(make([]byte, 32))}, false)
	if err != nil {
		t.Fatal(err)
	}
	for name, keys := range map[string]*seal.Keyring{"plain": nil, "sealed": ring} {
		t.Run(name, func(t *testing.T) {
			db, err := persistence.OpenFile(path+name, persistence.Options{Keys: keys})
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = db.Close() }()
			s := newServiceOn(t, db, noCache)
			for i := range 20 {
				k := config.Key{Group: "g", DataID: fmt.Sprint("d", i)}
				publish(t, s, config.Publish{Key: k, Content: strings.Repeat("é", i+1)})
				publish(t, s, config.Publish{Key: k, Content: strings.Repeat("blue", i+1), Tag: "blue"})
			}
			for _, s := range []*config.Service{s, newServiceOn(t, db, noCache)} {
				for i := range 20 {
					k := config.Key{Group: "g", DataID: fmt.Sprint("d", i)}
					for tag, want := range map[string]string{"": strings.Repeat("é", i+1), "blue": strings.Repeat("blue", i+1)} {
						c := read(t, s, k, "", "", tag)
						if string(c.Content) != want || c.Size != len(want) || c.MD5 != md5Hex(c.Content) {
							t.Errorf("%v %q: %q of %d bytes", k, tag, c.Content, c.Size)
						}
					}
				}
			}
		})
	}
}

// A read always returns content with its matching MD5, even with concurrent publishes and no cache.
func TestReadsDuringPublishes(t *testing.T) {
	s := newService(t, noCache)
	var wg sync.WaitGroup
	for w := range 4 {
		k := config.Key{Group: "g", DataID: fmt.Sprint("d", w%2)}
		publish(t, s, config.Publish{Key: k, Content: "first"})
		wg.Go(func() {
			for i := range 100 {
				if err := s.Publish(t.Context(), config.Publish{Key: k, Content: fmt.Sprint(w, " ", i)}); err != nil {
					t.Error(err)
				}
			}
		})
		wg.Go(func() {
			for range 300 {
				c, err := s.Read(t.Context(), k, "", "", "")
				if err != nil || c == nil || c.MD5 != md5Hex(c.Content) {
					t.Errorf("%+v %v", c, err)
				}
			}
		})
	}
	wg.Wait()
}

// Concurrent reads of uncached content share one database read.
func TestConcurrentReadsShareOneQuery(t *testing.T) {
	db, err := persistence.Open(t.TempDir() + "/pharos.db")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	publish(t, newServiceOn(t, db), config.Publish{Key: app, Content: strings.Repeat("x", 4<<20)})
	s := newServiceOn(t, db)
	got := make([]*config.Text, 50)
	var wg sync.WaitGroup
	for i := range got {
		wg.Go(func() { got[i], _ = s.Read(t.Context(), app, "", "", "") })
	}
	wg.Wait()
	for _, c := range got {
		if c == nil || c != got[0] {
			t.Fatal("there was more than one read")
		}
	}
}
