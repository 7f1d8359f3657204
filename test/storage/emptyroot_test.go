//go:build linux

package storage

import (
	"bytes"
	"debug/elf"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// mountEmptyRoot returns a read-only root directory that contains only the binary and a writable
// directory "data". It resembles a FROM scratch image with readOnlyRootFilesystem.
func mountEmptyRoot(t *testing.T) string {
	t.Helper()
	need.Process(t)
	if os.Geteuid() != 0 {
		need.Missing(t, "root's right to mount a file system")
	}
	root, data := t.TempDir(), t.TempDir()
	program, err := os.ReadFile(server.Static(t))
	if err == nil {
		syscall.ForkLock.RLock() // a concurrent fork would inherit the open file and cause ETXTBSY
		err = errors.Join(os.WriteFile(filepath.Join(root, "pharos"), program, 0o755), os.Mkdir(filepath.Join(root, "data"), 0o755),
			os.Chmod(root, 0o755), os.Chmod(data, 0o777))
		syscall.ForkLock.RUnlock()
	}
	if err != nil {
		t.Fatal(err)
	}
	f, err := elf.NewFile(bytes.NewReader(program))
	if err != nil {
		t.Fatal(err)
	}
	if slices.ContainsFunc(f.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP }) {
		t.Fatal("the program of PHAROS_TEST_BINARY needs libraries, which an empty root lacks: make build makes one without")
	}
	mount := func(from, to string, flags uintptr) {
		if err := syscall.Mount(from, to, "", flags, ""); err != nil {
			t.Log(err)
			need.Missing(t, "root's right to mount a file system")
		}
	}
	mount(root, root, syscall.MS_BIND)
	t.Cleanup(func() { _ = syscall.Unmount(root, syscall.MNT_DETACH) })
	mount(data, filepath.Join(root, "data"), syscall.MS_BIND)
	mount("", root, syscall.MS_BIND|syscall.MS_REMOUNT|syscall.MS_RDONLY)
	return root
}

// A three-node cluster must work as the user nobody when only the data directory is writable.
// Operations that need temporary space, such as bulk deletion and encryption at rest, must use that
// directory.
func TestEmptyRoot(t *testing.T) {
	t.Parallel()
	c := server.StartCluster(t, 3, server.ClusterOptions{Root: mountEmptyRoot(t)})
	ctx, first := t.Context(), clientOf(c.Nodes[0])
	publish := func(dataID, content string) {
		t.Helper()
		if status, body := first.publishWithRetry(ctx, dataID, content); status != http.StatusOK {
			t.Fatalf("publish %s: %d %s", dataID, status, body)
		}
	}
	for i := range 60 {
		publish("small"+strconv.Itoa(i), "text")
	}
	large := strings.Repeat("a secret ", 1<<20/9)
	for _, id := range []string{"large1", "large2", "kept"} {
		publish(id, large)
	}
	wait.Equal(t, "configs on the second node", 63, func() int { return len(findConfigIDs(t, c.Nodes[1], "*")) })
	for _, part := range []string{"small*", "large*"} {
		ids := findConfigIDs(t, c.Nodes[1], part)
		form := url.Values{"delType": {"ids"}, "ids": {strings.Join(ids, ",")}}
		if status, body := clientOf(c.Nodes[2]).do(ctx, http.MethodDelete, form); status != http.StatusOK {
			t.Errorf("remove %d configs: %d %s", len(ids), status, body)
		}
	}
	for _, s := range c.Nodes {
		s.Stop()
		s.Change(func(o *server.Options) {
			o.Settings["pharos.config.encryption.key"] = "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE="
		})
	}
	for _, s := range c.Nodes {
		s.Launch()
	}
	for _, s := range c.Nodes {
		s.WaitReady(wait.Limit)
		wait.True(t, "the contents are sealed", func() bool {
			return strings.Contains(s.Log(), "stored configs now use the current encryption settings")
		})
		if status, body := clientOf(s).get(ctx, "kept"); status != http.StatusOK || body != large {
			t.Errorf("%s has %d bytes of what was kept: %d", s.Addr(), len(body), status)
		}
		if left := findConfigIDs(t, s, "*"); len(left) != 1 {
			t.Errorf("%s has %d configs, not 1", s.Addr(), len(left))
		}
		s.Stop()
		if b, err := os.ReadFile(filepath.Join(s.Dir, "pharos.db")); err != nil || bytes.Contains(b, []byte("a secret")) {
			t.Errorf("%s: contents are readable on the disk (%v)", s.Addr(), err)
		}
	}
}

// Time zone names in db.url and TZ must work on a system without a time zone database.
func TestTimeZonesInEmptyRoot(t *testing.T) {
	t.Parallel()
	root := mountEmptyRoot(t)
	cmd := exec.CommandContext(t.Context(), "/pharos", "--bind", "127.0.0.1", "--port", strconv.Itoa(server.FreePort(t)), "--data", "/data/zones",
		"--set", "spring.sql.init.platform=mysql", "--set", "db.num=1", "--set", "db.user.0=nacos", "--set", "nacos.core.auth.enabled=true",
		"--set", "db.url.0=jdbc:mysql://127.0.0.1:1/nacos?serverTimezone=Asia/Shanghai")
	cmd.Dir, cmd.SysProcAttr = "/", &syscall.SysProcAttr{Chroot: root}
	cmd.Env = []string{"TZ=Asia/Shanghai", "PHAROS_NOTHING=is logged"}
	output, err := cmd.CombinedOutput()
	if err == nil || !bytes.Contains(output, []byte("connection refused")) { // the URL was parsed, and only the connection failed
		t.Errorf("%v: %s", err, output)
	}
	if !bytes.Contains(output, []byte("+08:00")) {
		t.Errorf("the log has the time of another zone: %s", output)
	}
}

// findConfigIDs returns the IDs of the configs whose data ID matches a pattern.
func findConfigIDs(t *testing.T, s *server.Server, dataID string) []string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet,
		s.URL("/v1/cs/configs?search=blur&pageNo=1&pageSize=100&group=&dataId="+url.QueryEscape(dataID)), http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(res.Body)
	var page struct{ PageItems []struct{ ID json.Number } }
	if err = errors.Join(err, res.Body.Close(), json.Unmarshal(b, &page)); err != nil {
		t.Fatalf("search %s: %v %.200s", dataID, err, b)
	}
	var out []string
	for _, x := range page.PageItems {
		out = append(out, x.ID.String())
	}
	return out
}
