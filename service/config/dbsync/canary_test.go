package dbsync_test

import (
	"testing"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/dbsync"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const canaryIP = "192.0.2.7"

// newCanarySite returns a node that does not poll, and a config that has a beta version.
func newCanarySite(t *testing.T) (*site, config.Key) {
	t.Helper()
	s, k := newSite(t, database.PostgreSQL.Start(t), 1), numbered(0)
	s.restart(func(*dbsync.Options) {})
	st.Must(t, s.nodes[0].config.Publish(t.Context(), config.Publish{Key: k, Content: "beta", BetaIPs: canaryIP}))
	s.restart(func(*dbsync.Options) {}) // ends the look that follows the write
	return s, k
}

func (s *site) awaitRow(from string) {
	s.t.Helper()
	wait.True(s.t, "there is a row in "+from, func() bool {
		return s.raw.QueryRowContext(s.t.Context(), "SELECT 1 FROM "+from).Scan(new(int)) == nil
	})
}

// The lock makes the deletion commit after the node has read the main version, and before it reads the beta.
func TestDeletionDuringAReadHoldsTheCanary(t *testing.T) {
	t.Parallel()
	s, k := newCanarySite(t)
	tx, err := s.raw.BeginTx(t.Context(), nil)
	st.Must(t, err)
	_, err = tx.ExecContext(t.Context(), "LOCK TABLE config_info_gray; DELETE FROM config_info; DELETE FROM config_info_gray")
	st.Must(t, err)
	done := make(chan error, 1)
	go func() { done <- s.nodes[0].refresh(t.Context(), k) }()
	s.awaitRow("pg_locks WHERE NOT granted")
	st.Must(t, tx.Commit())
	st.Must(t, <-done)
	s.expect(manyConfigs, manyConfigs)
	st.Equal(t, "canary content", s.nodes[0].content(k, canaryIP), "beta")
}

func TestReportedPublishHidesNoCanaryEdit(t *testing.T) {
	t.Parallel()
	s, k := newCanarySite(t)
	execSQL(t, s.raw, "UPDATE config_info_gray SET content = 'edited'")
	st.Must(t, s.nodes[0].db.Sync(t.Context(), persistence.SyncScope{Written: []config.Key{k}, Reported: true}))
	s.awaitRow("his_config_info WHERE src_user = '(SQL)' AND content = 'beta'")
}

// A canary write stores a vanished config again, even if its node has not noticed the deletion yet.
// The other nodes would otherwise hold the config without that change.
func TestCanaryWriteAfterUnnoticedDeletion(t *testing.T) {
	t.Parallel()
	for name, content := range map[string]string{"start": "beta", "stop": "old"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, k := newSite(t, database.PostgreSQL.Start(t), 2), numbered(0)
			beta := config.Publish{Key: k, Content: "beta", BetaIPs: canaryIP}
			if name == "stop" {
				st.Must(t, s.nodes[0].config.Publish(t.Context(), beta))
				st.Must(t, s.nodes[1].refresh(t.Context(), k))
			}
			s.restart(func(*dbsync.Options) {})
			execSQL(t, s.raw, "DELETE FROM config_info")
			if name == "stop" {
				st.Must(t, s.nodes[0].config.RemoveBeta(t.Context(), k, config.Author{}))
			} else {
				st.Must(t, s.nodes[0].config.Publish(t.Context(), beta))
			}
			s.expect(manyConfigs-1, manyConfigs)
			for _, n := range s.nodes {
				st.Equal(t, "canary content", n.content(k, canaryIP), content)
			}
		})
	}
}
