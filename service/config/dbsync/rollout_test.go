package dbsync_test

import (
	"testing"
	"time"

	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/dbsync"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/database"
)

// A config rollout is served without a stable version, but one that Nacos leaves behind when it
// deletes a config is not.
func testRolloutsWithoutStableVersion(t *testing.T, s database.Server) {
	t.Helper()
	const chosen = "192.0.2.7"
	nodes, net, raw := startNodes(t, s, 2, func(*dbsync.Options) {})
	a, b := nodes[0], nodes[1]
	beta := func(k config.Key, content string) {
		t.Helper()
		st.Must(t, a.config.Publish(t.Context(), config.Publish{Key: k, Content: content, BetaIPs: chosen}))
	}
	untold, removed := config.Key{Group: "G", DataID: "untold"}, config.Key{Group: "G", DataID: "removed"}
	compared := func(x *node) int {
		t.Helper()
		stale, err := x.config.Compare(t.Context(), []config.Key{app, untold, removed})
		st.Must(t, err)
		return stale
	}
	for _, content := range []string{"one", "two"} {
		beta(app, content)
		b.awaitContent(app, chosen, content)
	}
	st.Must(t, a.refresh(t.Context(), app))
	st.Equal(t, "read again", []string{a.content(app, chosen), a.content(app, "192.0.2.8")}, []string{"two", ""})
	st.Must(t, a.config.RemoveBeta(t.Context(), app, config.Author{}))
	b.awaitContent(app, chosen, "")

	net.Part(host(0), host(1))
	beta(untold, "trial")
	a.publish(removed, "formal")
	beta(removed, "trial")
	for _, statement := range []string{
		"INSERT INTO his_config_info (id, data_id, group_id, tenant_id, content, md5, op_type, publish_type, gmt_modified) " +
			"VALUES (1, 'removed', 'G', '', 'formal', MD5('formal'), 'D', 'formal', '" + time.Now().UTC().AddDate(0, 0, 1).Format(time.DateTime) + "')",
		"DELETE FROM config_info",
	} {
		_, err := raw.ExecContext(t.Context(), statement)
		st.Must(t, err)
	}
	for _, x := range nodes {
		compared(x)
		st.Equal(t, "after a comparison", []string{x.content(untold, chosen), x.content(removed, chosen)}, []string{"trial", ""})
		st.Equal(t, "stale at the next one", compared(x), 0)
	}
}
