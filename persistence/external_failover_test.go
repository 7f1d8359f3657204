package persistence_test

import (
	"context"
	"errors"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// viaProxy returns a source that reaches its database through a proxy, with a URL that sets no
// socketTimeout.
func viaProxy(t *testing.T, direct jdbc.Source) (jdbc.Source, *tcpProxy) {
	t.Helper()
	proxy := &tcpProxy{t: t}
	address := regexp.MustCompile(`127\.0\.0\.1:(\d+)`)
	proxy.to.Store(must(strconv.ParseInt(address.FindStringSubmatch(direct.URL)[1], 10, 64))(t))
	direct.URL = address.ReplaceAllString(direct.URL, "127.0.0.1:"+proxy.listen())
	direct.URL = regexp.MustCompile(`&socketTimeout=\d+`).ReplaceAllString(direct.URL, "")
	return direct, proxy
}

func TestUnresponsiveHost(t *testing.T) {
	database.Each(t, func(t *testing.T, s database.Server) {
		t.Helper()
		t.Run("a failover ends the reads on the old host", func(t *testing.T) {
			direct := jdbcSource(s, s.Create("nacos"))
			first, proxy := viaProxy(t, direct)
			db := openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{first, direct}})
			mustApply(t, db, publish("a", "one"))
			proxy.silent.Store(true)
			read := make(chan error, 1)
			go func() {
				_, err := db.LastHistory(context.WithoutCancel(t.Context()))
				read <- err
			}()
			persistence.Look(db)
			if err := wait.Receive(t, "the read ends", read); err != nil && !errors.Is(err, persistence.ErrUnavailable) {
				t.Errorf("the read failed with %v, want ErrUnavailable", err)
			}
			wait.Eventually(t, func() error {
				_, err := db.Apply(t.Context(), publish("a", "two"))
				return err
			})
		})
		t.Run("closing succeeds after a failover has closed idle connections", func(t *testing.T) {
			db := openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{jdbcSource(s, s.Create("nacos"))}})
			mustApply(t, db, publish("a", "one"))
			persistence.CloseSockets(db)
			if err := db.Close(); err != nil {
				t.Errorf("Close failed: %v", err)
			}
		})
		t.Run("the locks of a dead node are released", func(t *testing.T) {
			direct := jdbcSource(s, s.Create("nacos"))
			proxied, proxy := viaProxy(t, direct)
			alive, dead := openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{direct}}), openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{proxied}})
			mustApply(t, alive, publish("a", "one"))
			locked := make(chan struct{})
			go func() {
				_, _ = dead.Apply(t.Context(), persistence.BeforeCommit(publish("a", "never committed"), func() {
					proxy.silent.Store(true)
					close(locked)
				}))
			}()
			wait.Receive(t, "the row is locked", locked)
			wait.Eventually(t, func() error {
				_, err := alive.Apply(t.Context(), publish("a", "two"))
				return err
			})
		})
	})
}

func TestFormerPrimaryReturns(t *testing.T) {
	t.Parallel()
	database.Each(t, func(t *testing.T, old database.Server) {
		t.Helper()
		promoted := database.Of(old).Start(t)
		// The user of the second database cannot create tables.
		options := map[string]*persistence.ExternalOptions{"nacos": {}, "limited": {}}
		running := map[string]*persistence.DB{}
		for name, o := range options {
			for _, s := range []database.Server{old, promoted} {
				src := jdbcSource(s, s.Create(name))
				mustApply(t, openExternal(t, optionsFor(s, name, "")), publish("a", "old"))
				if name == "limited" {
					s.Grant(name, name)
					src.User, src.Password = name, name
				}
				o.Sources = append(o.Sources, src)
			}
			o.LocalCopy = filepath.Join(t.TempDir(), "copy.db")
			running[name] = openExternal(t, *o)
		}
		wantNew := func(what string, db *persistence.DB) {
			t.Helper()
			if c := must(db.Config(t.Context(), key("a")))(t); c.Content != "new" {
				t.Errorf("%s serves %q", what, c.Content)
			}
			if err := db.Close(); err != nil {
				t.Fatal(err)
			}
		}

		old.Kill()
		for _, db := range running {
			wait.Eventually(t, func() error {
				_, err := db.Apply(t.Context(), publish("a", "new"))
				return err
			})
		}
		old.Restart()
		for name, db := range running {
			persistence.Look(db)
			wait.Eventually(t, func() error { return db.Health(t.Context())[0].Down })
			wantNew("the running server on "+name, db)
			wantNew("the restarted server on "+name, openExternal(t, *options[name]))
		}
		wantNew("an empty server", openExternal(t, persistence.ExternalOptions{Sources: options["nacos"].Sources}))

		promoted.Kill()
		db := openExternal(t, *options["nacos"])
		if _, err := db.Apply(t.Context(), publish("a", "lost")); !strings.Contains(persistence.Advice(err), "since the last failover") {
			t.Errorf("with only the former primary, a write returned %v", err)
		}
		wantNew("a server that waits for the promoted host", db)
	})
}
