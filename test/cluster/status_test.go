//go:build linux

package cluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"testing"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const statusSecret = "the secret of this test"

type statusRow struct {
	Address, Role string
	Applied       *uint64
}

// awaitStatusRow returns the row of s in "pharos cluster status", as soon as s responds.
func awaitStatusRow(t *testing.T, s *server.Server, where ...string) (row statusRow) {
	t.Helper()
	wait.Eventually(t, func() error {
		_, out := server.Run(t, []string{"PHAROS_CLUSTER_SECRET=" + statusSecret}, append([]string{"cluster", "status", "-o", "json"}, where...)...)
		var rows []statusRow
		_ = json.Unmarshal([]byte(out), &rows) // a failed command has no rows
		i := slices.IndexFunc(rows, func(r statusRow) bool { return r.Address == s.Addr() && r.Applied != nil })
		if i < 0 {
			return fmt.Errorf("the status is %s", out)
		}
		row = rows[i]
		return nil
	})
	return row
}

func TestStatusAfterRebuildAndBeforeJoining(t *testing.T) {
	t.Parallel()
	db := database.MariaDB.Start(t)
	set := db.Settings(db.Create("nacos"))
	set["pharos.cluster.secret"] = statusSecret
	s := server.StartCluster(t, 1, server.ClusterOptions{Settings: set}).Nodes[0]
	if status, body := request(t, http.MethodPost, s.URL("/v1/ns/service?serviceName=hall")); status != http.StatusOK {
		t.Fatal(status, body)
	}
	for range 2 {
		s.Stop()
		noError(t, os.RemoveAll(s.Dir))
		s.Restart()
		if row := awaitStatusRow(t, s, "--join", s.Addr()); *row.Applied == 0 {
			t.Error("a rebuilt node has applied nothing")
		}
	}

	s.Stop()
	late := server.New(t, server.Options{Args: []string{"--mode", "cluster", "--join", s.Addr()}, Settings: set})
	late.Launch()
	if row := awaitStatusRow(t, late, "--join", late.Addr()); row.Role != "" {
		t.Errorf("a node that has not joined has the role %s", row.Role)
	}
	s.Restart()
	late.WaitReady(wait.Limit)
	if row := awaitStatusRow(t, late, "--join", late.Addr()); row.Role == "" {
		t.Error("a node that has joined has no role")
	}
}
