package node

import (
	"context"
	"crypto/md5"
	"database/sql"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/test/support/mariadb"
)

// sharedDatabase is a MariaDB database for simulations. It runs outside their synctest bubbles, whose
// time stands still during a statement. An outage therefore breaks connections, but never stalls them.
type sharedDatabase struct {
	dsn   string
	links [30]databaseLink // one for each pod of a simulation
	used  int              // links in use
	now   atomic.Int64     // the database's clock, which follows the fake time
}

// databaseLink is one pod's proxy.
type databaseLink struct {
	source    settings.DataSource
	remaining atomic.Int64 // statements until the outage
	wroteCopy atomic.Bool
}

const noOutage = 1 << 60

func startSharedDatabase(t *testing.T) *sharedDatabase {
	t.Helper()
	server := mariadb.Start(t)
	name := server.Create("recovery")
	db := &sharedDatabase{dsn: server.DSN(name)}
	for i := range db.links {
		link := &db.links[i]
		set := server.Proxy(name, func() mariadb.Rule {
			return func(statement string) (string, uint16) {
				if link.remaining.Add(-1) < 0 {
					return "KILL CONNECTION_ID()", 0
				}
				if strings.Contains(statement, "UPDATE pharos_copy SET") {
					link.wroteCopy.Store(true)
				}
				return strings.ReplaceAll(statement, "UNIX_TIMESTAMP()", strconv.FormatInt(db.now.Load(), 10)), 0
			}
		})
		link.source = settings.DataSource{URL: set["db.url.0"], User: set["db.user.0"], Password: set["db.password.0"]}
	}
	return db
}

// reset prepares the database for a simulation, and starts its clock.
func (db *sharedDatabase) reset(t *testing.T) *writeLedger {
	t.Helper()
	db.used = 0
	go func() {
		for db.now.Store(time.Now().Unix()); sleep.For(t.Context(), time.Second); {
			db.now.Store(time.Now().Unix())
		}
	}()
	return openLedger(t, db.dsn)
}

// writeLedger writes through every ready node, and checks three invariants:
//
//   - No config write of a cluster succeeds if it began after a later cluster's first success.
//   - Every acknowledged config is in the database.
//   - A record in the Raft log survives if the recovery copy or a reachable survivor had it, or if the
//     last cluster acknowledged it.
type writeLedger struct {
	t      *testing.T
	db     *sql.DB
	nextID atomic.Int64

	mu       sync.Mutex // guards the following fields
	clusters []string   // cluster IDs, in the order of their first config write
	configs  []string
	records  map[string][]string // acknowledged records, by cluster ID
	required map[string]string   // records that must survive, and who had them
}

const ledgerKind = "ledger"

var ledgerKey = regexp.MustCompile(`ledger-\d+`)

// openLedger empties the database, which is cheaper than creating its tables again.
func openLedger(t *testing.T, dsn string) *writeLedger {
	t.Helper()
	db, err := sql.Open("mysql", dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	l := &writeLedger{t: t, db: db, records: map[string][]string{}, required: map[string]string{}}
	for _, table := range l.query("SHOW TABLES") {
		l.query("DELETE FROM " + table)
	}
	return l
}

func (l *writeLedger) query(statement string) (values []string) {
	rows, err := l.db.QueryContext(l.t.Context(), statement)
	if err != nil {
		l.t.Fatal(err)
	}
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		var value string
		if err := rows.Scan(&value); err != nil {
			l.t.Fatal(err)
		}
		values = append(values, value)
	}
	if err := rows.Err(); err != nil {
		l.t.Fatal(err)
	}
	return values
}

// keepWriting returns a loop that calls write once n has caught up. It retries quickly, so that a fenced
// node attempts a write before it restarts.
func keepWriting(n *Node, write func(context.Context, *Node) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for pause := time.Millisecond; sleep.For(ctx, pause); {
			pause = 2500 * time.Millisecond
			if !n.cluster.readiness.HasCaughtUp() || write(ctx, n) != nil {
				pause = 150 * time.Millisecond
			}
		}
		return nil
	}
}

func (l *writeLedger) newKey() string { return fmt.Sprint("ledger-", l.nextID.Add(1)) }

func (l *writeLedger) clusterCount() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.clusters)
}

func (l *writeLedger) writeConfig(ctx context.Context, n *Node) error {
	id, err := persistence.NewLog(n.store.embeddedDB).ClusterID(ctx)
	if err != nil {
		return err
	}
	key, before := l.newKey(), l.clusterCount()
	if _, err := n.store.Main.Write(ctx, persistence.PublishConfig{
		Group: "G", DataID: key, Content: key, MD5: fmt.Sprintf("%x", md5.Sum([]byte(key))),
	}); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.configs = append(l.configs, key)
	if i := slices.Index(l.clusters, id); i < 0 {
		l.clusters = append(l.clusters, id)
	} else if i+1 < before {
		l.t.Errorf("node %s of cluster %d wrote to the database after cluster %d", n.cluster.self, i+1, before)
	}
	return nil
}

func (l *writeLedger) writeRecord(ctx context.Context, n *Node) error {
	key := l.newKey()
	if _, err := n.store.Embedded.Write(ctx, persistence.PutDocument{
		Kind: ledgerKind, Key: key, Body: "{}", Rows: 1 << 20,
	}); err != nil {
		return err
	}
	id, err := persistence.NewLog(n.store.embeddedDB).ClusterID(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.records[id] = append(l.records[id], key)
	return err
}

func (l *writeLedger) recordsOf(n *Node) (keys []string) {
	docs, err := n.store.embeddedDB.Documents(context.WithoutCancel(l.t.Context()), ledgerKind)
	if err != nil {
		l.t.Error(err)
	}
	for _, doc := range docs {
		keys = append(keys, doc.Key)
	}
	return keys
}

// require demands that the records of n survive.
func (l *writeLedger) require(n *Node) { l.requireKeys("node "+n.cluster.self, l.recordsOf(n)) }

// requireCopy demands that the records in the recovery copy survive.
func (l *writeLedger) requireCopy() {
	l.requireKeys("the copy", ledgerKey.FindAllString(strings.Join(l.query("SELECT body FROM pharos_copy_rows"), " "), -1))
}

func (l *writeLedger) requireKeys(holder string, keys []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, key := range keys {
		l.required[key] = holder
	}
}

// verify checks that nothing is missing from the database or from n, a node of the last cluster.
func (l *writeLedger) verify(n *Node) {
	l.mu.Lock()
	configs, acknowledged := slices.Clone(l.configs), slices.Clone(l.records[l.clusters[len(l.clusters)-1]])
	l.mu.Unlock()
	l.requireKeys("the last cluster", acknowledged)
	if err := n.store.Embedded.Current(l.t.Context()); err != nil {
		l.t.Fatal(err)
	}
	stored, records := l.query("SELECT content FROM config_info"), l.recordsOf(n)
	if lost := slices.DeleteFunc(configs, func(key string) bool { return slices.Contains(stored, key) }); len(lost) > 0 {
		l.t.Fatalf("lost configs: %v", lost)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, holder := range l.required {
		if !slices.Contains(records, key) {
			l.t.Fatalf("node %s lacks the record %s, which %s had", n.cluster.self, key, holder)
		}
	}
}
