package integrations

import (
	"archive/zip"
	"bytes"
	"context"
	"fmt"
	"io"
	"mime/multipart"
	"net"
	"net/http"
	"net/url"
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

// codeBlocks returns the code blocks in a language from the section of a manual page whose
// heading starts with heading.
func codeBlocks(t *testing.T, page, heading, language string) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/" + page)
	st.Must(t, err)
	_, section, _ := strings.Cut(string(text), "\n## "+heading)
	section, _, _ = strings.Cut(section, "\n## ")
	var code strings.Builder
	for _, m := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(section, -1) {
		code.WriteString(m[1])
	}
	if code.Len() == 0 {
		t.Fatalf("docs/%s has no %s block under %q", page, language, heading)
	}
	return code.String()
}

// startNginx runs the manual's nginx configuration on port, in front of three local nodes.
// If certDir is empty, it disables TLS as the manual describes.
func startNginx(t *testing.T, port int, nodes []int, certDir string) {
	t.Helper()
	program, dir := need.Program(t, "nginx"), t.TempDir()
	module := filepath.Join(filepath.Dir(program), "../lib/nginx/modules/ngx_stream_module.so")
	if _, err := os.Stat(module); err != nil {
		need.Missing(t, "the stream module of nginx (apt-get install libnginx-mod-stream)")
	}
	conf := codeBlocks(t, "production.md", "Load balancer", "nginx")
	if certDir == "" {
		conf = regexp.MustCompile(`(?m)^ *ssl_.*\n| ssl\b`).ReplaceAllString(conf, "")
	}
	edits := []string{
		"user www-data;", "daemon off; master_process off; pid nginx.pid;",
		"include /etc/nginx/modules-enabled/*.conf;", "load_module " + module + ";",
		"\nhttp {", "\nhttp { client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;",
		"/var/log/nginx/error.log", "stderr", "/var/log/nginx", dir, "/etc/nginx/tls", certDir,
		"listen 8848", "listen " + loopback(port), "listen 9848", "listen " + loopback(port+grpcOffset),
	}
	for i, node := range nodes {
		edits = append(edits, fmt.Sprintf("10.0.0.%d:8848", i+1), loopback(node), fmt.Sprintf("10.0.0.%d:9848", i+1), loopback(node+grpcOffset))
	}
	conf = strings.NewReplacer(edits...).Replace(conf)
	if strings.Count(conf, "server 127.0.0.1:") != len(regexp.MustCompile(`\bserver [^{]`).FindAllString(conf, -1)) {
		t.Fatalf("an upstream server is not local:\n%s", conf)
	}
	st.Must(t, os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(conf), 0o600))
	server.Spawn(t, dir, program, "-p", dir, "-c", "nginx.conf")
	wait.Eventually(t, func() error {
		c, err := new(net.Dialer).DialContext(t.Context(), "tcp", loopback(port))
		if err != nil {
			return err
		}
		return c.Close()
	})
}

// proxyClient sends requests to nginx from the source address ip.
type proxyClient struct {
	port int
	ip   string
}

// do returns the response body. header holds pairs of a name and a value.
func (c proxyClient) do(ctx context.Context, method, path, body string, header ...string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+loopback(c.port)+"/nacos"+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for i := 0; i+1 < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(c.ip)}}
	client := &http.Client{Transport: &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}, Timeout: 2 * wait.Limit}
	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, text)
	}
	return string(text), err
}

// expect repeats a request until its response contains want.
func (c proxyClient) expect(t *testing.T, want, method, path, body string, header ...string) {
	t.Helper()
	wait.Eventually(t, func() error {
		got, err := c.do(t.Context(), method, path, body, header...)
		if err == nil && !strings.Contains(got, want) {
			err = fmt.Errorf("%s %s returned %s, want %s", method, path, got, want)
		}
		return err
	})
}

// poll listens for the creation of a config.
func (c proxyClient) poll(ctx context.Context, dataID string, seconds int) (string, error) {
	return c.do(ctx, http.MethodPost, "/v1/cs/configs/listener", "Listening-Configs="+url.QueryEscape(dataID+"\x02G\x02\x01"),
		"Long-Pulling-Timeout", strconv.Itoa(seconds*1000), "X-Forwarded-For", "127.9.9.9")
}

// importForm returns a multipart form with an archive of n configs of 64 KB each.
func importForm(t *testing.T, n int) (body, contentType string) {
	t.Helper()
	var buf bytes.Buffer
	form := multipart.NewWriter(&buf)
	file, err := form.CreateFormFile("file", "configs.zip")
	st.Must(t, err)
	archive := zip.NewWriter(file)
	for i := range n {
		entry, err := archive.CreateHeader(&zip.FileHeader{Name: fmt.Sprintf("G/large-%d.txt", i), Method: zip.Store})
		st.Must(t, err)
		_, err = entry.Write(bytes.Repeat([]byte("x"), 64<<10))
		st.Must(t, err)
	}
	st.Must(t, archive.Close())
	st.Must(t, form.Close())
	return buf.String(), form.FormDataContentType()
}

// TestNginx checks the HTTP half of the manual's configuration. TestJavaOverTLS covers gRPC, and
// test/console-ui/nginx.test.mjs covers the console.
func TestNginx(t *testing.T) {
	t.Parallel()
	need.Program(t, "nginx")
	settings := map[string]string{"nacos.core.auth.enabled": "false", "nacos.core.protocol.raft.data.election_timeout_ms": "2000"}
	nodes := server.StartCluster(t, 3, server.ClusterOptions{Settings: settings}).Nodes
	port := server.FreePort(t)
	startNginx(t, port, []int{nodes[0].Port, nodes[1].Port, nodes[2].Port}, "")
	client := proxyClient{port, "127.0.0.9"}

	t.Run("a long poll shows the client address and receives a change", func(t *testing.T) {
		changed := make(chan string, 1)
		go func() {
			body, err := client.poll(t.Context(), "polled", 120)
			changed <- fmt.Sprint(body, err)
		}()
		client.expect(t, `"127.0.0.9"`, http.MethodGet, "/v1/cs/configs/listener?dataId=polled&group=G", "")
		client.expect(t, "true", http.MethodPost, "/v1/cs/configs", "dataId=polled&group=G&content=1")
		st.Equal(t, "poll result", wait.Receive(t, "the poll result", changed), "polled%02G%01\n<nil>")
		client.expect(t, `"srcIp":"127.0.0.9"`, http.MethodGet, "/v1/cs/history?search=accurate&dataId=polled&group=G", "")
	})
	t.Run("a long poll outlasts the default timeout of nginx", func(t *testing.T) {
		need.Long(t)
		_, err := client.poll(t.Context(), "unchanged", 65)
		st.Must(t, err)
	})
	t.Run("an import and a URL exceed the default limits of nginx", func(t *testing.T) {
		n := need.Size(32, 1000)
		body, contentType := importForm(t, n)
		got, err := client.do(t.Context(), http.MethodPost, "/v1/cs/configs?import=true&policy=OVERWRITE", body, "Content-Type", contentType)
		if err != nil || !strings.Contains(got, fmt.Sprintf(`"succCount":%d`, n)) {
			t.Errorf("import returned %s, %v; want %d imported configs", got, err, n)
		}
		client.expect(t, "true", http.MethodPost, "/v1/cs/configs?dataId=long&group=G&content="+strings.Repeat("x", 20<<10), "")
	})
	t.Run("every client can read while a node is down", func(t *testing.T) {
		nodes[0].Kill()
		for i := range 30 {
			other := proxyClient{port, fmt.Sprint("127.0.0.", 10+i)}
			_, err := other.do(t.Context(), http.MethodGet, "/v1/cs/configs?dataId=polled&group=G", "")
			st.Must(t, err)
		}
	})
}
