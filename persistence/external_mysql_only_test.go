package persistence_test

import (
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/need"
)

// startMySQL starts a server for a test of behavior that MariaDB lacks.
func startMySQL(t *testing.T, options ...string) *mariadb.Server {
	t.Helper()
	if !mariadb.IsMySQL() {
		need.Target(t, "test-databases DATABASES=mysql")
	}
	return mariadb.Start(t, options...)
}

// Managed MySQL services often set sql_require_primary_key.
func TestMySQLRequiresPrimaryKeys(t *testing.T) {
	need.NotOn(t, "sql_require_primary_key is new in MySQL 8.0", need.MySQL57)
	s := startMySQL(t, "--sql-require-primary-key=ON")
	for name, fn := range operationTests {
		t.Run(name, func(t *testing.T) { fn(t, openExternal(t, optionsFor(s, s.Create("nacos"), ""))) })
	}
	mustApply(t, openExternal(t, optionsFor(s, "nacos", "")), publish("after-a-restart", "one"))
}

// The idle limit must not close pooled connections. TestUnresponsiveHost shows that it frees locks.
func TestMySQLWaitTimeoutIsRestoredInThePool(t *testing.T) {
	s := startMySQL(t, "--wait-timeout=777")
	o := optionsFor(s, s.Create("nacos"), "")
	o.Pool.Max = 1
	db := openExternal(t, o)
	mustExec(t, s, "nacos", "CREATE TRIGGER observe BEFORE INSERT ON config_info FOR EACH ROW SET NEW.c_use = @@session.wait_timeout")
	rejected := publish("a", "two")
	rejected.CAS = "another digest"
	for _, op := range []persistence.Op{publish("a", "one"), rejected} { // a commit and a rollback
		_, err := db.Apply(t.Context(), op)
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
			// The variable shows that this is still the connection of the write.
			pooled := must(persistence.SessionValue(t.Context(), db, "CONCAT_WS(' ', @@session.wait_timeout, @pharos_wait_timeout)"))(t)
			if pooled == "777 777" {
				break
			} else if time.Now().After(deadline) {
				t.Fatalf("the current and the saved wait_timeout are %q after a write with the error %v, want 777", pooled, err)
			}
		}
	}
	var during string
	if err := s.DB("nacos").QueryRowContext(t.Context(), "SELECT c_use FROM config_info").Scan(&during); err != nil || during != "5" {
		t.Errorf("wait_timeout during the write: %q, %v; want 5", during, err)
	}
}
