package storage

import (
	"crypto/md5"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/inherited"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// A server on a database that was edited by hand for years serves every config with quiet listeners,
// also from its local copy, and accepts writes.
func TestInheritedDatabase(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	db := mariadb.Start(t)
	s := server.Start(t, server.Options{Settings: db.Settings(inherited.Load(db))})
	c := clientOf(s)
	c.token = c.login(t, "password="+inherited.Password)
	send := func(method, namespace, dataID, content string) (int, string) {
		return c.do(t.Context(), method, url.Values{"tenant": {namespace}, "group": {inherited.Group}, "dataId": {dataID}, "content": {content}})
	}
	configs := inherited.Configs()
	checkAll := func(when string) {
		t.Helper()
		for _, want := range configs {
			wantStatus := http.StatusOK
			if want.Content == "" { // an empty config reads as missing
				wantStatus = http.StatusNotFound
			}
			status, body := send(http.MethodGet, want.Namespace, want.DataID, "")
			c.checkResponse(t, when+", "+want.DataID, wantStatus, want.Content, status, body)
			if changed := c.poll(t, want); changed != "" {
				t.Errorf("%s, a listener with the current content is told of a change: %s", when, changed)
			}
		}
	}
	checkAll("after the start")

	for i := range configs {
		before := configs[i]
		configs[i].Content = `{"edited": true}`
		status, body := send(http.MethodPost, before.Namespace, before.DataID, configs[i].Content)
		c.checkResponse(t, "publish "+before.DataID, http.StatusOK, "true", status, body)
		if c.poll(t, before) == "" {
			t.Errorf("a listener is not told of the change to %s", before.DataID)
		}
	}
	if status, body := send(http.MethodPost, "", "App.yaml", "other"); status == http.StatusOK || !strings.Contains(body, "collation") {
		t.Errorf("publish App.yaml: %d %s", status, body)
	}
	send(http.MethodDelete, "", "App.yaml", "")
	checkAll("after the writes")

	status, body := c.send(t, apiRequest{method: http.MethodGet, path: "/v3/admin/core/doctor"})
	if status != http.StatusOK || !strings.Contains(body, `"check":"names_ignore_case"`) || !strings.Contains(body, `"check":"rows_unserved"`) {
		t.Errorf("doctor: %d %s", status, body)
	}

	c.checkCanaryIsPossibleCause(t)

	s.Stop()
	s.Restart()
	checkAll("after a restart")
	s.Stop()
	db.Kill()
	s.Restart()
	checkAll("without the database")
}

// checkCanaryIsPossibleCause stops a service after a canary publish, which has no history row.
func (c client) checkCanaryIsPossibleCause(t *testing.T) {
	t.Helper()
	const config, instance = "?group=G&dataId=application-dev.yml", "/v1/ns/instance?serviceName=orders&ip=127.0.0.1&port=80"
	send := func(method, target string) string {
		path, form, _ := strings.Cut(target, "?")
		status, body := c.send(t, apiRequest{method, path, form})
		if status != http.StatusOK {
			t.Fatalf("%s %s: %d %s", method, target, status, body)
		}
		return body
	}
	await := func(target, want string) {
		for deadline := time.Now().Add(90 * time.Second); ; time.Sleep(200 * time.Millisecond) {
			if body := send(http.MethodGet, target); strings.Contains(body, want) {
				return
			} else if time.Now().After(deadline) {
				t.Fatalf("%s lacks %s: %s", target, want, body)
			}
		}
	}
	var notified atomic.Bool
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "rolled back the rollout of config G/application-dev.yml") {
			notified.Store(true)
		}
	}))
	defer hook.Close()
	send(http.MethodPut, "/v3/admin/governance/alarm/receiver?name=ops&type=webhook&changes=configs&secretUrl="+hook.URL)
	send(http.MethodPost, "/v1/cs/configs"+config+"&content=good")
	send(http.MethodPost, instance)
	send(http.MethodGet, "/v1/cs/configs"+config)
	await("/v3/admin/governance/sla/list", `"state":"up"`)
	send(http.MethodPost, "/v3/console/ext/config/publish"+config+"&groupName=G&expect=any&content=bad&betaIps=127.0.0.1")
	send(http.MethodDelete, instance)
	await("/v3/admin/governance/alarm/cause?serviceName=orders", `"undoLink":"/ns/public/configs/G/application-dev.yml?tab=gray"`)
	send(http.MethodDelete, "/v1/cs/configs"+config+"&beta=true")
	await("/v3/admin/governance/alarm/cause?serviceName=orders", `"undone":true`)
	for _, ips := range []string{"127.0.0.2", "127.0.0.3"} {
		send(http.MethodPost, "/v3/console/ext/config/publish"+config+"&groupName=G&expect=any&content=private&betaIps="+ips)
	}
	send(http.MethodPost, "/v3/console/ext/config/gray/promote"+config+"&groupName=G&expect=any&name=beta")
	wait.True(t, "the notification of the rollback", notified.Load)
	history := send(http.MethodGet, "/v3/console/ext/timeline?name=application-dev.yml")
	for text, want := range map[string]int{`"part":"beta"`: 5, `"promoted":true`: 1, "private": 0} {
		if got := strings.Count(history, text); got != want {
			t.Errorf("the change history has %s %d times, want %d: %s", text, got, want, history)
		}
	}
}

// poll asks whether a listener that holds the given content must fetch the config, without waiting
// for a change. It returns "" if the listener is up to date.
func (c client) poll(t *testing.T, held inherited.Config) string {
	t.Helper()
	line := fmt.Sprintf("%s\x02%s\x02%x", held.DataID, inherited.Group, md5.Sum([]byte(held.Content)))
	if held.Namespace != "" {
		line += "\x02" + held.Namespace
	}
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, c.s.URL("/v1/cs/configs/listener"), strings.NewReader(url.Values{"Listening-Configs": {line + "\x01"}}.Encode()))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("Long-Pulling-Timeout", "30000")
	req.Header.Set("Long-Pulling-Timeout-No-Hangup", "true")
	res, err := c.http.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		t.Fatalf("listen: %d %s %v", res.StatusCode, body, err)
	}
	return strings.TrimSpace(string(body))
}
