package storage

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	sdk "github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// With innodb_read_only, writes get 503 and the reason, also after a restart of Pharos.
func TestReadOnlyStorageEngine(t *testing.T) {
	need.NotOn(t, "a Galera node does not start with innodb_read_only", need.Galera)
	server.OneNode(t, "restarts the server")
	t.Parallel()
	for name, start := range map[string]func(testing.TB, ...string) *mariadb.Server{"MySQL": mariadb.StartMySQL, "MariaDB": mariadb.Start} {
		t.Run(name, func(t *testing.T) {
			db := start(t)
			s := server.Start(t, server.Options{Settings: db.Settings(db.Create("nacos"))})
			c, err := sdk.New(sdk.Options{Server: s.URL("")})
			if err != nil {
				t.Fatal(err)
			}
			publish := func() error {
				return c.PublishConfig(t.Context(), sdk.Config{Group: "G", DataID: "a", Content: "b"}, "")
			}
			isRejected := func() error {
				err := publish()
				if e, ok := errors.AsType[*sdk.Error](err); !ok || e.Status != http.StatusServiceUnavailable || !strings.Contains(e.Msg, "read-only") {
					return fmt.Errorf("publish: %w", err)
				}
				return nil
			}
			db.RestartWith("--innodb-read-only=1")
			wait.Eventually(t, isRejected) // the server may still be reconnecting
			s.Restart()
			if err := isRejected(); err != nil {
				t.Error(err)
			}
			db.RestartWith()
			wait.Eventually(t, publish)
		})
	}
}
