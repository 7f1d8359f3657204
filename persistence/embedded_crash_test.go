package persistence_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/test/support/need"
)

// crashWriters is the number of publishing goroutines in the child process. Each publishes versions
// 1, 2, 3 and so on of its own config.
const crashWriters = 8

// TestCrash kills a publishing process at random times. Every acknowledged publish must survive
// with its history row, and no publish may be partially applied. PHAROS_CRASH_ROUNDS sets the
// number of rounds; make stress NAME=crash runs 1,000.
func TestCrash(t *testing.T) {
	if path := os.Getenv("PHAROS_CRASH_CHILD"); path != "" {
		publishForever(t, path)
		return
	}
	need.Process(t)
	rounds := need.Size(8, 20)
	if s := os.Getenv("PHAROS_CRASH_ROUNDS"); s != "" {
		rounds = must(strconv.Atoi(s))(t)
	}
	path := filepath.Join(t.TempDir(), "p.db")
	acked := make([]int, crashWriters)
	total := 0
	for round := range rounds {
		total += crashOnce(t, path, acked)
		checkCrash(t, round, path, acked)
		if t.Failed() {
			return
		}
	}
	t.Logf("%d rounds, %d publishes answered", rounds, total)
}

// publishForever runs in the child process and prints each acknowledged publish.
func publishForever(t *testing.T, path string) {
	t.Helper()
	db := must(persistence.OpenFile(path, persistence.Options{Checksums: true}))(t)
	var out sync.Mutex
	var wg sync.WaitGroup
	for w := range crashWriters {
		wg.Go(func() {
			for v := storedVersion(t, db, w) + 1; ; v++ {
				op := publish("w"+strconv.Itoa(w), strconv.Itoa(v)+" "+strings.Repeat("x", rand.IntN(9000))) // need not be secure
				op.Tags = new("t" + strconv.Itoa(v%3))
				op.Count = &persistence.Quotas{Cluster: 10, Group: 10, Tenant: 10}
				if _, err := db.Apply(t.Context(), op); err != nil {
					t.Error(err)
					return
				}
				out.Lock()
				_, err := fmt.Fprintln(os.Stdout, "answered", w, v)
				out.Unlock()
				if err != nil {
					return // the parent process is gone
				}
			}
		})
	}
	wg.Wait()
}

// storedVersion returns the stored version of a writer's config, or 0 if it does not exist.
func storedVersion(t *testing.T, db *persistence.DB, w int) int {
	t.Helper()
	c := must(db.Config(t.Context(), key("w"+strconv.Itoa(w))))(t)
	if c == nil {
		return 0
	}
	v, _, _ := strings.Cut(c.Content, " ")
	return must(strconv.Atoi(v))(t)
}

// crashOnce starts the child process, kills it after some publishes, and records the acknowledged
// versions.
func crashOnce(t *testing.T, path string, acked []int) (n int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestCrash$") // the test binary itself
	cmd.Env = append(os.Environ(), "PHAROS_CRASH_CHILD="+path)
	out := must(cmd.StdoutPipe())(t)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	after := rand.IntN(60) // need not be secure
	killed := false
	for n = 0; lines.Scan(); n++ {
		var w, v int
		if _, err := fmt.Sscanf(lines.Text(), "answered %d %d", &w, &v); err != nil {
			t.Fatalf("the child says %q", lines.Text())
		}
		acked[w] = v
		if n >= after && !killed {
			killed = true
			// Delay the kill, so that it does not always follow an acknowledgment.
			time.AfterFunc(time.Duration(rand.IntN(3000))*time.Microsecond, func() { _ = cmd.Process.Kill() }) // need not be secure
		}
	}
	if err := lines.Err(); err != nil && !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	_ = cmd.Wait() // the child was killed
	if !killed {
		t.Fatalf("the child ended by itself after %d answers", n)
	}
	return n
}

func checkCrash(t *testing.T, round int, path string, acked []int) {
	t.Helper()
	db := must(persistence.Open(path))(t)
	defer func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	}()
	present := 0
	for w := range acked {
		v := storedVersion(t, db, w)
		if v < acked[w] || v > acked[w]+1 {
			t.Errorf("round %d, writer %d: version %d is there, %d was answered", round, w, v, acked[w])
		}
		acked[w] = v
		if v == 0 {
			continue
		}
		present++
		k := key("w" + strconv.Itoa(w))
		c := must(db.Config(t.Context(), k))(t)
		if c.MD5 != digest(c.Content) || c.Tags == nil || *c.Tags != "t"+strconv.Itoa(v%3) {
			t.Errorf("round %d, writer %d: half a row: %d bytes, md5 %s, tags %v", round, w, len(c.Content), c.MD5, c.Tags)
		}
		h := must(db.HistoryOf(t.Context(), k, 1, 1))(t)
		if h.Total != int64(v) {
			t.Errorf("round %d, writer %d: %d rows of history for version %d", round, w, h.Total, v)
		}
		row := must(db.History(t.Context(), h.Items[0].NID))(t)
		if last := strconv.Itoa(max(v-1, 1)) + " "; !strings.HasPrefix(row.Content, last) || row.MD5 != digest(row.Content) {
			t.Errorf("round %d, writer %d: the newest history is %.20q, version %d is stored", round, w, row.Content, v)
		}
	}
	if c := must(db.Capacity(t.Context(), persistence.CapacityOf{}))(t); present > 0 && c.Usage != int64(present) {
		t.Errorf("round %d: %d configs, %d counted", round, present, c.Usage)
	}
}
