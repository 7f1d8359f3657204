package dbsync_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/consistency/backlog"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/peer/peertest"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/persistence/tracker"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/dbsync"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// never is an interval longer than any test.
const never = time.Hour

// node holds one server's services that use the shared database.
type node struct {
	backlog  *backlog.Backlog
	t        *testing.T
	config   *config.Service
	auth     *auth.Service
	follower *dbsync.Follower
	db       *persistence.External
	tracker  *tracker.Tracker
	stop     func()
}

// refresh reads config k from the database again.
func (n *node) refresh(ctx context.Context, k config.Key) error {
	_, err := n.config.Compare(ctx, []config.Key{k})
	return err
}

func TestOneDatabase(t *testing.T) {
	database.EachLong(t, testOneDatabase)
}

func testOneDatabase(t *testing.T, s database.Server) {
	t.Helper()
	for name, fn := range map[string]func(*testing.T, database.Server){
		"peers are told":               testPeersAreNotified,
		"peers confirm":                testAwaitPeer,
		"switches of others":           testSwitchesPropagate,
		"users of others":              testUsersPropagate,
		"poll finds what was not told": testPollFindsUnreportedChanges,
		"writes of a nacos":            testNacosWrites,
		"gray copies alone":            testRolloutsWithoutStableVersion,
		"writers at once":              testConcurrentWriters,
	} {
		t.Run(name, func(t *testing.T) { fn(t, s) })
	}
}

// startNodes starts n connected nodes that share one database.
func startNodes(t *testing.T, s database.Server, n int, set func(*dbsync.Options)) (nodes []*node, net *peertest.Network, raw *sql.DB) {
	t.Helper()
	name := s.Create("nacos")
	net = peertest.NewNetwork()
	for i := range n {
		nodes = append(nodes, startNode(t, s, name, net, i, n, set))
	}
	return nodes, net, s.DB(name)
}

func host(i int) string { return "10.0.0." + strconv.Itoa(i) + ":7848" }

func startNode(t *testing.T, s database.Server, name string, net *peertest.Network, i, n int, set func(*dbsync.Options)) *node {
	t.Helper()
	return startNodeOn(t, storageOf(t, s.Settings(name)), net, i, n, set)
}

// storageOf returns the options for the database in keys, with a new local copy.
func storageOf(t *testing.T, keys map[string]string) persistence.ExternalOptions {
	t.Helper()
	source := jdbc.Source{URL: keys["db.url.0"], User: keys["db.user.0"], Password: keys["db.password.0"]}
	return persistence.ExternalOptions{Sources: []jdbc.Source{source}, Pool: persistence.Pool{Max: 10}, LocalCopy: filepath.Join(t.TempDir(), "copy.db"), Hold: never}
}

func startNodeOn(t *testing.T, storage persistence.ExternalOptions, net *peertest.Network, i, n int, set func(*dbsync.Options)) *node {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	db, tracked, err := tracker.Open(t.Context(), storage)
	if err != nil {
		t.Fatal(err)
	}
	cred, err := peer.SharedSecret("a secret of the test")
	if err != nil {
		t.Fatal(err)
	}
	p, err := peer.New(peer.Options{Self: peer.Ident{ID: strconv.Itoa(i), Member: host(i)}, Listen: host(i), Credentials: cred, Transport: net.Host(host(i)), Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.Listen(t.Context()); err != nil { // listen before Run, because earlier calls would be lost
		t.Fatal(err)
	}
	signer, err := auth.NewSigner("MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	x := &node{t: t, db: db, tracker: tracked, backlog: backlog.New()}
	x.config = config.New(config.Options{
		Store: store.Plain(db.DB), Log: log, MaxContent: 1 << 20, MaxGray: 10, Recount: never, RetentionDays: 30,
		SearchQueue: 1, SearchThreads: 1, SearchWait: time.Second,
	})
	if x.auth, err = auth.New(t.Context(), auth.Options{Store: store.Plain(db.DB), External: db, Signer: signer, Log: log}); err != nil {
		t.Fatal(err)
	}
	o := dbsync.Options{
		DB: db.DB, Tracker: tracked, Config: x.config, Auth: x.auth, Log: log, Peer: p, Backlog: x.backlog,
		Peers: func() (all []string) {
			for j := range n {
				if j != i {
					all = append(all, host(j))
				}
			}
			return all
		},
		Poll: never, Scan: never, Full: never,
	}
	set(&o)
	x.follower = dbsync.New(o)
	if err := x.config.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	var group sync.WaitGroup
	for _, run := range []func(context.Context) error{p.Run, x.follower.Run, x.auth.Run, x.backlog.Run} {
		group.Go(func() {
			if err := run(ctx); err != nil {
				t.Error(err)
			}
		})
	}
	x.stop = sync.OnceFunc(func() {
		stop()
		group.Wait()
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(x.stop)
	return x
}

func (n *node) publish(k config.Key, content string) {
	n.t.Helper()
	if err := n.config.Publish(n.t.Context(), config.Publish{Key: k, Content: content}); err != nil {
		n.t.Fatal(err)
	}
}

// content returns the content that the node serves to a client at ip, or "" if there is none.
func (n *node) content(k config.Key, ip string) string {
	c, err := n.config.Read(n.t.Context(), k, ip, "", "")
	if c == nil || err != nil {
		return ""
	}
	return string(c.Content)
}

// listener is a config listener that signals each change on a channel.
type listener struct {
	v        config.Viewer
	notified chan struct{}
}

func (l *listener) Changed(*config.Key) {
	select {
	case l.notified <- struct{}{}:
	default:
	}
}

func (l *listener) Viewer() config.Viewer { return l.v }

// awaitContent waits until the node serves want. It rechecks only when the config's listeners are
// notified.
func (n *node) awaitContent(k config.Key, ip, want string) {
	n.t.Helper()
	e := &listener{config.Viewer{IP: ip}, make(chan struct{}, 1)}
	var w config.Waiter
	n.config.Cache().WatchAny(&w, k, e)
	defer w.Cancel()
	end := time.After(wait.Limit)
	for n.content(k, ip) != want {
		select {
		case <-e.notified:
		case <-end:
			n.t.Fatalf("%v is %q, want %q", k, n.content(k, ip), want)
		}
	}
}

var app = config.Key{Tenant: "dev", Group: "G", DataID: "app"}

// The other nodes serve a write immediately, and notify their listeners.
func testPeersAreNotified(t *testing.T, s database.Server) {
	t.Helper()
	nodes, _, _ := startNodes(t, s, 3, func(*dbsync.Options) {})
	a, b, c := nodes[0], nodes[1], nodes[2]
	for i := range 5 {
		v := fmt.Sprint("v", i)
		nodes[i%3].publish(app, v)
		for _, x := range nodes {
			x.awaitContent(app, "192.0.2.1", v)
		}
	}
	if err := a.config.Publish(t.Context(), config.Publish{Key: app, Content: "beta", BetaIPs: "192.0.2.7"}); err != nil {
		t.Fatal(err)
	}
	b.awaitContent(app, "192.0.2.7", "beta")
	c.awaitContent(app, "192.0.2.7", "beta")
	if got := b.content(app, "192.0.2.8"); got != "v4" {
		t.Errorf("another address reads %q", got)
	}
	if err := b.config.RemoveBeta(t.Context(), app, config.Author{}); err != nil {
		t.Fatal(err)
	}
	a.awaitContent(app, "192.0.2.7", "v4")
	if err := c.config.Remove(t.Context(), app, "", config.Author{}); err != nil {
		t.Fatal(err)
	}
	a.awaitContent(app, "", "")
	b.awaitContent(app, "", "")
	if n := b.follower.Stats(); n.Found != 0 || n.Told == 0 {
		t.Errorf("b was notified of %d configs and found %d", n.Told, n.Found)
	}
}

// The switches are stored in an ordinary config, and take effect on every node.
func testSwitchesPropagate(t *testing.T, s database.Server) {
	t.Helper()
	nodes, _, _ := startNodes(t, s, 2, func(*dbsync.Options) {})
	k := config.Key{Group: "G", DataID: "com.alibaba.nacos.meta.switch"}
	nodes[0].publish(k, "isFixedPolling=true")
	nodes[1].awaitContent(k, "", "isFixedPolling=true")
	if !nodes[1].config.Switches().Fixed {
		t.Error("the switch does not count on the other node")
	}
	if err := nodes[0].config.Remove(t.Context(), k, "", config.Author{}); err != nil {
		t.Fatal(err)
	}
	nodes[1].awaitContent(k, "", "")
	if nodes[1].config.Switches().Fixed {
		t.Error("the switch stays when its config is gone")
	}
}

// A user created on one node can immediately log in on another. Changing the password on the second
// node invalidates the user's tokens on the first.
func testUsersPropagate(t *testing.T, s database.Server) {
	t.Helper()
	nodes, _, _ := startNodes(t, s, 2, func(*dbsync.Options) {})
	a, b := nodes[0].auth, nodes[1].auth
	if err := a.CreateUser(t.Context(), "ann", "secret"); err != nil {
		t.Fatal(err)
	}
	var in auth.Session
	wait.Eventually(t, func() (err error) { in, err = b.Login(t.Context(), "ann", "secret", ""); return err })
	if _, err := a.Token(in.Token); err != nil {
		t.Fatal(err)
	}
	if err := b.ChangePassword(t.Context(), "ann", "another"); err != nil {
		t.Fatal(err)
	}
	wait.Eventually(t, func() error {
		if _, err := a.Token(in.Token); err == nil {
			return errors.New("the token lives on the other node")
		}
		return nil
	})
}

// If no peer is reachable, polling the config history finds the changes.
func testPollFindsUnreportedChanges(t *testing.T, s database.Server) {
	t.Helper()
	nodes, net, _ := startNodes(t, s, 2, func(o *dbsync.Options) { o.Poll = 50 * time.Millisecond })
	a, b := nodes[0], nodes[1]
	a.publish(app, "first")
	b.awaitContent(app, "", "first")
	net.Part(host(0), host(1))
	for i := range 5 {
		v := fmt.Sprint("v", i)
		nodes[i%2].publish(app, v)
		nodes[1-i%2].awaitContent(app, "", v)
	}
	if err := b.config.Remove(t.Context(), app, "", config.Author{}); err != nil {
		t.Fatal(err)
	}
	a.awaitContent(app, "", "")
	if n := a.follower.Stats().Found; n == 0 {
		t.Error("nothing was found by polling")
	}
}

// A Nacos server that writes to the same database sends no notification.
func testNacosWrites(t *testing.T, s database.Server) {
	t.Helper()
	for name, set := range map[string]func(*dbsync.Options){
		"by its history":          func(o *dbsync.Options) { o.Poll = 50 * time.Millisecond },
		"by the times":            func(o *dbsync.Options) { o.Scan = 50 * time.Millisecond },
		"by comparing everything": func(o *dbsync.Options) { o.Full = 50 * time.Millisecond },
	} {
		t.Run(name, func(t *testing.T) {
			nodes, _, raw := startNodes(t, s, 1, func(o *dbsync.Options) {
				o.Peer, o.Peers = nil, nil // a standalone server
				set(o)
			})
			x := nodes[0]
			x.publish(app, "ours")
			now := func() string { return time.Now().UTC().Format("'" + time.DateTime + "'") }
			do := func(q string) {
				t.Helper()
				if _, err := raw.ExecContext(t.Context(), q); err != nil {
					t.Fatal(err)
				}
			}
			history := func(op string) {
				if name == "by its history" {
					do("INSERT INTO his_config_info (id, data_id, group_id, tenant_id, content, md5, op_type) VALUES (1, 'app', 'G', 'dev', 'x', 'x', '" + op + "')")
				}
			}
			do("UPDATE config_info SET content = 'theirs', md5 = MD5('theirs'), gmt_modified = " + now() + " WHERE data_id = 'app'")
			history("U")
			x.awaitContent(app, "", "theirs")
			other := config.Key{Group: "G", DataID: "other"}
			do("INSERT INTO config_info (data_id, group_id, tenant_id, content, md5, gmt_modified) VALUES ('other', 'G', '', 'new', MD5('new'), " + now() + ")")
			if name == "by its history" {
				do("INSERT INTO his_config_info (id, data_id, group_id, tenant_id, content, md5, op_type) VALUES (0, 'other', 'G', '', 'x', 'x', 'I')")
			}
			x.awaitContent(other, "", "new")
			if name == "by the times" { // a deleted row has no modification time
				return
			}
			do("DELETE FROM config_info WHERE data_id = 'app'")
			history("D")
			x.awaitContent(app, "", "")
		})
	}
}

// Two nodes that write one config concurrently converge on the last version.
func testConcurrentWriters(t *testing.T, s database.Server) {
	t.Helper()
	nodes, _, _ := startNodes(t, s, 2, func(*dbsync.Options) {})
	var group sync.WaitGroup
	for i, x := range nodes {
		group.Go(func() {
			for j := range 50 {
				if err := x.config.Publish(t.Context(), config.Publish{Key: app, Content: fmt.Sprint(i, " ", j)}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	group.Wait()
	nodes[0].publish(config.Key{Group: "G", DataID: "end"}, "end of a")
	nodes[1].publish(config.Key{Group: "G", DataID: "end-of-b"}, "end of b")
	// Each node reports its end marker after all of its other writes.
	nodes[1].awaitContent(config.Key{Group: "G", DataID: "end"}, "", "end of a")
	nodes[0].awaitContent(config.Key{Group: "G", DataID: "end-of-b"}, "", "end of b")
	wait.Eventually(t, func() error {
		if a, b := nodes[0].content(app, ""), nodes[1].content(app, ""); a != b {
			return fmt.Errorf("one node has %q and the other %q", a, b)
		}
		return nil
	})
	// Compare cannot decide this, because it also counts a reload that has just updated the cache.
	stored, err := nodes[0].db.LiveConfig(t.Context(), app)
	if got := nodes[0].content(app, ""); err != nil || got != stored.Content {
		t.Errorf("the nodes have %q, and the database %+v: %v", got, stored, err)
	}
}
