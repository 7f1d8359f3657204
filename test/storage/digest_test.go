package storage

import (
	"crypto/md5"
	"database/sql"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// lastColumnRelease is the last release that served the md5 column instead of the content's MD5.
const lastColumnRelease = "0250c2ae"

func md5Of(content string) string { return fmt.Sprintf("%x", md5.Sum([]byte(content))) }

// awaitServed waits until the server returns the given content and MD5 for the config "a".
func awaitServed(t *testing.T, s *server.Server, content, digest string) {
	t.Helper()
	wait.Equal(t, "content and MD5", content+" "+digest, func() string {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL("/v1/cs/configs?dataId=a&group=G"), http.NoBody)
		if err != nil {
			return err.Error()
		}
		res, err := clientOf(s).http.Do(req)
		if err != nil {
			return err.Error()
		}
		defer func() { _ = res.Body.Close() }()
		body, _ := io.ReadAll(res.Body) // a truncated body does not match
		return string(body) + " " + res.Header.Get("Content-MD5")
	})
}

func publishA(t *testing.T, s *server.Server, content string) {
	t.Helper()
	status, body := clientOf(s).publishWithRetry(t.Context(), "a", content)
	clientOf(s).checkResponse(t, "publish", http.StatusOK, "true", status, body)
}

func setContent(t *testing.T, db *sql.DB, content string) {
	t.Helper()
	if _, err := db.ExecContext(t.Context(), "UPDATE config_info SET content = ?", content); err != nil {
		t.Fatal(err)
	}
}

// A restart or a cache reload finds content that was edited with SQL, and so does the local copy.
func TestContentEditedWithSQL(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	db := mariadb.Start(t)
	name := db.Create("nacos")
	s := server.Start(t, server.Options{Settings: db.Settings(name)})
	publishA(t, s, "one")
	setContent(t, db.DB(name), "two")
	if status, body := clientOf(s).send(t, apiRequest{"POST", "/v1/cs/ops/localCache", ""}); status != http.StatusOK {
		t.Fatal(status, body)
	}
	awaitServed(t, s, "two", md5Of("two"))
	s.Stop()
	setContent(t, db.DB(name), "six")
	s.Restart()
	clientOf(s).checkContent(t, "a", "six")
	s.Stop()
	db.Kill()
	s.Restart()
	awaitServed(t, s, "six", md5Of("six"))
}

// upgradeAll stops all nodes, and starts them with the current binary.
func upgradeAll(t *testing.T, c *server.Cluster) {
	t.Helper()
	for _, s := range c.Nodes {
		if s.Running() {
			s.Stop()
		}
		s.Change(func(o *server.Options) { o.Binary = server.Binary(t) })
	}
	for _, s := range c.Nodes {
		s.Launch()
	}
	for _, s := range c.Nodes {
		s.WaitReady(wait.Limit)
		s.WaitMembers(len(c.Nodes))
	}
}

// checkNodesAgree runs the consistency check on every node.
func checkNodesAgree(t *testing.T, c *server.Cluster) {
	t.Helper()
	for _, s := range c.Nodes {
		if status, body := clientOf(s).send(t, apiRequest{"GET", "/v3/console/ext/cluster/compared", ""}); status != http.StatusOK || !strings.Contains(body, `"items":[]`) {
			t.Fatalf("%s: %d %s", s.Addr(), status, body)
		}
	}
}

// The replicas of an embedded database correct their stale MD5s together after the upgrade.
func TestUpgradeCorrectsEmbeddedDigests(t *testing.T) {
	t.Parallel()
	need.Long(t)
	c := server.StartCluster(t, 3, server.ClusterOptions{Binary: server.Release(t, lastColumnRelease)})
	publishA(t, c.Nodes[0], "one")
	for _, s := range c.Nodes {
		awaitServed(t, s, "one", md5Of("one"))
		db, err := sql.Open("sqlite3", "file:"+filepath.Join(s.Dir, "pharos.db")+"?_pragma=busy_timeout(5000)")
		if err != nil {
			t.Fatal(err)
		}
		setContent(t, db, "two") // as after a restore from an external database
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
	}
	upgradeAll(t, c)
	for _, s := range c.Nodes {
		awaitServed(t, s, "two", md5Of("two"))
	}
	checkNodesAgree(t, c)
}

// With an external database, an upgraded node serves the right MD5 immediately.
func TestUpgradeWithStaleColumn(t *testing.T) {
	t.Parallel()
	need.Long(t)
	db := mariadb.Start(t)
	name := db.Create("nacos")
	c := server.StartCluster(t, 3, server.ClusterOptions{Binary: server.Release(t, lastColumnRelease), Settings: db.Settings(name)})
	publishA(t, c.Nodes[0], "one")
	for _, s := range c.Nodes {
		awaitServed(t, s, "one", md5Of("one"))
	}
	setContent(t, db.DB(name), "two")
	upgradeAll(t, c)
	for _, s := range c.Nodes {
		awaitServed(t, s, "two", md5Of("two"))
	}
	checkNodesAgree(t, c)
}
