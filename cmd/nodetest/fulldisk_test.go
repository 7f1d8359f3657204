//go:build linux

package nodetest_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/test/faketime"
	"github.com/pharos-registry/pharos/test/need"
)

const smallDisk = 24 << 20

// mountSmallDisk mounts a small tmpfs for a node's data directory. The node must not have started
// yet.
func mountSmallDisk(t *testing.T, m *nodetest.Member) {
	t.Helper()
	disk := filepath.Dir(m.Dir())
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, fmt.Sprintf("size=%d,mode=0700", smallDisk)); err != nil {
		need.Missing(t, "root's right to mount a file system")
	}
	t.Cleanup(func() {
		m.Stop()
		if err := syscall.Unmount(disk, syscall.MNT_DETACH); err != nil {
			t.Errorf("unmount: %v", err)
		}
	})
}

// fillDisk fills the small disk of a node, and returns the function that frees the space again.
func fillDisk(t *testing.T, m *nodetest.Member) (free func()) {
	t.Helper()
	filler := filepath.Join(filepath.Dir(m.Dir()), "filler")
	if err := os.WriteFile(filler, make([]byte, smallDisk), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("fill the disk: %v", err)
	}
	return func() {
		if err := os.Remove(filler); err != nil {
			t.Fatal(err)
		}
	}
}

func TestFullDiskWithoutHealthierNodeServesConfigs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.New(t, 1)
		m := l.Nodes[0]
		mountSmallDisk(t, m)
		m.Start()
		l.Ready()
		publish := func(dataID string) int {
			status, _ := m.Call(http.MethodPost, "/v1/cs/configs", query("group", "G", "dataId", dataID, "content", "1"))
			return status
		}
		for range 20 { // the Raft log gets free pages, so that the database is the first to need space
			publish("old")
		}
		defer fillDisk(t, m)()
		if status := publish("new"); status != http.StatusServiceUnavailable {
			t.Fatalf("a publish on a full disk returned %d", status)
		}
		faketime.Pass(20 * time.Second)
		if status, body := m.Get("/v1/cs/configs", query("group", "G", "dataId", "old")); status != http.StatusOK || body != "1" {
			t.Errorf("a read returned %d %s", status, body)
		}
	})
}
