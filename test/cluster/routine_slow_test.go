//go:build linux

package cluster

import (
	"archive/zip"
	"bytes"
	"context"
	"fmt"
	"maps"
	"mime/multipart"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	permissionCount = 10000
	forgottenUser   = "forgotten" // its client repeats a wrong password
)

// TestSlowDatabase checks that a database that is slow for all nodes, or down, causes no stale read and no
// accepted revocation. Writes can fail.
func TestSlowDatabase(t *testing.T) {
	t.Parallel()
	t.Run("100 ms", func(t *testing.T) { startSlowSite(t).slowDown(100*time.Millisecond, need.Size[int64](18, 150)) })
	t.Run("400 ms", func(t *testing.T) {
		need.Long(t)
		startSlowSite(t).slowDown(400*time.Millisecond, 60)
	})
	t.Run("rolling restart in an outage", func(t *testing.T) {
		need.Long(t)
		startSlowSite(t).restartInOutage()
	})
	t.Run("import", func(t *testing.T) {
		need.Long(t)
		s := startSlowSite(t)
		s.perform("an import", s.importConfigs)
	})
}

// slowSite is an nginxSite whose nodes share one link to a database with many permissions.
type slowSite struct {
	nginxSite

	db           database.Server
	link         *databaseLink
	deniedLogins atomic.Int64
}

func startSlowSite(t *testing.T) *slowSite {
	t.Helper()
	s := &slowSite{t: t, db: database.MySQL.Start(t)}
	settings := map[string]string{"nacos.core.auth.enabled": "true", "pharos.auth.admin.password": adminPassword}
	maps.Copy(settings, s.db.Settings(s.db.Create(databaseName)))
	s.link = startDatabaseLink(t, settings)
	s.nodes = server.NewCluster(t, siteSize, server.ClusterOptions{Settings: settings}).Nodes
	s.startAll()
	s.addPermissions()
	t.Cleanup(s.repeat(s.sendWrongPassword))
	return s
}

// addPermissions inserts the permissions with SQL, and waits until every node has loaded them.
func (s *slowSite) addPermissions() {
	ctx, first := s.t.Context(), direct(s.nodes[0])
	if r := first.callPatiently(ctx, http.MethodPost, "/v1/auth/users", values("username", forgottenUser, "password", adminPassword), s.logIn("nacos")...); !r.ok() {
		s.t.Fatalf("failed to create a user: %s", r)
	}
	rows := make([]string, permissionCount)
	for i := range rows {
		rows[i] = fmt.Sprintf("('team-%d', 'space-%d:*:*', 'r')", i/5, i)
	}
	db := s.db.DB(databaseName)
	defer func() { _ = db.Close() }()
	for _, statement := range []string{
		"INSERT INTO permissions (role, resource, action) VALUES " + strings.Join(rows, ","),
		"INSERT INTO roles (username, role) VALUES ('" + forgottenUser + "', 'team-0')",
	} {
		_, err := db.ExecContext(ctx, statement)
		noError(s.t, err)
	}
	bearer := s.logIn(forgottenUser)
	for _, n := range s.nodes {
		wait.Equal(s.t, "a read with an inserted permission", http.StatusNotFound, func() int {
			return direct(n).callPatiently(ctx, http.MethodGet, "/v1/cs/configs", values("dataId", "absent", "group", group, "tenant", "space-0"), bearer...).status
		})
	}
}

// logIn returns the Authorization header of a user.
func (s *slowSite) logIn(user string) []string {
	r := direct(s.nodes[0]).callPatiently(s.t.Context(), http.MethodPost, "/v1/auth/login", values("username", user, "password", adminPassword))
	_, rest, found := strings.Cut(r.body, `"accessToken":"`)
	if !found {
		s.t.Fatalf("failed to log in as %s: %s", user, r)
	}
	token, _, _ := strings.Cut(rest, `"`)
	return []string{"Authorization", "Bearer " + token}
}

// repeat calls round a few times per second, until the returned function is called.
func (s *slowSite) repeat(round func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for ; ctx.Err() == nil; pause(ctx, 200*time.Millisecond) {
			round(ctx)
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

func (s *slowSite) sendWrongPassword(ctx context.Context) {
	for _, n := range s.nodes {
		switch r := direct(n).call(ctx, http.MethodPost, "/v1/auth/login", values("username", forgottenUser, "password", "an-old-password")); {
		case r.ok():
			s.t.Errorf("%s accepts a wrong password", n.Addr())
		case r.status >= http.StatusBadRequest && r.status < http.StatusInternalServerError:
			s.deniedLogins.Add(1)
		}
	}
}

// awaitChecks waits for count further checked reads, checked revocations and denied logins. Failed requests
// do not count, so a cluster that only returns errors fails the test.
func (s *slowSite) awaitChecks(count int64) {
	before, logins := s.checker.Checks(), s.deniedLogins.Load()
	const step = 6 // each step has its own time limit
	for want := min(step, count); want < count+step; want += step {
		wait.Eventually(s.t, func() error {
			now := s.checker.Checks()
			reads, revocations, denied := now.Reads-before.Reads, now.Revocations-before.Revocations, s.deniedLogins.Load()-logins
			if min(reads, revocations, denied) < want {
				return fmt.Errorf("got %d checked reads, %d checked revocations and %d denied logins, want %d of each", reads, revocations, denied, want)
			}
			return nil
		})
	}
}

func (s *slowSite) slowDown(latency time.Duration, checks int64) {
	name := fmt.Sprint(latency, " of latency")
	defer s.evaluate(name)()
	defer s.link.slowDown(latency)()
	noError(s.t, s.checker.AwaitRound(s.t.Context())) // the checks below follow slow writes
	s.awaitChecks(checks)
	s.expectNoStaleResponses(name)
}

// restartInOutage lets a stopped node miss a publish and two revocations. It then kills the database, starts
// that node, and restarts each node.
func (s *slowSite) restartInOutage() {
	const name, checksPerRestart = "a rolling restart in an outage", 60
	defer s.evaluate(name)()
	change, err := s.checker.PrepareChange(s.t.Context())
	noError(s.t, err)
	missing := s.nodes[siteSize-1]
	missing.StopPatiently()
	noError(s.t, change.Apply(s.t.Context()))
	defer s.repeat(func(ctx context.Context) { _ = change.Check(ctx) })() // a failure is among the anomalies
	s.db.Kill()
	for _, n := range append([]*server.Server{missing}, s.nodes...) {
		if n.Running() {
			n.StopPatiently()
		}
		n.Restart()
		s.nginx.awaitUse(s.nodes)
		s.awaitChecks(checksPerRestart)
		s.expectNoStaleResponses(name)
	}
	s.db.Restart()
	noError(s.t, s.checker.AwaitRound(s.t.Context()))
	s.awaitChecks(checksPerRestart)
}

// importConfigs imports more content than a node sends to its peers, so that they read it from the database.
func (s *slowSite) importConfigs() {
	const count, size = 2000, 8 << 10
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	part, err := form.CreateFormFile("file", "configs.zip")
	noError(s.t, err)
	archive := zip.NewWriter(part)
	for i := range count {
		file, err := archive.CreateHeader(&zip.FileHeader{Name: fmt.Sprint("IMPORTED/config-", i), Method: zip.Deflate})
		noError(s.t, err)
		_, err = fmt.Fprintf(file, "%0*d", size, i)
		noError(s.t, err)
	}
	noError(s.t, archive.Close())
	noError(s.t, form.Close())
	header := append(s.logIn("nacos"), "Content-Type", form.FormDataContentType())
	r := direct(s.nodes[0]).send(s.t.Context(), wait.Limit, http.MethodPost, "/v1/cs/configs?import=true&policy=OVERWRITE", &body, header...)
	if !strings.Contains(r.body, fmt.Sprint(`"succCount":`, count)) {
		s.t.Errorf("failed to import: %s", r)
	}
}
