//go:build linux

package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	kb = 1 << 10
	mb = 1 << 20

	boundsPage    = "docs/reference/storage-formats.md"
	boundsHeading = "## Growth limits"

	historyVersions        = "20"
	historyCleanupInterval = 10 * time.Minute

	// The files without a bound are keys, IDs and markers, which do not grow.
	smallFileBytes, maxSmallFiles = 4 * kb, 16
)

// bounds compares every file and table of a site with the limits in the manual.
type bounds struct {
	s       *site
	section string
	peaks   map[string]peak
}

// peak is the highest value of a measurement, and its limit at that time.
type peak struct{ value, limit int }

func newBounds(s *site) *bounds {
	page, err := os.ReadFile(filepath.Join(server.Root(), boundsPage))
	noError(s.t, err)
	_, section, _ := strings.Cut(string(page), boundsHeading)
	section, _, _ = strings.Cut(section, "\n## ")
	return &bounds{s: s, section: section, peaks: map[string]peak{}}
}

// liveData returns the most configs and embedded rows that the clients can have left behind. The churn
// deletes what it creates, unless a request fails.
func (b *bounds) liveData() (configs, rows int) {
	const fixedRows = 40 // the schema, the rollouts and the marker
	w := b.s.w
	w.history.mu.Lock()
	rounds := w.history.round + 1
	w.history.mu.Unlock()
	w.configs.mu.Lock()
	configs = 2 + rounds*sharedKeys + len(w.configs.acked) + len(w.configs.unknown) // with the configs of the probe and of watchStaleReads
	w.configs.mu.Unlock()
	for _, m := range b.s.models {
		configs += len(m.names)
	}
	rows = fixedRows + rounds*(sharedKeys+2) // each round has a service with one cluster
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()
	configs += w.ledger.count["churn: config failed"] + w.ledger.count["publish and read failed"]
	return configs, rows + w.ledger.count["churn: persistent instance failed"]
}

// check applies the documented limits to the soak's settings and data.
func (b *bounds) check() {
	configs, rows := b.liveData()
	b.checkTables(map[string]int{
		"config_info": configs, "tenant_info": len(b.s.models), "users": 2, "roles": 2, "permissions": 1,
		"group_capacity": 3, "tenant_capacity": len(b.s.models),
		"pharos_copy": 1, "pharos_copy_rows": rows, "pharos_marks": 10,
		"pharos_ended_sessions": 1001, "pharos_revocations": 2,
	})
	embeddedBytes, cacheBytes := mb/2+rows*kb, mb/2+configs*4*kb
	const notesBytes = 2*mb + 256*kb // under 1 MB of content, and the write that triggers a compaction
	for _, n := range b.s.l.running() {
		b.checkFiles(n, map[string]int{
			"pharos.db": embeddedBytes, "mysql-copy.db": cacheBytes, "*.check": kb + (embeddedBytes+cacheBytes)/1024,
			"*-wal": 2 * 64 * mb, "*-shm": 2 * 128 * kb,
			"raft": (64+32)*mb + 3*embeddedBytes, "members.json": 1000 * 128,
			"instances.bin": notesBytes, "sla.bin": notesBytes, "alarms.bin": notesBytes, "usage.bin": notesBytes,
			"denials.bin": notesBytes, "timeline.bin": 2 * 16 * mb, "audit*.log": 2 * 2 * mb,
			"pharos.tmp": embeddedBytes + cacheBytes, "replaced-*": 5 * (64 + 32 + 2*64) * mb,
		})
		b.compare("Raft snapshots", b.countFiles(n, "raft/snapshots/*"), 3) // one may be incomplete
		b.compare("replaced directories", b.countFiles(n, "replaced-*"), 5)
		metric := b.s.readMetrics(n)
		b.compare("Raft entries after the snapshot", int(metric("pharos_raft_commit_index")-metric("pharos_raft_snapshot_index")), 8192+1024)
	}
}

// checkTables counts the rows of every table. A table without a limit must be empty.
func (b *bounds) checkTables(limits map[string]int) {
	for _, table := range b.s.tables() {
		count, err := strconv.Atoi(b.s.query("SELECT COUNT(*) FROM " + table)[0])
		noError(b.s.t, err)
		b.requireDocumented(table)
		if table != "his_config_info" { // see markHistory
			b.compare("rows in "+table, count, limits[table])
		}
	}
}

// checkFiles sums the file sizes of a node by the pattern that their top-level name matches.
func (b *bounds) checkFiles(n *node, limits map[string]int) {
	sizes := b.fileSizes(n)
	for pattern, limit := range limits {
		total := 0
		for name, size := range sizes {
			top, _, _ := strings.Cut(name, "/")
			if matches, _ := filepath.Match(pattern, top); matches {
				total += size
				delete(sizes, name)
			}
		}
		b.requireDocumented(pattern)
		b.compare("bytes in "+pattern, total, limit)
	}
	b.compare("small files", len(sizes), maxSmallFiles)
	for name, size := range sizes {
		b.compare("bytes in the small file "+name, size, smallFileBytes)
	}
}

func (b *bounds) fileSizes(n *node) map[string]int {
	sizes := map[string]int{}
	noError(b.s.t, fs.WalkDir(os.DirFS(n.Dir), ".", func(name string, e fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = e.Info()
		}
		if errors.Is(err, fs.ErrNotExist) { // replaced during the walk
			return nil
		}
		if err == nil && !e.IsDir() {
			name = strings.TrimSuffix(strings.TrimSuffix(name, ".new"), ".snapshot") // a temporary copy has the limit of its original
			sizes[name] = max(sizes[name], int(info.Size()))
		}
		return err
	}))
	return sizes
}

func (b *bounds) countFiles(n *node, pattern string) int {
	found, err := fs.Glob(os.DirFS(n.Dir), pattern)
	noError(b.s.t, err)
	return len(found)
}

// markHistory returns a function that checks that the current config history has been trimmed. No
// node may restart in between, because that postpones the cleanup.
func (b *bounds) markHistory() (check func()) {
	s, marked := b.s, time.Now()
	untrimmed := fmt.Sprintf("SELECT data_id FROM his_config_info WHERE nid <= %s GROUP BY tenant_id, group_id, data_id HAVING COUNT(*) > %s",
		s.query("SELECT COALESCE(MAX(nid), 0) FROM his_config_info")[0], historyVersions)
	s.l.logf("configs whose history must be trimmed: %v", s.query(untrimmed))
	return func() {
		if time.Since(marked) < historyCleanupInterval {
			s.t.Log("the run is too short to check the history cleanup")
			return
		}
		// An outage or a restore may have defeated the cleanups so far.
		for deadline := time.Now().Add(historyCleanupInterval + wait.Limit); len(s.query(untrimmed)) > 0; sleep(doctorInterval) {
			if time.Now().After(deadline) {
				s.t.Fatalf("his_config_info retains more than %s old rows for each of %v", historyVersions, s.query(untrimmed))
			}
		}
		s.t.Logf("his_config_info was trimmed, and has %s rows", s.query("SELECT COUNT(*) FROM his_config_info")[0])
	}
}

func (b *bounds) requireDocumented(name string) {
	if !strings.Contains(b.section, "`"+name+"`") {
		b.s.t.Errorf("%s states no limit for %s under %q", boundsPage, name, boundsHeading)
	}
}

func (b *bounds) compare(what string, value, limit int) {
	if value >= b.peaks[what].value {
		b.peaks[what] = peak{value, limit}
	}
	if value > limit {
		b.s.w.violation("%s: got %d, want at most %d", what, value, limit)
	}
}

func (b *bounds) report() {
	var lines []string
	for _, what := range slices.Sorted(maps.Keys(b.peaks)) {
		lines = append(lines, fmt.Sprintf("%10d of %10d %s", b.peaks[what].value, b.peaks[what].limit, what))
	}
	b.s.t.Logf("the highest values and their limits:\n%s", strings.Join(lines, "\n"))
}
