package config_test

import (
	"context"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/persistence/tracker"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"

	"github.com/pharos-registry/pharos/service/base/store/storetest"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/mariadb"
)

// promotionCases maps sequences of publishes to whether the gray copy is outdated afterward. Commas
// separate publishes, spaces separate lines, and "~" marks a gray publish.
func promotionCases() map[string]bool {
	return map[string]bool{
		"a b, ~a B":                 false,
		"x b, a b, ~a B":            false,
		"a b, ~a B, a b":            false,
		"a b, ~a B, A b, a b":       false,
		"a b, ~a B, a B":            false,
		"a b, ~a B, A b, ~A B":      false,
		"a b c, ~a B c, a b, ~a B":  false,
		"~a":                        false,
		"a b, ~a B, A b":            true,
		"a b, ~a B, A b, ~a B":      true,
		"a b, ~a B, A b, ~x B":      true,
		"a b, ~a B, A b, A c, ~a c": true,
		"a b, ~a B, a b c":          true,
		"a b c, ~a B c, a b":        true,
		"a b c, ~a b C, b a c":      true,
		"~a, b":                     true,
	}
}

// testPromotions runs promotionCases with timestamps that are step apart, and promotes on a newly
// started node.
func testPromotions(t *testing.T, db *persistence.DB, step time.Duration) {
	t.Helper()
	at := time.Now()
	s := newServiceOn(t, db, func(o *config.Options) {
		o.Store = storetest.New(o.Store.DB, func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
			at = at.Add(step)
			switch x := op.(type) {
			case persistence.PublishConfig:
				x.Time = at
				op = x
			case persistence.PublishGray:
				x.Time = at
				op = x
			}
			return db.Apply(ctx, op)
		})
	})
	n := 0
	for script, outdated := range promotionCases() {
		n++
		k := st.Config("", "promoted"+strconv.Itoa(n))
		for lines := range strings.SplitSeq(script, ", ") {
			p := config.Publish{Key: k, Content: strings.ReplaceAll(strings.TrimPrefix(lines, "~"), " ", "\n")}
			if lines[0] == '~' {
				p.BetaIPs = "10.1.0.1"
			}
			publish(t, s, p)
		}
		other, want := newServiceOn(t, db), s.MD5(k, "beta")
		base, err := other.BaseOf(t.Context(), k, "beta")
		st.Must(t, err)
		st.Equal(t, script, base.Outdated, outdated)
		if outdated {
			want = s.MD5(k, "")
		}
		_, err = other.Promote(t.Context(), k, "beta", "", config.ExpectAny, config.Author{})
		st.Equal(t, script, []any{service.Is(err, service.Conflict), other.MD5(k, "")}, []any{outdated, want})
	}
}

func openEmbeddedDB(t *testing.T) *persistence.DB {
	t.Helper()
	db, err := persistence.Open(filepath.Join(t.TempDir(), "pharos.db"))
	st.Must(t, err)
	t.Cleanup(func() { st.Must(t, db.Close()) })
	return db
}

// The history order determines the base, even if node clocks run backward.
func TestPromotionKeepsLaterPublishes(t *testing.T) {
	testPromotions(t, openEmbeddedDB(t), -time.Minute)
}

func TestPromotionOnMySQL(t *testing.T) {
	m := mariadb.Start(t)
	for version, step := range map[string]time.Duration{"2.0.3": time.Second, "2.5.1": 0, "3.0.3": 0} {
		t.Run(version, func(t *testing.T) {
			name := m.Create("nacos")
			m.Load(name, "../../persistence/testdata/mysql/nacos-"+version+".sql")
			set := m.Settings(name)
			db, _, err := tracker.Open(t.Context(), persistence.ExternalOptions{
				Sources: []jdbc.Source{{URL: set["db.url.0"], User: set["db.user.0"], Password: set["db.password.0"]}},
			})
			st.Must(t, err)
			t.Cleanup(func() { st.Must(t, db.Close()) })
			testPromotions(t, db.DB, step)
		})
	}
}

func TestPromotionWithoutHistory(t *testing.T) {
	for _, later := range []bool{false, true} {
		db, began := openEmbeddedDB(t), time.Now().Add(-time.Hour)
		formal := persistence.PublishConfig{ConfigKey: app, Content: "a", MD5: md5A, Time: began.Add(-time.Minute)}
		if later {
			formal.Time = began.Add(time.Minute)
		}
		gray := persistence.PublishGray{
			ConfigKey: app, Name: "beta", Rule: persistence.BetaRule("10.1.0.1"), Content: "b", MD5: md5B,
			Time: began,
		}
		for _, op := range []persistence.Op{formal, gray, persistence.PurgeHistory{Before: time.Now(), Limit: 10}} {
			_, err := db.Apply(t.Context(), op)
			st.Must(t, err)
		}
		_, err := newServiceOn(t, db).Promote(t.Context(), app, "beta", md5B, md5A, config.Author{})
		st.Equal(t, "refused", []bool{err != nil, service.Is(err, service.Conflict)}, []bool{later, later})
	}
}
