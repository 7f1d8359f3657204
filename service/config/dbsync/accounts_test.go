package dbsync_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer/peertest"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config/dbsync"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const devConfigs = "dev:*:config/*"

func withoutPolls(*dbsync.Options) {}

func (n *node) readsDev(user string) bool {
	return n.auth.Authorize(user, auth.Resource{Namespace: "dev", Kind: auth.Config}, auth.Read) == nil
}

func (n *node) accepts(user, password string) bool {
	_, err := n.auth.Glance(n.t.Context(), user, password, "")
	return err == nil
}

// addAnn creates the user ann with the role dev.
func (n *node) addAnn() {
	st.Must(n.t, errors.Join(n.auth.CreateUser(n.t.Context(), "ann", "secret"), n.auth.AddRole(n.t.Context(), "dev", "ann")))
}

// statementLog records the statements that pass a proxy, and can stall them.
type statementLog struct {
	stall atomic.Pointer[chan struct{}]

	mu         sync.Mutex
	statements []string
}

func (l *statementLog) rule() mariadb.Rule {
	return func(statement string) (string, uint16) {
		if resumed := l.stall.Load(); resumed != nil {
			<-*resumed
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.statements = append(l.statements, statement)
		return statement, 0
	}
}

// count returns the number of statements so far that contain all the parts.
func (l *statementLog) count(parts ...string) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.statements {
		matches := true
		for _, part := range parts {
			matches = matches && strings.Contains(s, part)
		}
		if matches {
			n++
		}
	}
	return n
}

// scans returns how often all permissions have been read.
func (l *statementLog) scans() int {
	return l.count("` FROM permissions") - l.count("` FROM permissions WHERE")
}

// The reader's database responds to nothing, so the reader can learn the writes only from the writer.
func TestAccountsReachPeersWithoutTheDatabase(t *testing.T) {
	t.Parallel()
	s, ctx, peers := mariadb.Start(t), t.Context(), peertest.NewNetwork()
	name := s.Create("nacos")
	var written, read statementLog
	writer := startNodeOn(t, storageOf(t, s.Proxy(name, written.rule)), peers, 0, 2, withoutPolls)
	reader := startNodeOn(t, storageOf(t, s.Proxy(name, read.rule)), peers, 1, 2, withoutPolls)
	resumed := make(chan struct{})
	read.stall.Store(&resumed)
	defer close(resumed)
	scans, began := written.scans(), time.Now()
	expect := func(err error, reads bool) {
		t.Helper()
		st.Must(t, errors.Join(err, writer.follower.AwaitPeer(ctx, host(1))))
		st.Equal(t, "the reader is behind", reader.backlog.IsBehind(), false)
		st.Equal(t, "ann may read", [2]bool{writer.readsDev("ann"), reader.readsDev("ann")}, [2]bool{reads, reads})
	}
	writer.addAnn()
	expect(writer.auth.AddPermission(ctx, "dev", devConfigs, "r"), true)
	expect(writer.auth.RemovePermission(ctx, "dev", devConfigs, "r"), false)
	expect(writer.auth.AddPermission(ctx, "dev", devConfigs, "r"), true)
	expect(writer.auth.RemoveRole(ctx, "dev", ""), false)
	expect(writer.auth.AddRole(ctx, "dev", "ann"), true)
	_, err := writer.db.Apply(ctx, persistence.CreateTenant{ID: "dev", Name: "dev", Time: time.Now()})
	expect(err, true)

	login, err := writer.auth.Login(ctx, "ann", "secret", "")
	expect(errors.Join(err, writer.auth.ChangePassword(ctx, "ann", "another")), true)
	st.Equal(t, "the old and the new password work", [2]bool{reader.accepts("ann", "secret"), reader.accepts("ann", "another")}, [2]bool{false, true})
	_, err = reader.auth.Token(login.Token)
	st.Equal(t, "the old token is revoked", errors.Is(err, auth.ErrExpired), true)

	text, session, err := writer.auth.OpenSession("ann", "")
	expect(errors.Join(err, writer.auth.EndSession(ctx, "ann", session.ID)), true)
	_, err = reader.auth.Session(text)
	st.Equal(t, "the session has ended", errors.Is(err, auth.ErrExpired), true)

	expect(writer.auth.RemoveUser(ctx, "ann"), false)
	if n := written.scans() - scans; n > periodicReads(began) {
		t.Errorf("the writer read all permissions %d times", n)
	}
}

// periodicReads returns how often a node that started just before began can have read the accounts by itself.
func periodicReads(began time.Time) int {
	return int((time.Since(began) + 5*time.Second) / (15 * time.Second))
}

// An edit that differs from the stored rows would make the next read find a change.
func TestEditsMatchTheDatabase(t *testing.T) {
	database.EachLong(t, func(t *testing.T, s database.Server) {
		t.Helper()
		n, ctx, now := startNode(t, s, s.Create("nacos"), peertest.NewNetwork(), 0, 1, withoutPolls), t.Context(), time.Now()
		var edited, found atomic.Int64
		n.db.Watch(func(e *persistence.Event) {
			if len(e.Edits) > 0 {
				edited.Add(1)
			} else {
				found.Add(1)
			}
		})
		for _, op := range []persistence.Op{
			persistence.CreateUser{Name: "ann", Password: "a", First: "first"},
			persistence.CreateUser{Name: "bob", Password: "b", Disabled: true},
			persistence.UpdatePassword{Name: "bob", Password: "c", Enabled: new(true)},
			persistence.AddRole{Role: "first", User: "bob"},
			persistence.AddRole{Role: "dev", User: "bob"},
			persistence.AddPermission{Role: "dev", Resource: "a:*:*", Action: "r"},
			persistence.AccountBatch{
				Revocations: []persistence.RevokeTokens{{User: "cy", Before: now}}, Users: []persistence.CreateUser{{Name: "cy", Password: "d"}},
				Removals: []persistence.RemovePermission{{Role: "dev", Resource: "a:*:*", Action: "r"}},
				Grants:   []persistence.AddPermission{{Role: "dev", Resource: "A:*:*", Action: "r"}},
			},
			persistence.RevokeTokens{User: "cy", Before: now.Add(-time.Hour)},
			persistence.RevokeTokens{User: "cy", Before: now.Add(time.Hour)},
			persistence.EndSession{User: "cy", Before: now, Expires: now.Add(time.Hour), Now: now, Max: 1},
			persistence.RemoveRole{Role: "first"},
			persistence.RemoveUser{Name: "bob", Roles: true},
			persistence.CreateTenant{ID: "dev", Name: "dev", Time: now},
			persistence.UpdateTenant{ID: "dev", Name: "Dev", Desc: new("d"), Time: now},
			persistence.PutPolicy{Tenant: "dev", Policy: "{}", Rows: 9},
			persistence.RemoveTenant{ID: "dev"},
		} {
			_, err := n.db.Apply(ctx, op)
			st.Must(t, errors.Join(err, n.db.Sync(ctx, persistence.SyncScope{Tables: true})))
			st.Equal(t, fmt.Sprintf("%T: events with edits, and without", op), [2]int64{edited.Swap(0), found.Swap(0)}, [2]int64{1, 0})
		}
	})
}

func TestRejectionLooksUpOneAccount(t *testing.T) {
	t.Parallel()
	s, ctx := mariadb.Start(t), t.Context()
	name := s.Create("nacos")
	var log statementLog
	n := startNodeOn(t, storageOf(t, s.Proxy(name, log.rule)), peertest.NewNetwork(), 0, 1, withoutPolls)
	n.addAnn()
	scans, lookups, began := log.scans(), log.count("FROM users WHERE username IN"), time.Now()
	for i := range 200 {
		n.auth.Recheck(ctx, 0, auth.Rejected{User: "ann", Address: "10.0.0.8"})
		n.auth.Recheck(ctx, 0, auth.Rejected{User: fmt.Sprint("unknown", i), Address: "10.0.0.9"})
	}
	const perInterval = 3 // one for ann, and two for the other address
	limit := perInterval * int(time.Since(began)/(250*time.Millisecond)+1)
	scans, lookups = log.scans()-scans, log.count("FROM users WHERE username IN")-lookups
	if scans > periodicReads(began) || lookups == 0 || lookups > limit {
		t.Errorf("%d scans and %d lookups, with a limit of %d", scans, lookups, limit)
	}

	// The first login of a user from SQL works, although another client has reached its limit.
	for _, statement := range []string{
		"INSERT INTO users SELECT 'bob', password, 1 FROM users WHERE username = 'ann'", "INSERT INTO permissions VALUES ('dev', '" + devConfigs + "', 'r')",
	} {
		_, err := s.DB(name).ExecContext(ctx, statement)
		st.Must(t, err)
	}
	_, err := n.auth.Login(ctx, "bob", "secret", "10.0.0.7")
	st.Must(t, err)
	wait.Eventually(t, func() error { // the change makes the node read all accounts
		return n.auth.Authorize("ann", auth.Resource{Namespace: "dev", Kind: auth.Config}, auth.Read)
	})
}

// No read of all accounts finishes, as on a very slow database.
func TestUserFromSQLNeedsOnlyALookup(t *testing.T) {
	t.Parallel()
	s, ctx := mariadb.Start(t), t.Context()
	name := s.Create("nacos")
	var isSlow atomic.Bool
	stallScans := func() mariadb.Rule {
		return func(statement string) (string, uint16) {
			if isSlow.Load() && strings.HasSuffix(statement, "FROM users") {
				<-ctx.Done()
			}
			return statement, 0
		}
	}
	first := startNodeOn(t, storageOf(t, s.Proxy(name, stallScans)), peertest.NewNetwork(), 0, 1, withoutPolls)
	first.addAnn()
	second := startNodeOn(t, storageOf(t, s.Proxy(name, stallScans)), peertest.NewNetwork(), 0, 1, withoutPolls)
	isSlow.Store(true)
	for _, statement := range []string{
		"INSERT INTO users SELECT 'bob', password, 1 FROM users WHERE username = 'ann'",
		"INSERT INTO roles (username, role) VALUES ('bob', 'new')", "INSERT INTO permissions VALUES ('new', '" + devConfigs + "', 'r')",
	} {
		_, err := s.DB(name).ExecContext(ctx, statement)
		st.Must(t, err)
	}
	login, err := first.auth.Login(ctx, "bob", "secret", "10.0.0.7")
	st.Must(t, err)
	second.auth.Recheck(ctx, 0, auth.Rejected{Token: login.Token, Address: "10.0.0.7"})
	_, err = second.auth.Token(login.Token)
	st.Must(t, err)
	st.Equal(t, "bob may read", [2]bool{first.readsDev("bob"), second.readsDev("bob")}, [2]bool{true, true})
}

func TestEditsInAnotherOrder(t *testing.T) {
	t.Parallel()
	s, ctx := mariadb.Start(t), t.Context()
	name := s.Create("nacos")
	writer := startNode(t, s, name, peertest.NewNetwork(), 0, 1, withoutPolls)
	writer.addAnn()
	reader := startNode(t, s, name, peertest.NewNetwork(), 0, 1, withoutPolls)
	reports := make(chan []persistence.Edit, 2)
	writer.db.Watch(func(e *persistence.Event) {
		if e.Cause == persistence.Committed {
			reports <- e.Edits
		}
	})
	st.Must(t, errors.Join(writer.auth.AddPermission(ctx, "dev", devConfigs, "r"), writer.auth.RemovePermission(ctx, "dev", devConfigs, "r")))
	grant, revocation := <-reports, <-reports
	for _, edits := range [][]persistence.Edit{revocation, grant, revocation} {
		st.Equal(t, "the report needs no query", reader.tracker.ApplyReportedEdits(edits), true)
		st.Must(t, reader.auth.Refresh(ctx))
		st.Equal(t, "ann may read", reader.readsDev("ann"), false)
	}
}

// Node 1 misses a revocation and a password change, and both nodes restart in turn while the database is down.
func TestRestartDuringAnOutageAdoptsNewerAccounts(t *testing.T) {
	t.Parallel()
	s, ctx, peers := mariadb.Start(t), t.Context(), peertest.NewNetwork()
	name := s.Create("nacos")
	storages := [2]persistence.ExternalOptions{storageOf(t, s.Settings(name)), storageOf(t, s.Settings(name))}
	var nodes [2]*node
	start := func(i int) {
		nodes[i] = startNodeOn(t, storages[i], peers, i, 2, withoutPolls)
		st.Must(t, nodes[i].follower.Join(t.Context()))
	}
	start(0)
	nodes[0].addAnn()
	st.Must(t, nodes[0].auth.AddPermission(ctx, "dev", devConfigs, "r"))
	start(1)
	nodes[1].stop()
	st.Must(t, errors.Join(nodes[0].auth.RemovePermission(ctx, "dev", devConfigs, "r"), nodes[0].auth.ChangePassword(ctx, "ann", "another")))
	nodes[0].stop() // its queued reports are lost
	s.Kill()
	for _, i := range []int{0, 1, 0, 1} {
		nodes[i].stop()
		start(i)
		n := nodes[i]
		st.Equal(t, "permission, old and new password", [3]bool{n.readsDev("ann"), n.accepts("ann", "secret"), n.accepts("ann", "another")}, [3]bool{false, false, true})
	}
}
