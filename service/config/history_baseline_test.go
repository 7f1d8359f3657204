package config_test

import (
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/servicetest"
)

// listKinds returns the kinds of all releases of app, read in pages of the given size, and the last
// release.
func listKinds(t *testing.T, s *config.Service, size int) (kinds []string, last config.Release) {
	t.Helper()
	for pageNo := 1; ; pageNo++ {
		total, rows, err := s.Releases(t.Context(), app, pageNo, size)
		servicetest.Must(t, err)
		if len(rows) == 0 {
			servicetest.Equal(t, "total", total, int64(len(kinds)))
			return kinds, last
		}
		for _, last = range rows {
			kinds = append(kinds, last.Kind)
		}
	}
}

func TestContentBeforeTheOldestUpdateIsAVersion(t *testing.T) {
	db, err := persistence.Open(filepath.Join(t.TempDir(), "pharos.db"))
	servicetest.Must(t, err)
	t.Cleanup(func() { _ = db.Close() })
	s, ctx := newServiceOn(t, db), t.Context()
	publish(t, s, config.Publish{Key: app, Content: "old"})
	publish(t, s, config.Publish{Key: app, Content: "a"})
	kinds, created := listKinds(t, s, 10)
	servicetest.Equal(t, "complete history", kinds, []string{"publish", "create"})
	nid, _ := strconv.ParseInt(created.NID, 10, 64)
	_, err = s.Restore(ctx, app, -nid, config.ExpectAny, config.SecretsUndecided, config.Author{})
	servicetest.Refused(t, "the version before the creation", err, service.NotFound)

	_, err = db.Apply(ctx, persistence.PurgeHistory{Before: time.Now().Add(time.Hour), Limit: 100})
	servicetest.Must(t, err)
	publish(t, s, config.Publish{Key: app, Content: "canary", BetaIPs: "10.1.0.1"})
	publish(t, s, config.Publish{Key: app, Content: "b"})
	publish(t, s, config.Publish{Key: app, Content: "c"})
	var baseline config.Release
	for size := 1; size <= 5; size++ {
		kinds, baseline = listKinds(t, s, size)
		servicetest.Equal(t, "purged history", kinds, []string{"publish", "publish", "gray", "baseline"})
		servicetest.Equal(t, "MD5", baseline.MD5, md5A)
	}
	nid, _ = strconv.ParseInt(baseline.NID, 10, 64)
	text, err := s.Release(ctx, app, nid)
	servicetest.Must(t, err)
	servicetest.Equal(t, "content", text.Content, "a")
	_, err = s.Restore(ctx, app, nid, config.ExpectAny, config.SecretsUndecided, config.Author{})
	servicetest.Must(t, err)
	servicetest.Equal(t, "restored", s.MD5(app, ""), md5A)
}
