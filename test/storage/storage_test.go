// Package storage contains black-box tests of data durability across crashes, database outages,
// upgrades and migrations.
package storage

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	_ "github.com/ncruces/go-sqlite3/driver" // the database/sql driver

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

type client struct {
	s     *server.Server
	http  *http.Client
	token string // empty for an unauthenticated caller
}

func clientOf(s *server.Server) client {
	return client{s: s, http: &http.Client{Timeout: wait.Limit}}
}

// do sends a request to the config endpoint and returns the status and body. The status is 0 if
// there is no response.
func (c client) do(ctx context.Context, method string, form url.Values) (int, string) {
	target := c.s.URL("/v1/cs/configs")
	var body io.Reader
	if method == http.MethodPost {
		body = strings.NewReader(form.Encode())
	} else {
		target += "?" + form.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, method, target, body)
	if err != nil {
		return 0, err.Error()
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	res, err := c.http.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer func() { _ = res.Body.Close() }()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		return 0, err.Error()
	}
	return res.StatusCode, string(b)
}

func (c client) publish(ctx context.Context, dataID, content string) (int, string) {
	return c.do(ctx, http.MethodPost, url.Values{"dataId": {dataID}, "group": {"G"}, "content": {content}})
}

// publishWithRetry is like publish, but retries on 503, which a cluster returns during a leader
// election.
func (c client) publishWithRetry(ctx context.Context, dataID, content string) (status int, body string) {
	_ = wait.Poll(ctx, func() error { // the caller checks the last response
		status, body = c.publish(ctx, dataID, content)
		if status == http.StatusServiceUnavailable {
			return errors.New(body)
		}
		return nil
	})
	return status, body
}

func (c client) get(ctx context.Context, dataID string) (int, string) {
	return c.do(ctx, http.MethodGet, url.Values{"dataId": {dataID}, "group": {"G"}})
}

func (c client) checkResponse(t *testing.T, what string, status int, body string, gotStatus int, got string) {
	t.Helper()
	if status != gotStatus || (body != "" && body != got) {
		t.Errorf("%s: %d %.200q, want %d %q", what, gotStatus, got, status, body)
	}
}

// During a database outage, reads succeed and writes fail with a clear 503, even after a server
// restart. The server recovers automatically when the database returns.
func TestDatabaseOutage(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	database.Each(t, testDatabaseOutage)
}

func testDatabaseOutage(t *testing.T, db database.Server) {
	t.Helper()
	s := server.Start(t, server.Options{Settings: db.Settings(db.Create("nacos"))})
	c, ctx := clientOf(s), t.Context()
	status, body := c.publish(ctx, "a", "one")
	c.checkResponse(t, "publish", 200, "true", status, body)
	unstorable, want, wantErr := strings.Repeat("x", 5<<20), http.StatusRequestEntityTooLarge, "smaller than 4194304 bytes (max_allowed_packet)"
	if database.Of(db) == database.PostgreSQL {
		unstorable, want, wantErr = "a\x00b", http.StatusInternalServerError, "unsupported characters" // Nacos returns 500 when a column rejects a value
	}
	status, body = c.publish(ctx, "a", unstorable)
	if status != want || !strings.Contains(body, wantErr) {
		t.Errorf("what the database does not take: %d %s", status, body)
	}
	wait.True(t, "the state is copied", func() bool { return strings.Contains(s.Log(), "created local copy of external database") })
	wait.True(t, "what was written since then is, too", func() bool { return isInLocalCopy(t, s, "a") })
	db.Kill()
	wait.True(t, "writes get 503", func() bool {
		status, body = c.publish(ctx, "a", "two")
		return status == http.StatusServiceUnavailable
	})
	if strings.Contains(body, "3306") || strings.Contains(body, "127.0.0.1") || strings.Contains(body, "nacos") {
		t.Errorf("the answer tells internals: %q", body)
	}
	status, body = c.get(ctx, "a")
	c.checkResponse(t, "read without the database", 200, "one", status, body)
	c.expect(t, "GET /v3/console/ext/overview", `"moreChanges":true`)
	wait.True(t, "the outage is noticed", func() bool { return strings.Contains(s.Log(), "external database is unavailable") })
	c.expect(t, "GET /v3/console/ext/overview", `"kind":"database_down"`) // long before the alarm fires

	s.Kill()
	s.Restart()
	status, body = c.get(ctx, "a")
	c.checkResponse(t, "read after a start without the database", 200, "one", status, body)
	status, _ = c.publish(ctx, "a", "two")
	c.checkResponse(t, "write after a start without the database", http.StatusServiceUnavailable, "", status, "")

	db.Restart()
	wait.True(t, "writes work again", func() bool {
		status, body = c.publish(ctx, "a", "three")
		return status == 200 && body == "true"
	})
	status, body = c.get(ctx, "a")
	c.checkResponse(t, "read", 200, "three", status, body)
}

// isInLocalCopy reports whether the server's local copy of the external database contains a config.
func isInLocalCopy(t *testing.T, s *server.Server, dataID string) bool {
	t.Helper()
	db, err := sql.Open("sqlite3", "file:"+filepath.Join(s.Dir, "mysql-copy.db")+"?mode=ro")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	var n int
	err = db.QueryRowContext(t.Context(), "SELECT COUNT(*) FROM config_info WHERE data_id = ?", dataID).Scan(&n)
	return err == nil && n == 1 // an error may mean that the database is busy
}

// Every acknowledged publish, with its history, must survive a kill of the server.
func TestAcknowledgedWritesSurviveKill(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	const writers = 8
	s := server.Start(t, server.Options{})
	c, ctx := clientOf(s), t.Context()
	version := make([]int, writers)
	for round := range need.Size(3, 10) {
		var wg sync.WaitGroup
		var acked atomic.Int64
		for w := range writers {
			wg.Go(func() {
				for v := version[w] + 1; ; v++ {
					if status, body := c.publish(ctx, fmt.Sprint("w", w), strconv.Itoa(v)); status != 200 || body != "true" {
						return
					}
					version[w] = v
					acked.Add(1)
				}
			})
		}
		enough := 20 + rand.Int64N(100) // kill at a random point
		wait.True(t, "publishes are answered", func() bool { return acked.Load() >= enough })
		s.Kill()
		wg.Wait()
		s.Restart()
		for w := range writers {
			_, body := c.get(ctx, fmt.Sprint("w", w))
			got, _ := strconv.Atoi(body)
			if got < version[w] || got > version[w]+1 {
				t.Fatalf("round %d, writer %d: %d is there, %d was answered", round, w, got, version[w])
			}
			version[w] = got
			if rows := historyCount(t, s, fmt.Sprint("w", w)); rows != got {
				t.Fatalf("round %d, writer %d: %d rows of history for version %d", round, w, rows, got)
			}
		}
	}
	t.Logf("versions %v", version)
}

func historyCount(t *testing.T, s *server.Server, dataID string) int {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL("/v1/cs/history?search=accurate&pageNo=1&pageSize=1&group=G&dataId="+dataID), http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(b), `"totalCount":`)
	n, err := strconv.Atoi(rest[:max(0, strings.IndexAny(rest, ",}"))])
	if err != nil {
		t.Fatalf("history: %s", b)
	}
	return n
}

// The migrate command copies rows from the embedded database to an external database. A server that
// starts on the external database suggests the command if embedded rows exist.
func TestMigrate(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	database.Each(t, testMigrate)
}

func testMigrate(t *testing.T, db database.Server) {
	t.Helper()
	s := server.Start(t, server.Options{})
	c, ctx := clientOf(s), t.Context()
	status, body := c.publish(ctx, "a", "one")
	c.checkResponse(t, "publish", 200, "true", status, body)
	s.Stop()
	set := db.Settings(db.Create("nacos"))
	on := server.Start(t, server.Options{Dir: s.Dir, Settings: set})
	on.Stop()
	if !strings.Contains(on.Log(), "pharos storage migrate") {
		t.Errorf("the start does not say that rows are left behind:\n%s", on.Log())
	}
	args := []string{"storage", "migrate", "--data", s.Dir}
	for k, v := range set {
		args = append(args, "--set", k+"="+v)
	}
	code, out := server.Run(t, nil, args...)
	if code != 0 || !strings.Contains(out, "1 configs") || strings.Contains(out, set["db.password.0"]+"@") {
		t.Fatalf("migrate: %d %s", code, out)
	}
	on.Restart()
	status, body = clientOf(on).get(ctx, "a")
	if status != 200 || body != "one" {
		t.Errorf("%d %q", status, body)
	}
}
