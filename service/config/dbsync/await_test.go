package dbsync_test

import (
	"strconv"
	"testing"

	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/dbsync"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// After AwaitPeer, the peer knows that it is behind, or serves the configs and accounts that this node has written.
func testAwaitPeer(t *testing.T, s database.Server) {
	t.Helper()
	nodes, _, _ := startNodes(t, s, 2, func(*dbsync.Options) {})
	writer, reader := nodes[0], nodes[1]
	await := func(err error) {
		t.Helper()
		if err == nil {
			err = writer.follower.AwaitPeer(t.Context(), host(1))
		}
		if err != nil {
			t.Fatal(err)
		}
		if !reader.backlog.Await(t.Context(), wait.Limit) {
			t.Fatal("the peer stays behind")
		}
	}
	for i := range 10 {
		content := strconv.Itoa(i)
		await(writer.config.Publish(t.Context(), config.Publish{Key: app, Content: content}))
		if got := reader.content(app, ""); got != content {
			t.Errorf("after publishing %q, the peer serves %q", content, got)
		}
		await(writer.config.Remove(t.Context(), app, "", config.Author{}))
		if got := reader.content(app, ""); got != "" {
			t.Errorf("after the removal, the peer serves %q", got)
		}
		before := reader.auth.Version()
		await(writer.auth.CreateUser(t.Context(), "user"+content, "secret"))
		if reader.auth.Version() == before {
			t.Errorf("the peer has not loaded user %d", i)
		}
	}
}
