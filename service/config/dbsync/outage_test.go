package dbsync_test

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/pharos-registry/pharos/consistency/peer/peertest"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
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

// The reader's database responds to nothing, so the reader can learn the writes only from the writer.
func TestWritesReachPeersWithoutTheDatabase(t *testing.T) {
	t.Parallel()
	s, quiet, peers := mariadb.Start(t), func(*dbsync.Options) {}, peertest.NewNetwork()
	name := s.Create("nacos")
	writer := startNode(t, s, name, peers, 0, 2, quiet)
	var isStalled atomic.Bool
	resumed := make(chan struct{})
	stalling := s.Proxy(name, func() mariadb.Rule {
		return func(statement string) (string, uint16) {
			if isStalled.Load() {
				<-resumed
			}
			return statement, 0
		}
	})
	reader := startNodeOn(t, storageOf(t, stalling), peers, 1, 2, quiet)
	isStalled.Store(true)
	defer close(resumed)
	expect := func(err error, main, canary string) {
		t.Helper()
		st.Must(t, errors.Join(err, writer.follower.AwaitPeer(t.Context(), host(1))))
		st.Equal(t, "the reader is behind", reader.backlog.IsBehind(), false)
		st.Equal(t, "content", [2]string{reader.content(app, ""), reader.content(app, canaryIP)}, [2]string{main, canary})
	}
	expect(writer.config.Publish(t.Context(), config.Publish{Key: app, Content: "one"}), "one", "one")
	expect(writer.config.Publish(t.Context(), config.Publish{Key: app, Content: "beta", BetaIPs: canaryIP}), "one", "beta")
	expect(writer.config.Publish(t.Context(), config.Publish{Key: app, Content: "two"}), "two", "beta")
	expect(writer.config.RemoveBeta(t.Context(), app, config.Author{}), "two", "two")
	expect(writer.config.Remove(t.Context(), app, "", config.Author{}), "", "")
}

func TestLateReportChangesNothing(t *testing.T) {
	t.Parallel()
	s, quiet := mariadb.Start(t), func(*dbsync.Options) {}
	name := s.Create("nacos")
	writer, reader := startNode(t, s, name, peertest.NewNetwork(), 0, 1, quiet), startNode(t, s, name, peertest.NewNetwork(), 0, 1, quiet)
	var writes []persistence.Event
	writer.db.Watch(func(e *persistence.Event) {
		if e.Cause == persistence.Committed && e.Key == app {
			writes = append(writes, *e)
		}
	})
	writer.publish(app, "one")
	writer.publish(app, "two")
	st.Must(t, writer.config.Remove(t.Context(), app, "", config.Author{}))
	for _, step := range []struct {
		write int
		want  string
	}{{1, "two"}, {0, "two"}, {2, ""}, {1, ""}} {
		st.Equal(t, "the report needs no query", reader.tracker.ApplyReported(new(writes[step.write])), true)
		st.Equal(t, "content", reader.content(app, ""), step.want)
	}
}

// Node 1 misses three writes, and both nodes restart in turn while the database is down.
func TestRestartDuringAnOutageAdoptsNewerConfigs(t *testing.T) {
	t.Parallel()
	s, quiet, peers := mariadb.Start(t), func(*dbsync.Options) {}, peertest.NewNetwork()
	name := s.Create("nacos")
	storages := [2]persistence.ExternalOptions{storageOf(t, s.Settings(name)), storageOf(t, s.Settings(name))}
	var nodes [2]*node
	start := func(i int) {
		nodes[i] = startNodeOn(t, storages[i], peers, i, 2, quiet)
		st.Must(t, nodes[i].follower.Join(t.Context()))
	}
	start(0)
	nodes[0].publish(app, "old")
	nodes[0].publish(numbered(0), "deleted")
	start(1)
	nodes[1].stop()
	nodes[0].publish(app, "new")
	nodes[0].publish(numbered(1), "created")
	st.Must(t, nodes[0].config.Remove(t.Context(), numbered(0), "", config.Author{}))
	nodes[0].stop() // its queued reports are lost
	s.Kill()
	for _, i := range []int{0, 1, 0, 1} {
		nodes[i].stop()
		start(i)
		for k, want := range map[config.Key]string{app: "new", numbered(0): "", numbered(1): "created"} {
			st.Equal(t, k.DataID, nodes[i].content(k, ""), want)
		}
	}
}
