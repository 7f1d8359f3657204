// Package backup contains black-box tests of backups, restores and point-in-time restore.
package backup

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/operations/backup"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	password             = "first password"
	encryptionKeySetting = "pharos.config.encryption.key"
	ext                  = "/v3/console/ext"
)

type settingMap = map[string]string

// withEncryption merges the given settings into settings that enable encryption at rest.
func withEncryption(more ...settingMap) settingMap {
	key := base64.StdEncoding.EncodeToString([]byte("the key of the sample of backups"))
	all := settingMap{encryptionKeySetting: key, "nacos.core.auth.plugin.nacos.token.secret.key": key}
	for _, m := range more {
		maps.Copy(all, m)
	}
	return all
}

// adminSession is a test server with a logged-in administrator.
type adminSession struct {
	*server.Server

	t       *testing.T
	token   string
	backups client.Backups
}

func logIn(t *testing.T, s *server.Server) *adminSession {
	t.Helper()
	c, err := client.New(client.Options{Server: s.URL(""), User: "nacos", Password: password, HTTP: http.DefaultClient})
	st.Must(t, err)
	var token string
	wait.True(t, "a login", func() bool {
		token, _, err = c.Token(t.Context())
		return !errors.Is(err, client.ErrUnavailable)
	})
	st.Must(t, err)
	return &adminSession{s, t, token, c.Operations().Backups()}
}

func start(t *testing.T, set settingMap) *adminSession {
	t.Helper()
	return logIn(t, server.Start(t, server.Options{Settings: withEncryption(set, settingMap{"pharos.auth.admin.password": password})}))
}

// try sends a request such as "GET /path?a=b" and returns the status and body. The status is 0 if
// there is no response.
func (s *adminSession) try(line string) (int, string) {
	method, path, _ := strings.Cut(line, " ")
	form := ""
	if method == http.MethodPost || method == http.MethodPut {
		path, form, _ = strings.Cut(path, "?")
	}
	req, _ := http.NewRequest(method, s.URL(path), strings.NewReader(form))
	req.Header = http.Header{"Authorization": {"Bearer " + s.token}, "X-Console": {"1"}, "Content-Type": {"application/x-www-form-urlencoded"}}
	req.Header.Set("Long-Pulling-Timeout", strconv.FormatInt(wait.Limit.Milliseconds(), 10))
	req.Close = true // tests kill servers, so do not reuse connections
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer func() { _ = resp.Body.Close() }()
	b, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(b)
}

// do sends requests that must succeed and returns the last response body. It retries on 503, which
// occurs during a leader election.
func (s *adminSession) do(lines ...string) (body string) {
	s.t.Helper()
	for _, line := range lines {
		var status int
		wait.True(s.t, "an answer other than 503", func() bool {
			status, body = s.try(line)
			return status != http.StatusServiceUnavailable
		})
		if status != http.StatusOK {
			s.t.Fatalf("%.200s: %d %s", line, status, body)
		}
	}
	return body
}

const (
	configPath   = " /v1/cs/configs?tenant=shop&group=G&dataId="
	ordersQuery  = "?namespaceId=shop&serviceName=orders"
	instancePath = " /v1/ns/instance" + ordersQuery + "&ephemeral=false&ip=127.0.0.1&port=1"
)

// seed writes one record of every kind.
func (s *adminSession) seed() *adminSession {
	s.t.Helper()
	s.do("PUT /v1/ns/operator/switches?entry=check&value=false",
		"POST /v1/console/namespaces?customNamespaceId=shop&namespaceName=Shop&namespaceDesc=商店",
		"POST"+configPath+"app&content=old",
		"POST"+configPath+"app&content=canary: 秘密&type=yaml&appName=web&config_tags=b,a&desc=2030-01-02T03:04:05Z",
		"POST"+configPath+"app&content=gray&tag=blue",
		"POST"+configPath+"cipher-aes-db&content=AAAA&encryptedDataKey=wrapped",
		"POST /v1/cs/configs?group=G&dataId=app&content=public",
		"POST /v1/cs/capacity?tenant=shop&quota=7777",
		"POST /v1/ns/service"+ordersQuery+"&protectThreshold=0.3&metadata=team=a",
		"POST"+instancePath+"&weight=2&metadata=zone=a",
		"PUT"+instancePath+"&weight=3",
		"PUT /v1/ns/cluster"+ordersQuery+`&clusterName=DEFAULT&checkPort=9&useInstancePort4Check=false&healthChecker={"type":"NONE"}`,
		"PUT /v3/admin/governance/card"+ordersQuery+"&owner=ann",
		"PUT /v3/admin/governance/intention"+ordersQuery+"&allow=app:web",
		"POST /v3/admin/dns/zone?zone=corp.example",
		"POST /v3/admin/dns/record?zone=corp.example&name=db&type=TXT&value=hello",
		"POST /v1/auth/users?username=ann&password=second password",
		"POST /v1/auth/roles?username=ann&role=dev",
		"POST /v1/auth/permissions?role=dev&resource=shop:*:*&action=r",
		"PUT "+ext+"/namespace/policy?namespaceId=shop&protected=true")
	return s
}

// dumpShop returns the contents of the namespace "shop" as clients see them, without IDs and
// timestamps.
func (s *adminSession) dumpShop() string {
	s.t.Helper()
	all := s.read(configPath+"app&show=all", configPath+"app&tag=blue", configPath+"cipher-aes-db&show=all", " /v1/ns/service"+ordersQuery, instancePath,
		" /v3/admin/governance/intention"+ordersQuery, " /v1/console/namespaces?show=all&namespaceId=shop")
	return regexp.MustCompile(`"(id|\w+Time|createUser|revision|modified\w*)":[^,}]*`).ReplaceAllString(all, "")
}

// dumpAll returns everything that seed wrote, including IDs. Timestamps are truncated to seconds,
// the precision of MySQL.
func (s *adminSession) dumpAll() string {
	s.t.Helper()
	const page = "?search=accurate&pageNo=1&pageSize=99"
	all := s.dumpShop() + s.read(configPath+"app&show=all", " /v1/cs/configs?group=G&dataId=app", " /v1/cs/history"+page+"&tenant=shop&group=G&dataId=app",
		" /v1/cs/history?nid=1&tenant=shop&group=G&dataId=app", " /v1/ns/operator/switches", " /v3/admin/governance/card/history"+ordersQuery,
		" /v3/admin/dns/zone/export?zone=corp.example", " /v1/auth/roles"+page+"&username=ann", " /v1/auth/permissions"+page, " "+ext+"/namespace/policies")
	checkContains(s.t, all+s.do("GET /v1/cs/capacity?tenant=shop"), `"quota":7777`, `"healthCheckEnabled":false`)
	return regexp.MustCompile(`(:\d{10}|:\d\d\.)\d{3}`).ReplaceAllString(all, "$1")
}

func (s *adminSession) read(paths ...string) string {
	s.t.Helper()
	var all strings.Builder
	for _, path := range paths {
		fmt.Fprintln(&all, s.do("GET"+path))
	}
	return all.String()
}

// addBallast publishes a large config, so that a backup takes long enough to be interrupted.
func (s *adminSession) addBallast() {
	b := make([]byte, len(killDelays())<<16)
	_, _ = rand.Read(b)
	s.do(fmt.Sprintf("POST /v1/cs/configs?group=G&dataId=ballast&content=%x", b))
}

func (s *adminSession) downloadBackup() string {
	s.t.Helper()
	file := filepath.Join(s.t.TempDir(), "saved.zip")
	st.Must(s.t, os.WriteFile(file, []byte(s.do("GET "+ext+"/backups/file")), 0o600))
	return file
}

func (s *adminSession) createBackup() string {
	s.t.Helper()
	var response struct{ Data backup.File }
	st.Must(s.t, json.Unmarshal([]byte(s.do("POST "+ext+"/backups")), &response))
	return response.Data.Name
}

func commandArgs(dir string, set settingMap, args ...string) []string {
	for k, v := range set {
		args = append(args, "--set", k+"="+v)
	}
	return append(args, "--data", dir)
}

// restore runs "pharos storage restore" and checks that the output contains want.
func restore(t *testing.T, want, dir string, set settingMap, args ...string) {
	t.Helper()
	code, out := server.Run(t, nil, append([]string{"storage", "restore"}, commandArgs(dir, set, args...)...)...)
	if !strings.Contains(out, want) || (code == 0) != (want == "Restored") {
		t.Fatalf("restore: status %d, %s; want %q", code, out, want)
	}
}

// startFromBackup restores a backup into a new data directory and starts a server on it.
func startFromBackup(t *testing.T, set settingMap, args ...string) *adminSession {
	t.Helper()
	dir := t.TempDir()
	restore(t, "Restored", dir, withEncryption(set), args...)
	return logIn(t, server.Start(t, server.Options{Dir: dir, Settings: withEncryption(set)}))
}

func checkEqual[T any](t *testing.T, got, want T) {
	t.Helper()
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
}

func checkContains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is not in %s", part, text)
		}
	}
}
