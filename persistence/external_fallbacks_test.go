package persistence_test

import (
	"log/slog"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/postgres"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// optionsThrough returns the options for an empty database behind a proxy.
func optionsThrough(s *mariadb.Server, newRule func() mariadb.Rule) persistence.ExternalOptions {
	o := optionsFor(s, s.Create("nacos"), "")
	o.Sources[0].URL = s.Proxy("nacos", newRule)["db.url.0"]
	return o
}

func TestFallbacks(t *testing.T) {
	t.Parallel()
	s := mariadb.Start(t)
	for name, tc := range map[string]struct {
		rule func() mariadb.Rule
		want persistence.Doubts
	}{
		"plain":                     {mariadb.Reject(), persistence.Doubts{}},
		"no variables":              {mariadb.Reject("innodb_lock_wait_timeout = CAST"), persistence.Doubts{NoIdleTimeout: true}},
		"no GET_LOCK":               {mariadb.Reject("_LOCK("), persistence.Doubts{NoSchemaLock: true}},
		"no read-only transactions": {mariadb.Reject("READ ONLY"), persistence.Doubts{NoReadOnly: true}},
		"pinned":                    {pinLikeProxySQL(true), persistence.Doubts{NoIdleTimeout: true}},
		"pinned in transactions":    {pinLikeProxySQL(false), persistence.Doubts{NoIdleTimeout: true}},
	} {
		t.Run(name, func(t *testing.T) {
			db, ctx := openExternal(t, optionsThrough(s, tc.rule)), t.Context()
			if err := (persistence.Image{DB: newReplica(t, publish("restored", "one"))}).Load(ctx, persistence.ExternalOf(db), false, func() error { return nil }); err != nil {
				t.Fatal(err)
			}
			for i := range 3 {
				mustApply(t, db, publish("a", strconv.Itoa(i)))
				if h := must(db.HistoryOf(ctx, key("a"), 1, 9))(t); len(h.Items) != i+1 {
					t.Errorf("%d history rows after %d publishes", len(h.Items), i+1)
				}
			}
			if n := must(imageOf(t, db).CountConfigs(ctx))(t); n != 2 {
				t.Errorf("the backup has %d configs, want 2", n)
			}
			got := must(persistence.ExternalOf(db).Doubts(ctx))(t)
			got.Tenant, got.Ahead = "", 0
			if got != tc.want {
				t.Errorf("got %+v, want %+v", got, tc.want)
			}
		})
	}
	o := optionsThrough(s, mariadb.Reject("_LOCK("))
	var wg sync.WaitGroup
	for range 5 {
		wg.Go(func() {
			db, err := openTracked(t.Context(), o)
			if err != nil || db.Close() != nil {
				t.Errorf("concurrent setup without GET_LOCK: %v", err)
			}
		})
	}
	wg.Wait()
}

func imageOf(t *testing.T, db *persistence.DB) *persistence.DB {
	t.Helper()
	path := filepath.Join(t.TempDir(), "image")
	if err := persistence.WriteImage(t.Context(), path, open(t), db); err != nil {
		t.Fatal(err)
	}
	img := must(persistence.OpenImage(path, nil))(t)
	t.Cleanup(func() { _ = img.DB.Close() })
	return img.DB
}

// pinLikeProxySQL imitates a rule that routes SELECT to the readers. If persistent is set, the rule
// does not apply inside transactions.
func pinLikeProxySQL(persistent bool) func() mariadb.Rule {
	return func() mariadb.Rule {
		var pinned, exempt bool
		return func(q string) (string, uint16) {
			switch verb, _, _ := strings.Cut(q, " "); verb {
			case "SET":
				pinned = pinned || strings.HasPrefix(q, "SET @") || strings.Contains(q, "idle_transaction_timeout")
			case "START", "COMMIT", "ROLLBACK":
				exempt = persistent && verb == "START"
			case "SELECT":
				if pinned && !exempt {
					return "", 9006
				}
			}
			return q, 0
		}
	}
}

func TestShortIndexKeysNameTheSetting(t *testing.T) {
	t.Parallel()
	option := "--innodb-default-row-format=COMPACT"
	if need.Database() == need.MySQL57 {
		option = "--innodb-large-prefix=OFF"
	}
	s := mariadb.Start(t, option)
	if _, err := openTracked(t.Context(), optionsFor(s, s.Create("nacos"), "")); err == nil || !strings.Contains(err.Error(), "innodb_large_prefix=ON") {
		t.Errorf("got %v", err)
	}
}

func TestWritersOnTwoGaleraNodes(t *testing.T) {
	need.OnlyOn(t, need.Galera)
	one := mariadb.Start(t, "--wsrep-sync-wait=1")
	two := one.Join()
	a, raw := openExternal(t, optionsFor(one, one.Create("nacos"), "")), two.DB("nacos")
	mustApply(t, a, publish("first", "one"))
	wait.Eventually(t, func() error { return raw.QueryRowContext(t.Context(), "SELECT 1 FROM config_info").Scan(new(int)) })
	b := openExternal(t, optionsFor(two, "nacos", ""))
	mustApply(t, b, persistence.RemoveConfig{ConfigKey: key("first"), Writer: writer("ann")})
	testConcurrentWriters(t, a, b)
	if a.HistoryByTime() || b.HistoryByTime() {
		t.Error("interleaved IDs were taken for blocks")
	}
}

func TestPgBouncerStartupErrors(t *testing.T) {
	need.OnlyOn(t, need.PgBouncer)
	s := postgres.Start(t)
	name := s.Create("nacos")
	for parameters, want := range map[string]string{"&password=wrong": "db.password", "&currentSchema=public": "ALTER ROLE"} {
		if _, err := openTracked(t.Context(), optionsFor(s, name, parameters)); !strings.Contains(persistence.Advice(err), want) {
			t.Errorf("%s: %v", parameters, err)
		}
	}
}

func TestConflictInProbeIsNoOutage(t *testing.T) {
	t.Parallel()
	var probes atomic.Int32
	o := optionsThrough(mariadb.Start(t), func() mariadb.Rule {
		return func(q string) (string, uint16) {
			if q == "SELECT id FROM config_info LIMIT 1" && probes.Add(1) == 1 {
				return "", 1213
			}
			return q, 0
		}
	})
	var log strings.Builder
	o.Log = slog.New(slog.NewTextHandler(&log, nil))
	db := openExternal(t, o)
	wait.True(t, "a second probe query", func() bool {
		persistence.Look(db)
		return probes.Load() > 1
	})
	if err := db.Close(); err != nil || strings.Contains(log.String(), "unavailable") {
		t.Errorf("%v\n%s", err, &log)
	}
}
