package security_test

import (
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// nginxSnippets returns the manual's nginx configurations that forward HTTP, by page and position.
func nginxSnippets(t *testing.T) map[string]string {
	t.Helper()
	all, docs := map[string]string{}, os.DirFS(filepath.Join(server.Root(), "docs"))
	st.Must(t, fs.WalkDir(docs, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".md" {
			return err
		}
		page, err := fs.ReadFile(docs, path)
		for i, block := range regexp.MustCompile("(?s)```nginx\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
			if strings.Contains(block[1], "proxy_pass http") {
				all[path+" "+strconv.Itoa(i+1)] = block[1]
			}
		}
		return err
	}))
	return all
}

// localNginxConfig makes a snippet run in dir, without TLS and gRPC. A snippet for conf.d gets a main
// file that logs requests and errors, as the file of every distribution does.
func localNginxConfig(snippet, dir, listen, upstream string) string {
	if !strings.Contains(snippet, "\nhttp {") {
		snippet = "error_log /var/log/nginx/error.log;\nevents {}\nhttp {\naccess_log /var/log/nginx/access.log;\n" + snippet + "}\n"
	}
	for _, edit := range [][2]string{
		{`(?s)\nstream \{.*`, ""},
		{`(?m)^ *(user|include|worker_\w+|ssl_\w+) .*`, ""},
		{`listen [^;]+`, "listen " + listen},
		{`server \S+:\d+;`, "server " + upstream + ";"},
		{`\nhttp \{`, "$0 client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;"},
		{`/var/log/nginx`, dir},
	} {
		snippet = regexp.MustCompile(edit[0]).ReplaceAllString(snippet, edit[1])
	}
	return "daemon off; master_process off; pid nginx.pid;\n" + snippet
}

func TestNginxOfTheManualLogsNoToken(t *testing.T) {
	t.Parallel()
	need.Process(t)
	program, snippets := need.Program(t, "nginx"), nginxSnippets(t)
	st.Equal(t, "the manual has nginx configurations", len(snippets) > 0, true)
	for name, snippet := range snippets {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const token = "token-of-a-client"
			node := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
			defer node.Close()
			dir, listen := t.TempDir(), "127.0.0.1:"+strconv.Itoa(server.FreePort(t))
			st.Must(t, os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(localNginxConfig(snippet, dir, listen, node.Listener.Addr().String())), 0o600))
			server.Spawn(t, dir, program, "-p", dir, "-c", "nginx.conf")
			post := func(size int) int {
				resp, err := http.Post("http://"+listen+"/nacos/v1/cs/configs?accessToken="+token, "text/plain", strings.NewReader(strings.Repeat("a", size)))
				if err != nil {
					return 0
				}
				st.Must(t, resp.Body.Close())
				return resp.StatusCode
			}
			readLogs := func() string {
				files, err := filepath.Glob(filepath.Join(dir, "*.log"))
				st.Must(t, err)
				var all strings.Builder
				for _, file := range files {
					text, err := os.ReadFile(file)
					st.Must(t, err)
					all.Write(text)
				}
				return all.String()
			}

			wait.True(t, "nginx forwards requests", func() bool { return post(1) == http.StatusOK })
			st.Must(t, os.Remove(filepath.Join(dir, "tmp"))) // nginx logs this failure at the level crit
			st.Equal(t, "status without a place for the body", post(32<<10), http.StatusInternalServerError)
			node.Close()
			st.Equal(t, "status while the node is down", post(1), http.StatusBadGateway)

			wait.True(t, "the last request is logged", func() bool { return strings.Contains(readLogs(), " 502 ") })
			if logs := readLogs(); strings.Contains(logs, token) {
				t.Errorf("nginx logged the token:\n%s", logs)
			}
		})
	}
}
