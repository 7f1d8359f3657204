package conformance_test

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/conformance"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
)

// TestMain raises the parallelism regardless of the CPU count, because replays spend most of their
// time waiting for events.
func TestMain(m *testing.M) {
	flag.Parse()
	if err := flag.Set("test.parallel", "12"); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

// suite is a fresh deployment and the recordings that are replayed against it.
type suite struct {
	name     string
	files    []string          // recordings in testdata, replayed in order
	settings map[string]string // the settings that Nacos had during the recording
	talk     string            // a gRPC recording in testdata/grpc, used instead of files
	sdk      string            // the SDK version that gRPC clients report; "" for the recorded version
	console  string            // a recording for the console port, replayed last
	database database.Kind     // "" for embedded storage
	shards   int               // number of servers that share the scenarios, which use disjoint names
	skip     []string          // title prefixes of scenarios that do not apply
	oneNode  map[string]string // scenarios that opt out of the proxy: the reason, by title prefix
	only     string            // the title prefix of the scenario that has opted out, in a copy of the suite
	nodes    int               // cluster size; 0 for a standalone server
	longOnly bool              // other suites cover both the recording and the deployment
}

// suites returns all suites.
func suites() []suite {
	auth := map[string]string{
		"nacos.core.auth.enabled":                           "true",
		"nacos.core.auth.system.type":                       "nacos",
		"nacos.core.auth.server.identity.key":               "wire-identity",
		"nacos.core.auth.server.identity.value":             "wire-secret-7",
		"nacos.core.auth.plugin.nacos.token.secret.key":     "d2lyZS1zY2VuYXJpb3Mtc2lnbmluZy1rZXktMzJieXQ=",
		"nacos.core.auth.plugin.nacos.token.expire.seconds": "18000",
	}
	v3 := map[string]string{"nacos.core.auth.enabled": "false", "nacos.core.auth.admin.enabled": "false", "nacos.core.auth.console.enabled": "false"}
	storage := []string{"c53 storage", "c54 storage", "c56 storage", "c57 storage", "c58 storage"} // properties of MySQL's columns
	anyCase := []string{"c58 storage"}                                                             // MySQL's table of canary configs is case-insensitive
	loader := map[string]string{"g15 ": "redirects a connection, which only the connection's node can do"}
	return []suite{
		{name: "naming", files: []string{"naming"}},
		{name: "core", files: []string{"core"}, settings: map[string]string{"nacos.prometheus.metrics.enabled": "true"}},
		{name: "config", files: []string{"config"}},
		{name: "config-storage", files: []string{"config-mysql"}, skip: storage},
		{name: "config-mariadb", longOnly: true, files: []string{"config"}, database: database.MariaDB},
		{name: "config-storage-mariadb", files: []string{"config-mysql"}, database: database.MariaDB},
		{name: "auth", files: []string{"auth"}, settings: auth},
		{name: "config-postgresql", files: []string{"config"}, database: database.PostgreSQL},
		{name: "config-storage-postgresql", files: []string{"config-mysql"}, skip: anyCase, database: database.PostgreSQL},
		{name: "auth-postgresql", files: []string{"auth"}, settings: auth, database: database.PostgreSQL},
		{name: "cluster-config-postgresql", longOnly: true, files: []string{"config-mysql"}, skip: anyCase, database: database.PostgreSQL, nodes: 3},
		{name: "cluster-auth-postgresql", longOnly: true, files: []string{"auth"}, settings: auth, database: database.PostgreSQL, nodes: 3},
		{name: "v3-postgresql", longOnly: true, files: []string{"v3"}, settings: v3, database: database.PostgreSQL},
		{name: "cluster-naming", files: []string{"naming"}, nodes: 3},
		{name: "cluster-core", longOnly: true, files: []string{"core"}, settings: map[string]string{"nacos.prometheus.metrics.enabled": "true"}, nodes: 3},
		{name: "cluster-config", files: []string{"config"}, nodes: 3},
		{name: "cluster-config-storage", longOnly: true, files: []string{"config-mysql"}, skip: storage, nodes: 3},
		{name: "cluster-auth", longOnly: true, files: []string{"auth"}, settings: auth, nodes: 3},
		{name: "cluster-config-mariadb", longOnly: true, files: []string{"config-mysql"}, database: database.MariaDB, nodes: 3},
		{name: "cluster-auth-mariadb", longOnly: true, files: []string{"auth"}, settings: auth, database: database.MariaDB, nodes: 3},
		{name: "v3", files: []string{"v3"}, settings: v3},
		{name: "cluster-v3", longOnly: true, files: []string{"v3"}, settings: v3, nodes: 3, skip: []string{"the v1 and v2 calls that 3.x refuses"}},
		{name: "mcp", files: []string{"mcp"}, settings: v3},
		{name: "mcp-mariadb", longOnly: true, files: []string{"mcp"}, settings: v3, database: database.MariaDB},
		{name: "mcp-postgresql", longOnly: true, files: []string{"mcp"}, settings: v3, database: database.PostgreSQL},
		{name: "cluster-mcp", longOnly: true, files: []string{"mcp"}, settings: v3, nodes: 3},
		{name: "v3-console", settings: v3, console: "v3-console"},
		{name: "grpc-core", talk: "core", shards: 3, oneNode: loader, skip: []string{"g16 "}}, // the choice of connections to close is arbitrary
		{name: "grpc-naming", talk: "naming", shards: 3, skip: []string{"n10 "}},              // the batching of changes depends on timing
		{name: "grpc-config", talk: "config", shards: 3},
		{name: "grpc-v3", talk: "v3", sdk: "3.0.3", settings: v3, shards: 3},
		{name: "grpc-mcp", talk: "mcp", settings: v3, shards: 2},
		{name: "cluster-grpc-mcp", longOnly: true, talk: "mcp", settings: v3, nodes: 3},
		{name: "cluster-grpc-v3", talk: "v3", sdk: "3.0.3", settings: v3, nodes: 3},
		{name: "cluster-grpc-v3-mariadb", longOnly: true, talk: "v3", sdk: "3.0.3", settings: v3, database: database.MariaDB, nodes: 3, skip: []string{"v01 ", "v02 ", "v03 ", "v04 ", "v06 ", "v07 "}},
	}
}

// TestConformance replays the recordings of real Nacos servers.
//
//	PHAROS_ONLY=text        only scenarios whose title contains text
//	PHAROS_SUITES=a,b       only these suites
//	PHAROS_BASE=http://…    use a running server; a comma-separated list is a cluster
//	PHAROS_CONSOLE=http://… its console port, for the console recording
//	PHAROS_REPORT=file      also write the summary table to file
//	-v                      show all differences of a step, not just the first eight
func TestConformance(t *testing.T) {
	known, err := conformance.LoadDifferences("differences.txt")
	if err != nil {
		t.Fatal(err)
	}
	cluster, err := conformance.LoadDifferences("differences.txt", "differences-cluster.txt")
	if err != nil {
		t.Fatal(err)
	}
	board := &scoreboard{known: known, cluster: cluster, rows: map[string]row{}}
	wanted := split(os.Getenv("PHAROS_SUITES"))
	t.Run("suites", func(t *testing.T) {
		for _, s := range suites() {
			if len(wanted) > 0 && !slices.Contains(wanted, s.name) {
				continue
			}
			t.Run(s.name, func(t *testing.T) {
				need.Process(t)
				if s.longOnly && len(wanted) == 0 {
					need.Long(t)
				}
				if s.nodes > 1 && server.ProxyEnabled() { // the suite addresses each node itself
					need.Target(t, "test FULL=1")
				}
				if os.Getenv("PHAROS_BASE") == "" {
					t.Parallel()
				}
				s.run(t, board)
			})
		}
	})
	table := board.table()
	t.Logf("answers compared with the recorded ones\n%s", table)
	if path := os.Getenv("PHAROS_REPORT"); path != "" {
		if err := os.WriteFile(path, []byte(table), 0o600); err != nil {
			t.Error(err)
		}
	}
	for _, id := range known.Stale() {
		t.Errorf("listed in differences.txt, but it no longer differs: %s", id)
	}
}

// TestDifferencesNameSteps checks that each listed difference names a recorded step, to catch
// typos.
func TestDifferencesNameSteps(t *testing.T) {
	known, err := conformance.LoadDifferences("differences.txt", "differences-cluster.txt")
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join("testdata", "*.jsonl"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no recordings found: %v", err)
	}
	var all [][]conformance.Scenario
	for _, f := range files {
		all = append(all, load(t, f))
	}
	talks, err := filepath.Glob(filepath.Join("testdata", "grpc", "*.jsonl"))
	if err != nil || len(talks) == 0 {
		t.Fatalf("no conversations found: %v", err)
	}
	for _, f := range talks {
		for _, talk := range loadTalks(t, f) {
			all = append(all, []conformance.Scenario{{Title: talk.Title, Steps: talk.Steps()}})
		}
	}
	for _, id := range known.Unknown(all...) {
		t.Errorf("listed in differences.txt, but no recording has it: %s", id)
	}
}

// run replays a suite's shards in parallel, each against its own server.
func (s suite) run(t *testing.T, board *scoreboard) {
	t.Helper()
	began := time.Now()
	total := row{suite: s.name}
	var mu sync.Mutex // guards total
	shards := max(1, s.shards)
	if os.Getenv("PHAROS_BASE") != "" {
		shards = 1
	}
	runShard := func(t *testing.T, s suite, n, shards int) {
		t.Helper()
		t.Parallel()
		results := s.replay(t, board, n, shards)
		agreed, listed, unlisted := board.count(s.nodes > 1 || s.usesProxy(), results)
		for _, r := range unlisted {
			t.Error(describe(r))
		}
		mu.Lock()
		defer mu.Unlock()
		total.steps += len(results)
		total.agreed += agreed
		total.listed += listed
		total.unlisted += len(unlisted)
	}
	t.Run("shards", func(t *testing.T) {
		shared := s
		if s.usesProxy() {
			for prefix, reason := range s.oneNode {
				shared.skip = append(slices.Clip(shared.skip), prefix)
				single := s
				single.only = prefix
				t.Run(strings.TrimSpace(prefix), func(t *testing.T) {
					server.OneNode(t, reason)
					runShard(t, single, 0, 1)
				})
			}
		}
		for n := range shards {
			t.Run(strconv.Itoa(n), func(t *testing.T) { runShard(t, shared, n, shards) })
		}
	})
	total.took = time.Since(began)
	board.add(total)
}

// usesProxy reports whether the suite's server is three nodes behind the proxy.
func (s suite) usesProxy() bool { return server.ProxyEnabled() && s.nodes == 0 && s.only == "" }

// replay starts the server and sends one shard of the suite's scenarios.
func (s suite) replay(t *testing.T, board *scoreboard, shard, shards int) []conformance.Result {
	t.Helper()
	bases, console := split(os.Getenv("PHAROS_BASE")), split(os.Getenv("PHAROS_CONSOLE"))
	opts := conformance.Options{Listed: board.known}
	switch {
	case len(bases) > 0:
	case s.nodes > 1:
		// Use the Nacos default election timeout. With all suites running, a leader may stall for
		// half a second, which would leave the outcome of a pending write unknown.
		set := map[string]string{"nacos.core.protocol.raft.data.election_timeout_ms": "5000"}
		maps.Copy(set, s.prepareSettings(t))
		bases = server.StartCluster(t, s.nodes, server.ClusterOptions{Settings: set}).Bases()
	default:
		srv, consolePort := s.start(t)
		bases = []string{fmt.Sprintf("http://localhost:%d", srv.Port)}
		console = []string{fmt.Sprintf("http://localhost:%d", consolePort)}
	}
	if s.usesProxy() {
		opts.ProxyNodes = server.ProxyNodes
	}
	if len(bases) > 1 || s.usesProxy() {
		opts.Listed = board.cluster
	}
	var scenarios []conformance.Scenario
	for _, f := range s.files {
		scenarios = append(scenarios, s.filter(load(t, filepath.Join("testdata", f+".jsonl")))...)
	}
	opts.Bases = bases
	if s.talk != "" {
		talks := slices.DeleteFunc(loadTalks(t, filepath.Join("testdata", "grpc", s.talk+".jsonl")),
			func(talk conformance.Talk) bool { return !s.includes(talk.Title) })
		for i := range talks { // drop the cluster port turns: Pharos has its own peer protocol
			if s.sdk != "" {
				talks[i].AsSDK(s.sdk)
			}
			turns := talks[i].Turns
			if at := slices.IndexFunc(turns, func(u conformance.Turn) bool { return u.Do.Do == "cluster" }); at >= 0 {
				talks[i].Turns = turns[:at]
			}
		}
		return playTalks(t, opts, selectShard(talks, shard, shards))
	}
	results := play(t, opts, selectShard(scenarios, shard, shards))
	if s.console != "" && shard == 0 && len(console) > 0 {
		opts.Bases = console
		results = append(results, play(t, opts, s.filter(load(t, filepath.Join("testdata", s.console+".jsonl"))))...)
	}
	return results
}

func (s suite) start(t *testing.T) (srv *server.Server, consolePort int) {
	t.Helper()
	consolePort = server.FreePort(t)
	settings := map[string]string{"nacos.console.port": strconv.Itoa(consolePort)}
	maps.Copy(settings, s.prepareSettings(t))
	return server.Start(t, server.Options{Settings: settings}), consolePort
}

// prepareSettings starts the suite's database, if any, and returns the server settings.
func (s suite) prepareSettings(t *testing.T) map[string]string {
	t.Helper()
	settings := map[string]string{"nacos.core.auth.enabled": "false"} // as in the stock settings of Nacos
	if s.database != "" {
		db := s.database.Start(t)
		maps.Copy(settings, db.Settings(db.Create("nacos")))
	}
	maps.Copy(settings, s.settings)
	return settings
}

// filter removes the scenarios that the suite skips or that do not match PHAROS_ONLY.
func (s suite) filter(all []conformance.Scenario) []conformance.Scenario {
	return slices.DeleteFunc(all, func(sc conformance.Scenario) bool { return !s.includes(sc.Title) })
}

func (s suite) includes(title string) bool {
	skipped := slices.ContainsFunc(s.skip, func(p string) bool { return strings.HasPrefix(title, p) })
	return !skipped && strings.HasPrefix(title, s.only) && strings.Contains(title, os.Getenv("PHAROS_ONLY"))
}

// selectShard returns the items that belong to a shard, in order.
func selectShard[T any](all []T, shard, shards int) []T {
	var selected []T
	for i := range all {
		if i%shards == shard {
			selected = append(selected, all[i])
		}
	}
	return selected
}

func play(t *testing.T, o conformance.Options, scenarios []conformance.Scenario) []conformance.Result {
	t.Helper()
	results, err := conformance.Replay(t.Context(), o, scenarios)
	if err != nil {
		t.Fatal(err)
	}
	return results
}

func playTalks(t *testing.T, o conformance.Options, talks []conformance.Talk) []conformance.Result {
	t.Helper()
	results, err := conformance.ReplayTalks(t.Context(), o, talks)
	if err != nil {
		t.Fatal(err)
	}
	return results
}

func loadTalks(t *testing.T, path string) []conformance.Talk {
	t.Helper()
	talks, err := conformance.LoadTalks(path)
	if err != nil {
		t.Fatal(err)
	}
	return talks
}

func load(t *testing.T, path string) []conformance.Scenario {
	t.Helper()
	scenarios, err := conformance.LoadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return scenarios
}

func describe(r conformance.Result) string {
	diffs := r.Diffs
	if n := 8; len(diffs) > n && !testing.Verbose() {
		diffs = append(diffs[:n:n], fmt.Sprintf("… and %d more (-v shows all)", len(diffs)-n))
	}
	if r.Unheard {
		diffs = append(slices.Clip(diffs), `less came than should; if that is meant, end the reason of its listing with "(hears N)"`)
	}
	body := ""
	if r.Step.Body != nil {
		body = fmt.Sprintf(" · %.100s", *r.Step.Body)
	}
	return r.Step.ID() + body + "\n\t" + strings.Join(diffs, "\n\t")
}

func split(list string) []string {
	return slices.DeleteFunc(strings.Split(list, ","), func(s string) bool { return s == "" })
}
