package doctor_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// The outside server writes last. Polling reads the history in order, so the finding would also
// name any earlier write that it mistook for an outside write.
func TestOtherWriter(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	database.EachLong(t, func(t *testing.T, db database.Server) {
		t.Helper()
		name := db.Create("nacos")
		set := baseSettings(db.Settings(name))
		nodes := server.StartCluster(t, 3, server.ClusterOptions{Settings: set}).Nodes
		write := func(s *server.Server, method, dataID string) {
			t.Helper()
			st.Equal(t, method+" "+dataID, fetch(t, method, s.URL("/v1/cs/configs?group=g&content=x&dataId="+dataID)), "true")
		}

		write(nodes[2], http.MethodPost, "before-restart")
		nodes[2].Restart()
		outside := server.Start(t, server.Options{Settings: set})
		write(nodes[0], http.MethodPost, "own")
		write(nodes[1], http.MethodDelete, "own")
		write(nodes[2], http.MethodPost, "after-restart")
		_, err := db.DB(name).Exec("INSERT INTO his_config_info (id, data_id, group_id, tenant_id, content, op_type, gmt_create, gmt_modified, encrypted_data_key)" +
			" VALUES (0, 'from-a-dump', 'g', '', 'x', 'I', '2020-01-01 00:00:00', '2020-01-01 00:00:00', '')")
		st.Must(t, err)

		for _, s := range nodes[:2] {
			wait.Equal(t, "configs of the other writer", "theirs", func() string {
				write(outside, http.MethodPost, "theirs") // repeated, because the restarted node may not be polling yet
				return otherWriterConfigs(t, s)
			})
		}

		nodes[2].Stop() // it can no longer deny the write
		st.Equal(t, "configs while a node is down", otherWriterConfigs(t, nodes[0]), "")
	})
}

func otherWriterConfigs(t *testing.T, s *server.Server) string {
	t.Helper()
	var response struct{ Data doctor.Report }
	st.Must(t, json.Unmarshal([]byte(fetch(t, http.MethodGet, s.URL("/v3/admin/core/doctor"))), &response))
	for _, f := range response.Data.Findings {
		if f.Check == "other_writer" {
			return f.Params["configs"]
		}
	}
	return ""
}
