package nodetest_test

import (
	"context"
	"crypto/rand"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/operations/backup"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

type backupList struct {
	Backups []backup.File
	Nodes   nodeStatuses
}

func (l backupList) String() string {
	return st.Join(l.Backups, func(f backup.File) string { return f.Name + " on " + f.Node })
}

func listBackups(t *testing.T, m *nodetest.Member, header ...string) (l backupList) {
	t.Helper()
	callConsole(t, m, http.MethodGet, "/backups", nil, &l, header...)
	return l
}

func createBackup(t *testing.T, m *nodetest.Member, header ...string) (name string) {
	t.Helper()
	time.Sleep(time.Millisecond) // names differ only by their time
	var f backup.File
	callConsole(t, m, http.MethodPost, "/backups", nil, &f, header...)
	return f.Name
}

func TestStoredBackupWorksOnEveryNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, token := startAuthCluster(t)
		n, admin := l.Nodes, []string{"accessToken", token}
		post(t, n[0], "/v1/auth/users", token, query("username", "ann", "password", "of-ann"))
		ann := login(t, n[0], "ann", "of-ann")
		publish(t, n[0], "app", "saved", admin...)
		older, name := createBackup(t, n[2], admin...), createBackup(t, n[0], admin...)
		for _, m := range n {
			st.Equal(t, "list of "+m.Addr(), listBackups(t, m, admin...).String(), name+" on "+n[0].Addr()+", "+older+" on "+n[2].Addr())
			publish(t, n[0], "app", "changed", admin...)
			for _, c := range []struct{ request, want string }{
				{"GET /backups/verify?", `"node":"` + n[0].Addr()},
				{"GET /backups/file?", "status 200 PK"},
				{"GET /timemachine/namespaces?", `"namespaceId":"public"`},
				{"GET /timemachine?", `"since":"changed"`},
				{"GET /timemachine/item?groupName=G&name=app&", `"content":"saved"`},
				{"POST /timemachine/restore/dry-run?", `"effects"`},
				{`POST /timemachine/restore/chosen/dry-run?items=[{"kind":"config","groupName":"G","name":"app"}]&`, `"effects"`},
				{"POST /timemachine/restore?", "status 200"},
			} {
				method, path, _ := strings.Cut(c.request, " ")
				request := method + " " + consolePath + path + "backup=" + name
				expectResponse(t, m, request, "status 403", "accessToken", ann)
				expectResponse(t, m, request, c.want, admin...)
			}
			expectConfig(t, m, "app", "saved", admin...)
		}
		expectResponse(t, n[1], "DELETE "+consolePath+"/backups?backup="+name, "status 200", admin...)
		st.Equal(t, "list after the deletion", listBackups(t, n[0], admin...).String(), older+" on "+n[2].Addr())
	})
}

func TestSharedBackupIsListedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, dir := nodetest.New(t, 3), t.TempDir()
		for _, m := range l.Nodes {
			m.Tune(func(s *settings.Settings) { s.Backup.Target = dir })
			m.Start()
		}
		l.Ready()
		name := createBackup(t, l.Nodes[1])
		for _, m := range l.Nodes {
			st.Equal(t, "list of "+m.Addr(), listBackups(t, m).String(), name+" on "+l.Nodes[0].Addr())
		}
	})
}

// A download is larger and slower than a write that Distro can forward. If its holder fails, the
// client must not get a file that looks complete.
func TestRelayedDownloadIsStreamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, token := startAuthCluster(t)
		holder, first := l.Nodes[0], l.Nodes[1]
		createBackup(t, holder, "accessToken", token) // creates the directory
		content := strings.Repeat(rand.Text(), 300_000)
		st.Must(t, os.WriteFile(filepath.Join(holder.Dir(), "backups", "large.zip"), []byte(content), 0o600))
		client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			return l.Net.Host("10.0.9.9:1").Dial(ctx, addr)
		}}}
		download := func(meanwhile func()) ([]byte, error) {
			url := "http://" + first.Addr() + "/nacos" + consolePath + "/backups/file?backup=large.zip&accessToken=" + token
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
			st.Must(t, err)
			resp, err := client.Do(r)
			st.Must(t, err)
			defer func() { _ = resp.Body.Close() }()
			st.Equal(t, "file name", resp.Header.Get("Content-Disposition"), "attachment;filename=large.zip")
			meanwhile()
			return io.ReadAll(resp.Body)
		}
		if got, err := download(func() { time.Sleep(10 * time.Second) }); err != nil || string(got) != content {
			t.Errorf("slow download: %d of %d bytes, %v", len(got), len(content), err)
		}
		got, err := download(func() { l.Net.Isolate(holder.PeerAddr(), first.PeerAddr(), l.Nodes[2].PeerAddr()) })
		if err == nil || len(got) >= len(content) {
			t.Errorf("download from a partitioned holder: %d of %d bytes, %v", len(got), len(content), err)
		}
		l.Net.HealAll()
	})
}
