//go:build linux

package cluster

import (
	"archive/zip"
	"bufio"
	"bytes"
	"crypto/md5"
	"fmt"
	"io"
	"maps"
	"mime/multipart"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// unjoinedSite has two ready nodes, and an empty node that they cannot reach, so it never becomes ready.
type unjoinedSite struct {
	t               *testing.T
	ready, unjoined *node
	all             []*server.Server
	admin           []string // the administrator's Authorization header
}

func startUnjoinedSite(t *testing.T, kind database.Kind) *unjoinedSite {
	t.Helper()
	settings := map[string]string{"nacos.core.auth.enabled": "true", "pharos.auth.admin.password": adminPassword}
	if kind != "" {
		db := kind.Start(t)
		maps.Copy(settings, db.Settings(db.Create(databaseName)))
	}
	c := server.NewCluster(t, 3, server.ClusterOptions{Settings: settings, Known: []string{"127.0.0.1", "127.0.0.1", "127.1.0.3"}})
	c.LaunchWithoutRest(2)
	c.Nodes[2].Launch()
	for _, n := range c.Nodes[:2] {
		n.WaitReady(wait.Limit)
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	s := &unjoinedSite{t: t, ready: &node{Server: c.Nodes[0], client: client}, unjoined: &node{Server: c.Nodes[2], client: client}, all: c.Nodes}
	wait.True(t, "a login through the unjoined node succeeds", func() bool {
		r := s.unjoined.callPatiently(t.Context(), http.MethodPost, "/v1/auth/login", values("username", "nacos", "password", adminPassword))
		_, rest, _ := strings.Cut(r.body, `"accessToken":"`)
		token, _, _ := strings.Cut(rest, `"`)
		s.admin = []string{"Authorization", "Bearer " + token}
		return r.ok()
	})
	return s
}

// expect sends a request as the administrator, and checks its status and a part of its body.
func (s *unjoinedSite) expect(n *node, method, path string, status int, text string) {
	s.t.Helper()
	r := n.send(s.t.Context(), wait.Limit, method, path, http.NoBody, s.admin...)
	if r.status != status || !strings.Contains(r.body, text) {
		s.t.Errorf("%s %s: %s, want %d with %q", method, path, r, status, text)
	}
}

// open sends a raw request from the address 127.1.0.9, and returns its connection.
func (s *unjoinedSite) open(n *node, line, headers, body string) *bufio.Reader {
	s.t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 1, 0, 9)}}
	c, err := dialer.DialContext(s.t.Context(), "tcp", n.Addr())
	noError(s.t, err)
	s.t.Cleanup(func() { _ = c.Close() })
	_, err = fmt.Fprintf(c, "%s HTTP/1.0\r\nAuthorization: %s\r\n%sContent-Length: %d\r\n\r\n%s", line, s.admin[1], headers, len(body), body)
	noError(s.t, err)
	return bufio.NewReader(c)
}

func (s *unjoinedSite) readAll(r io.Reader) string {
	s.t.Helper()
	b, err := io.ReadAll(r)
	noError(s.t, err)
	return string(b)
}

const relayedConfig = "/v1/cs/configs?dataId=lamp&group=G"

// startPolls sends long polls to the unjoined node, and waits until the ready nodes hold them.
func (s *unjoinedSite) startPolls(count int, content string) (polls []*bufio.Reader) {
	s.t.Helper()
	for i := range count {
		headers := fmt.Sprintf("Content-Type: application/x-www-form-urlencoded\r\nLong-Pulling-Timeout: 600000\r\nClient-AppName: app-%d\r\n", i) +
			"Pharos-Relayed: remote=192.0.2.1:1&proto=HTTP/1.1&reason=holder\r\n" // forged
		body := fmt.Sprintf("Listening-Configs=lamp%%02G%%02%x%%01", md5.Sum([]byte(content)))
		polls = append(polls, s.open(s.unjoined, "POST /nacos/v1/cs/configs/listener", headers, body))
	}
	wait.Equal(s.t, "listeners at the client's own address", fmt.Sprintf(`"listeners":%d`, count), func() string {
		r := s.ready.callPatiently(s.t.Context(), http.MethodGet, "/v3/console/ext/config?groupName=G&dataId=lamp", nil, s.admin...)
		return regexp.MustCompile(`"listeners":\d+`).FindString(r.body)
	})
	s.expect(s.ready, http.MethodGet, "/v1/cs/configs/listener?dataId=lamp&group=G", http.StatusOK, `{"127.1.0.9":`)
	return polls
}

func TestUnreadyNodeRelays(t *testing.T) {
	needIdleMachine(t)
	t.Parallel()
	for name, kind := range map[string]database.Kind{"embedded": "", "MariaDB": database.MariaDB} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startUnjoinedSite(t, kind)
			s.expect(s.unjoined, http.MethodGet, "/v1/console/health/readiness", http.StatusInternalServerError, "has not caught up")
			s.expect(s.unjoined, http.MethodPost, "/v1/ns/instance?serviceName=hall&ip=127.0.0.7&port=9&ephemeral=false", http.StatusOK, "ok")
			s.expect(s.unjoined, http.MethodPost, relayedConfig+"&content=on", http.StatusOK, "true")
			for _, n := range s.all[:2] {
				ready := &node{Server: n, client: s.ready.client}
				wait.True(t, "a ready node has the config", func() bool {
					return ready.callPatiently(t.Context(), http.MethodGet, relayedConfig, nil, s.admin...).body == "on"
				})
			}
			s.expect(s.unjoined, http.MethodGet, "/v1/ns/instance/list?serviceName=hall", http.StatusOK, "127.0.0.7")
			s.expect(s.unjoined, http.MethodHead, relayedConfig, http.StatusOK, "")
			if r := s.unjoined.callPatiently(t.Context(), http.MethodGet, relayedConfig, nil); r.status != http.StatusForbidden {
				t.Errorf("a read without credentials: %s", r)
			}
			s.checkSameResponse()
			if r := s.unjoined.callPatiently(t.Context(), http.MethodGet, relayedConfig, nil, traceRelay, "1"); !r.relayed {
				t.Errorf("a traced response is not marked as relayed: %s", r)
			}
			s.checkUpload()

			polls := s.startPolls(300, "on")
			s.expect(s.unjoined, http.MethodPost, relayedConfig+"&content=off", http.StatusOK, "true")
			for _, poll := range polls {
				if response := s.readAll(poll); !strings.Contains(response, "lamp%02G%01") {
					t.Fatalf("a long poll ended with %q", response)
				}
			}
			s.checkStop()
		})
	}
}

// checkSameResponse compares the bytes of a relayed and a direct response, whose header names SDKs rely on.
func (s *unjoinedSite) checkSameResponse() {
	s.t.Helper()
	lines := func(n *node) []string {
		all := strings.Split(s.readAll(s.open(n, "GET /nacos"+relayedConfig, "", "")), "\r\n")
		return slices.Sorted(slices.Values(slices.DeleteFunc(all, func(line string) bool { return strings.HasPrefix(line, "Date:") })))
	}
	if relayed, direct := lines(s.unjoined), lines(s.ready); !slices.Equal(relayed, direct) {
		s.t.Errorf("the relayed response is\n%q\nwant\n%q", relayed, direct)
	}
}

func (s *unjoinedSite) checkUpload() {
	s.t.Helper()
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	file, err := form.CreateFormFile("file", "configs.zip")
	noError(s.t, err)
	archive := zip.NewWriter(file)
	for i := range 8 {
		entry, err := archive.CreateHeader(&zip.FileHeader{Name: fmt.Sprint("G/imported-", i), Method: zip.Store})
		noError(s.t, err)
		_, err = io.WriteString(entry, strings.Repeat("x", 50_000))
		noError(s.t, err)
	}
	noError(s.t, archive.Close())
	noError(s.t, form.Close())
	r := s.unjoined.send(s.t.Context(), wait.Limit, http.MethodPost, "/v1/cs/configs?import=true", &body, append(s.admin, "Content-Type", form.FormDataContentType())...)
	if !strings.Contains(r.body, `"succCount":8`) {
		s.t.Errorf("an import: %s", r)
	}
}

// checkStop stops the unjoined node while it relays a long poll and an event stream.
func (s *unjoinedSite) checkStop() {
	s.t.Helper()
	poll := s.startPolls(1, "off")[0]
	events := s.open(s.unjoined, "GET /nacos/v3/console/ext/events", "", "")
	for line := ""; line != "event: hello\n"; {
		var err error
		line, err = events.ReadString('\n')
		noError(s.t, err)
	}
	s.unjoined.Stop()
	if response := s.readAll(poll); !strings.HasPrefix(response, "HTTP/1.0 200") {
		s.t.Errorf("the long poll ended with %q", response)
	}
	if log := s.unjoined.Log(); strings.Contains(log, "shutdown timed out") {
		s.t.Errorf("the relayed requests held up the stop:\n%s", log)
	}
}

func TestEmptyNodeDeniesNoValidToken(t *testing.T) {
	t.Parallel()
	s := startUnjoinedSite(t, "")
	s.expect(s.unjoined, http.MethodGet, "/v1/core/cluster/self", http.StatusServiceUnavailable, "has not received the cluster")
	for _, n := range s.all[:2] {
		n.Stop()
	}
	for _, path := range []string{"/v1/console/namespaces", "/v1/auth/users?pageNo=1&pageSize=1", relayedConfig} {
		s.expect(s.unjoined, http.MethodGet, path, http.StatusServiceUnavailable, "")
	}
	s.expect(s.unjoined, http.MethodPost, "/v1/auth/login?username=nacos&password="+adminPassword, http.StatusServiceUnavailable, "")
}
