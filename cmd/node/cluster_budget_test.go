package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/peer/peertest"
	"github.com/pharos-registry/pharos/persistence/sleep"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/mariadb"
)

// clusterCosts counts the work of all nodes.
type clusterCosts struct {
	statements, commits, peerRequests atomic.Int64
	publishStatements                 atomic.Int64 // in the transactions that write history
	historySubqueries                 atomic.Int64 // statements that search the history for each config
}

// newRule counts the statements of a connection. The database's clock follows the simulated time in now.
func (c *clusterCosts) newRule(now *atomic.Int64) mariadb.Rule {
	var length int64
	var inTransaction, isPublish bool
	return func(statement string) (string, uint16) {
		switch verb, _, _ := strings.Cut(statement, " "); verb {
		case "START":
			length, inTransaction, isPublish = 0, true, false
		case "INSERT", "UPDATE", "DELETE":
			isPublish = isPublish || strings.Contains(statement, "his_config_info")
			if !inTransaction {
				c.commits.Add(1)
			}
		case "ROLLBACK":
			inTransaction = false
		case "COMMIT":
			c.commits.Add(1)
			inTransaction = false
			if isPublish {
				c.publishStatements.Add(length + 1)
			}
		}
		if strings.Contains(statement, "EXISTS (SELECT 1 FROM his_config_info") {
			c.historySubqueries.Add(1)
		}
		length++
		c.statements.Add(1)
		return strings.ReplaceAll(statement, "UNIX_TIMESTAMP()", strconv.FormatInt(now.Load(), 10)), 0
	}
}

// meteredHost counts the writes to the connections that a node opens.
type meteredHost struct {
	peertest.Host

	writes *atomic.Int64
}

func (h meteredHost) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := h.Host.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return meteredConn{c, h.writes}, nil
}

type meteredConn struct {
	net.Conn

	writes *atomic.Int64
}

func (c meteredConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

// startNodes runs three complete nodes until the test ends, and returns one of them.
func (c *clusterCosts) startNodes(t *testing.T, database map[string]string) (last *Node) {
	t.Helper()
	var running sync.WaitGroup
	t.Cleanup(func() {
		running.Wait()
		time.Sleep(time.Minute) // Raft does not wait for its dials
	})
	network, ips := peertest.NewNetwork(), []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}
	for _, ip := range ips {
		set := settings.Default()
		set.Data.Dir, set.Server.Bind, set.Outbound.Allow, set.Console.Port, set.Auth.Enabled = t.TempDir(), ip, []string{"loopback"}, 0, settings.No
		set.Cluster.Standalone, set.Cluster.SelfIP, set.Cluster.MemberList, set.Cluster.Secret = false, ip, ips, "the secret of a test"
		set.Storage.Platform = "mysql"
		set.Storage.Sources = []settings.DataSource{{URL: database["db.url.0"], User: database["db.user.0"], Password: database["db.password.0"]}}
		n, err := New(set, Options{Log: slog.New(slog.NewTextHandler(t.Output(), nil)), Version: "test", Network: meteredHost{network.Host(ip + ":7848"), &c.peerRequests}})
		st.Must(t, err)
		running.Go(func() {
			if err := errors.Join(n.Run(t.Context()), n.Close()); err != nil {
				t.Error(err)
			}
		})
		last = n
	}
	t.Cleanup(running.Wait) // before the data directories are removed
	return last
}

// budget returns a function that fails the test unless count has grown by at most limit per unit.
func budget(t *testing.T, name string, count *atomic.Int64, units int, limit float64) func() {
	t.Helper()
	before := count.Load()
	return func() {
		got := float64(count.Load()-before) / float64(units)
		t.Logf("%s: %.2f", name, got)
		if got == 0 || got > limit {
			t.Errorf("%s: %.2f, want more than 0 and at most %v", name, got, limit)
		}
	}
}

// Three nodes on MySQL stay within their budgets. A change that raises a limit must say why.
func TestClusterBudgets(t *testing.T) {
	t.Parallel()
	var c clusterCosts
	var now atomic.Int64
	server := mariadb.StartMySQL(t, "--tls-version=")
	database := server.Proxy(server.Create("budgets"), func() mariadb.Rule { return c.newRule(&now) })
	synctest.Test(t, func(t *testing.T) {
		go func() {
			for now.Store(time.Now().Unix()); sleep.For(t.Context(), time.Second); {
				now.Store(time.Now().Unix())
			}
		}()
		n := c.startNodes(t, database)
		publish := func(version int) {
			w := httptest.NewRecorder()
			n.Handler().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, fmt.Sprint("/nacos/v1/cs/configs?dataId=a&group=G&content=", version), http.NoBody))
			st.Equal(t, "response", w.Body.String(), "true")
		}
		time.Sleep(15 * time.Second)
		publish(0)
		time.Sleep(20 * time.Second)
		func() {
			const seconds = 60
			defer budget(t, "idle statements per second", &c.statements, seconds, 13)()
			defer budget(t, "idle commits per second", &c.commits, seconds, 1.1)()
			defer budget(t, "idle peer requests per second", &c.peerRequests, seconds, 45)()
			time.Sleep(seconds * time.Second)
		}()
		const publishes = 200
		defer budget(t, "statements in a publish transaction", &c.publishStatements, publishes, 7)()
		defer budget(t, "statements per publish, at 50 per second", &c.statements, publishes, 10)()
		for i := range publishes {
			publish(i + 1)
			time.Sleep(20 * time.Millisecond) // each publish is reported on its own
		}
		st.Equal(t, "statements with history subqueries", c.historySubqueries.Load(), 0)
	})
}
