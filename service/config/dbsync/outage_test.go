package dbsync_test

import (
	"errors"
	"testing"

	"github.com/pharos-registry/pharos/consistency/peer/peertest"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config/dbsync"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func TestOutageDoesNotRestoreRevokedAccess(t *testing.T) {
	t.Parallel()
	s, ctx, quiet := mariadb.Start(t), t.Context(), func(*dbsync.Options) {}
	name := s.Create("nacos")
	writer := startNode(t, s, name, peertest.NewNetwork(), 0, 1, quiet)
	st.Must(t, writer.auth.CreateUser(ctx, "ann", "secret"))
	n := startNode(t, s, name, peertest.NewNetwork(), 0, 1, quiet) // its local copy keeps the old password
	st.Must(t, writer.auth.ChangePassword(ctx, "ann", "another"))
	st.Must(t, n.auth.Reload(ctx))
	s.Kill()
	wait.Eventually(t, func() error { return n.auth.Reload(ctx) })
	if _, err := n.auth.Login(ctx, "ann", "secret", ""); !errors.Is(err, auth.ErrAnonymous) {
		t.Errorf("login with the old password: %v", err)
	}
	_, err := n.auth.Login(ctx, "ann", "another", "")
	st.Must(t, err)
}
