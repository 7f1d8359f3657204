//go:build linux

package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// recorder is a test that writes its seed, its events and its failures to a file as they occur, so that they
// survive a killed test and a lost terminal. The file is removed if the test passes.
type recorder struct {
	*testing.T

	dir   string
	file  *os.File
	began time.Time
}

func newRecorder(t *testing.T, seed uint64) *recorder {
	t.Helper()
	dir, err := os.MkdirTemp("", "pharos-faults-") //nolint:usetesting // must outlive a failed test
	noError(t, err)
	file, err := os.Create(filepath.Join(dir, "record.txt"))
	noError(t, err)
	r := &recorder{T: t, dir: dir, file: file, began: time.Now()}
	t.Cleanup(r.close)
	t.Logf("the record is %s", file.Name())
	r.record(fmt.Sprintf("%s, PHAROS_SEED=%d", t.Name(), seed))
	return r
}

func (r *recorder) close() {
	noError(r.T, r.file.Close())
	if !r.Failed() {
		noError(r.T, os.RemoveAll(r.dir))
		return
	}
	text, err := os.ReadFile(r.file.Name())
	noError(r.T, err)
	lines := strings.Split(string(text), "\n")
	r.Logf("the record and the nodes' logs are in %s; its end:\n%s", r.dir, strings.Join(lines[max(0, len(lines)-60):], "\n"))
}

// record writes a timestamped line.
func (r *recorder) record(text string) {
	line := fmt.Sprintf("%s %7.3f %s\n", time.Now().Format("15:04:05.000"), time.Since(r.began).Seconds(), text)
	_, _ = r.file.WriteString(line) // a failure is also in the test's output
	if testing.Verbose() {
		fmt.Print(line)
	}
}

func (r *recorder) Error(args ...any) {
	r.Helper()
	r.Errorf("%s", strings.TrimSpace(fmt.Sprintln(args...)))
}

func (r *recorder) Errorf(format string, args ...any) {
	r.Helper()
	text := fmt.Sprintf(format, args...)
	r.record("VIOLATION: " + text)
	r.T.Error(text)
}

func (r *recorder) Fatal(args ...any) {
	r.Helper()
	r.Error(args...)
	r.FailNow()
}

func (r *recorder) Fatalf(format string, args ...any) {
	r.Helper()
	r.Errorf(format, args...)
	r.FailNow()
}

func TestRecordIsWrittenImmediately(t *testing.T) {
	r := newRecorder(t, 7)
	r.record("an event")
	text, err := os.ReadFile(filepath.Join(r.dir, "record.txt"))
	noError(t, err)
	if !strings.Contains(string(text), "PHAROS_SEED=7\n") || !strings.HasSuffix(string(text), " an event\n") {
		t.Errorf("the record lacks the seed or the event: %q", text)
	}
}
