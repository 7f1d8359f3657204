package persistence_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// testFullPool runs requests while a transaction holds the only connection.
func testFullPool(t *testing.T, s database.Server) {
	t.Helper()
	o := optionsFor(s, s.Create("nacos"), "")
	o.Pool.Max = 1
	db := openExternal(t, o)

	t.Run("table creation does not block an open transaction", func(t *testing.T) {
		revoked, waits := make(chan error, 1), persistence.PoolWaits(db)
		// RemoveTenant checks whether the policy table exists, and RevokeTokens creates its table.
		mustApply(t, db, persistence.AfterBegin(persistence.RemoveTenant{ID: "dev"}, func() {
			go func() {
				_, err := db.Apply(t.Context(), persistence.RevokeTokens{User: "ann", Before: now})
				revoked <- err
			}()
			wait.True(t, "table creation waits for a connection", func() bool { return persistence.PoolWaits(db) > waits })
		}))
		if err := wait.Receive(t, "the revocation returns", revoked); err != nil {
			t.Errorf("the write that creates a table failed: %v", err)
		}
	})

	t.Run("a read that gives up names the pool setting", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		var err error
		mustApply(t, db, persistence.BeforeCommit(publish("a", "one"), func() { _, err = db.Config(ctx, key("a")) }))
		if !errors.Is(err, persistence.ErrUnavailable) || !strings.Contains(persistence.Advice(err), "busy: all 1 connections in the pool are in use (db.pool.config.maximumPoolSize)") {
			t.Errorf("got %v, want ErrUnavailable with the name of the setting", err)
		}
	})

	t.Run("embedded-only ops are rejected", func(t *testing.T) {
		for _, op := range []persistence.Op{
			persistence.PutZone{Name: "corp.example.", Serial: 1, Body: "{}", Rows: 1},
			persistence.PutDocument{Kind: "k", Key: "a", Body: "b", Rows: 1},
			persistence.AcquireLock{Rows: 1},
			persistence.PurgeLocks{},
		} {
			wantRejection(t, db, op, persistence.ErrUnsupported)
		}
	})
}
