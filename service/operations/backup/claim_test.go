package backup_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/operations/backup"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// runSchedules runs a schedule with an interval of one minute on each node, from the start of an
// interval until the middle of the fourth. Node i uses dirs[i] and starts i times stagger late. A
// backup takes five seconds, and the last three intervals are retained.
func runSchedules(t *testing.T, stagger time.Duration, dirs ...string) {
	t.Helper()
	c := st.New(t, len(dirs))
	var services []*backup.Service
	for i, n := range c.Nodes {
		o := options(t, c.DB, backup.Directory(dirs[i]))
		o.Node, o.Peers = n.Address, n.Peers
		o.Interval, o.Keep, o.Schedules = time.Minute, 3, func() bool { return true }
		o.Embedded = o.Embedded.WithBarrier(func(context.Context) error {
			time.Sleep(5 * time.Second)
			return nil
		})
		services = append(services, backup.New(o))
	}
	c.Start()
	start := time.Now().Truncate(time.Minute).Add(time.Minute)
	for i, s := range services {
		time.Sleep(time.Until(start.Add(time.Duration(i) * stagger)))
		defer st.Go(t, s.Run)()
	}
	time.Sleep(time.Until(start.Add(3*time.Minute + 35*time.Second)))
	for _, s := range services {
		st.Equal(t, "failures", s.Schedule().Failures, 0)
	}
}

// minutesIn returns the minute in the name of each file in dir, or the name of any other file.
func minutesIn(t *testing.T, dir string) string {
	t.Helper()
	files, err := os.ReadDir(dir)
	st.Must(t, err)
	return st.Join(files, func(f os.DirEntry) string {
		if rest, ok := strings.CutPrefix(f.Name(), "pharos-20000101-00"); ok {
			return rest[:2]
		}
		return f.Name()
	})
}

func TestSharedDirectoryGetsOneBackupPerInterval(t *testing.T) {
	t.Parallel()
	for _, stagger := range []time.Duration{time.Millisecond, 2 * time.Second, 47 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			runSchedules(t, stagger, dir, dir, dir)
			st.Equal(t, "backups with starts "+stagger.String()+" apart", minutesIn(t, dir), "02, 03, 04")
		})
	}
}

func TestSeparateDirectoryGetsItsOwnBackups(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		shared, separate := t.TempDir(), filepath.Join(t.TempDir(), "new")
		runSchedules(t, time.Millisecond, shared, shared, separate)
		st.Equal(t, "shared backups", minutesIn(t, shared), "02, 03, 04")
		st.Equal(t, "separate backups", minutesIn(t, separate), "02, 03, 04")
	})
}

func TestAbandonedClaimIsSkipped(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const abandoned = ".pharos-claim--0.part"
		dir := t.TempDir()
		st.Must(t, os.WriteFile(filepath.Join(dir, abandoned), nil, 0o600))
		runSchedules(t, time.Millisecond, dir, dir, dir)
		st.Equal(t, "files", minutesIn(t, dir), abandoned+", 02, 03, 04")
	})
}

func TestDuplicatesDoNotShortenRetention(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		for _, at := range []string{"0100", "0200", "0201", "0300", "0301"} {
			st.Must(t, os.WriteFile(filepath.Join(dir, "pharos-20000101-00"+at+".000-auto.zip"), nil, 0o600))
		}
		time.Sleep(4 * time.Minute)
		o := options(t, st.New(t, 0).DB, backup.Directory(dir))
		o.Interval, o.Keep, o.Schedules = time.Minute, 3, func() bool { return true }
		st.RunFor(t, 30*time.Second, backup.New(o).Run)
		st.Equal(t, "backups", minutesIn(t, dir), "02, 02, 03, 03, 04")
	})
}
