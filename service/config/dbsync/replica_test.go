package dbsync_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pharos-registry/pharos/consistency/peer/peertest"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/dbsync"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// splitter is a MySQL proxy that sends each SELECT outside a transaction to a replica. It ignores
// hints, and requires an account without a password.
type splitter struct {
	ports      [2]int // of the primary and the replica
	statements atomic.Int64
}

// readPacket returns a MySQL packet, or nil if the connection has failed.
func readPacket(c net.Conn) []byte {
	head := make([]byte, 4)
	if _, err := io.ReadFull(c, head); err != nil {
		return nil
	}
	body, _ := io.ReadAll(io.LimitReader(c, int64(head[0])|int64(head[1])<<8|int64(head[2])<<16))
	return append(head[:4:4], body...)
}

func (s *splitter) serve(ctx context.Context, client net.Conn) {
	defer func() { _ = client.Close() }()
	var servers [2]net.Conn
	for i, port := range s.ports {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			return
		}
		servers[i] = c
	}
	primary, replica := servers[0], servers[1]
	defer func() { _, _ = primary.Close(), replica.Close() }()
	go func() { _, _ = io.Copy(client, primary) }()
	login := readPacket(client)
	readPacket(replica)
	_, _ = replica.Write(login)
	readPacket(replica)
	go func() { _, _ = io.Copy(client, replica) }()
	inTransaction := false
	for p := login; len(p) > 4; p = readPacket(client) {
		query := strings.TrimPrefix(string(p[5:]), "/*FORCE_MASTER*/ ")
		s.statements.Add(1)
		inTransaction = strings.HasPrefix(query, "START TRANS") || (inTransaction && query != "COMMIT" && query != "ROLLBACK")
		if strings.HasPrefix(query, "SELECT") && !inTransaction {
			_, _ = replica.Write(p)
		} else {
			_, _ = primary.Write(p)
		}
	}
}

func TestLaggingReplica(t *testing.T) {
	t.Parallel()
	if mariadb.IsMySQL() {
		need.Target(t, "test") // MySQL has other replication commands
	}
	primary := mariadb.Start(t, append(mariadb.Plain(), "--log-bin=bin", "--server-id=1")...)
	replica := mariadb.Start(t, append(mariadb.Plain(), "--server-id=2")...)
	control, quiet := replica.DB(""), func(*dbsync.Options) {}
	execSQL(t, primary.DB(""), "RESET MASTER")
	execSQL(t, control, fmt.Sprintf("CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = %d, MASTER_USER = 'nacos', MASTER_PASSWORD = 'nacos', MASTER_SSL = 0; START SLAVE", primary.Port))
	direct, _, _ := startNodes(t, primary, 1, quiet)
	direct[0].publish(app, "old")
	direct[0].publish(numbered(0), "old")
	wait.Eventually(t, func() error {
		return control.QueryRowContext(t.Context(), "SELECT 1 FROM nacos.config_info WHERE data_id = 'c0'").Scan(new(int))
	})
	execSQL(t, control, "STOP SLAVE")

	t.Run("no change is reverted", func(t *testing.T) {
		nodes := (&splitter{ports: [2]int{primary.Port, replica.Port}}).startNodes(t, pollOften)
		nodes[0].publish(app, "new")
		nodes[0].publish(numbered(1), "new")
		st.Must(t, nodes[0].config.Remove(t.Context(), numbered(0), "", config.Author{}))
		for k, want := range map[config.Key]string{app: "new", numbered(0): "", numbered(1): "new"} {
			awaitEverywhere(t, nodes, k, "", want)
			for _, n := range nodes {
				_, err := n.config.Compare(t.Context(), []config.Key{k})
				st.Must(t, err)
				st.Equal(t, "content after a comparison", n.content(k, ""), want)
				st.Must(t, n.config.Load(t.Context()))
				st.Equal(t, "content after a reload", n.content(k, ""), want)
				st.Equal(t, "lost changes", len(n.db.Missing().Lost), 0)
			}
		}
	})
	t.Run("without lag, a publish takes six statements and none on the other nodes", func(t *testing.T) {
		proxy := &splitter{ports: [2]int{primary.Port, primary.Port}}
		nodes, round := proxy.startNodes(t, quiet), 0
		wait.Equal(t, "statements of five publishes", 5*6, func() int64 { // retries if periodic work interferes
			before := proxy.statements.Load()
			round++
			for i := range 5 {
				nodes[0].publish(numbered(i), fmt.Sprint("v", round))
				nodes[1].awaitContent(numbered(i), "", fmt.Sprint("v", round))
			}
			return proxy.statements.Load() - before
		})
	})
}

// startNodes starts the proxy and two nodes that use it.
func (s *splitter) startNodes(t *testing.T, set func(*dbsync.Options)) []*node {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	st.Must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go s.serve(t.Context(), c)
		}
	}()
	keys, peers := map[string]string{"db.url.0": "jdbc:mysql://" + l.Addr().String() + "/nacos?serverTimezone=UTC", "db.user.0": "root"}, peertest.NewNetwork()
	return []*node{startNodeOn(t, storageOf(t, keys), peers, 0, 2, set), startNodeOn(t, storageOf(t, keys), peers, 1, 2, set)}
}
