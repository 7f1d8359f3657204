package review

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/mariadb"
	"github.com/pharos-registry/pharos/test/server"
	"github.com/pharos-registry/pharos/test/wait"
)

const (
	requireReview = "PUT " + drafts + "/policy?namespaceId=prod"
	askDoctor     = "GET /v3/admin/core/doctor"
	app           = "/v1/cs/configs?tenant=prod&group=G&dataId=app"
)

// wipe stops a server and empties its data directory.
func wipe(t *testing.T, s *server.Server) {
	t.Helper()
	s.Stop()
	must(t, os.RemoveAll(s.Dir))
	must(t, os.Mkdir(s.Dir, 0o700))
}

func lostNothing(t *testing.T, s *server.Server) {
	t.Helper()
	s.Stop() // it has judged by then
	if strings.Contains(s.Log(), "--keep-mysql") {
		t.Errorf("a false alarm:\n%s", s.Log())
	}
}

func TestDraftSurvivesTheMoveToMySQL(t *testing.T) {
	t.Parallel()
	db, s := mariadb.Start(t), server.Start(t, server.Options{})
	admin, bob := team(t, s)
	admin.want("POST "+app+"&content=old", "^200")
	admin.want(requireReview, "^200")
	id := bob.want("POST /v3/admin/cs/config/propose?namespaceId=prod&groupName=G&dataId=app&content=new", draftID)
	s.Stop()
	set, args := db.Settings(db.Create("nacos")), []string{"migrate", "--data", s.Dir}
	for k, v := range set {
		args = append(args, "--set", k+"="+v)
	}
	for _, run := range []struct {
		args []string
		want string
	}{{args, "over: 1 configs"}, {args, "nothing was copied"}, {append(args, "--again"), "there: 1 configs"}} {
		if code, out := server.Run(t, nil, run.args...); code != 0 || !strings.Contains(out, run.want) {
			t.Fatalf("migrate: %d %s, want %s", code, out, run.want)
		}
	}
	s.Change(func(o *server.Options) { o.Settings = set })
	s.Restart()
	admin.want("POST "+drafts+"/approve?draftId="+id, `"applied"`)
}

func TestLostDirectoryIsTold(t *testing.T) {
	t.Parallel()
	db := mariadb.Start(t)
	set := db.Settings(db.Create("nacos"))
	s := server.Start(t, server.Options{Settings: set})
	admin, _ := team(t, s)
	admin.want(requireReview, "^200")
	wipe(t, s)
	lostNothing(t, server.Start(t, server.Options{Settings: set}))

	for range 2 { // a restart does not silence it
		s.Restart()
		admin = admin.logIn("nacos")
		admin.until(askDoctor, "directory_lost.*review policies")
		s.Stop()
	}
	if !strings.Contains(s.Log(), "--keep-mysql") {
		t.Errorf("the log does not tell:\n%s", s.Log())
	}
	s.Restart()
	admin.want(requireReview, "^200")
	wait.True(t, "what is back is not lost", func() bool {
		_, err := os.Stat(filepath.Join(s.Dir, "lost.txt"))
		return err != nil && !strings.Contains(admin.call(askDoctor), "directory_lost")
	})
}

func TestNodesOnMySQLThatStartAlone(t *testing.T) {
	t.Parallel()
	db := mariadb.Start(t)
	nodes := server.StartCluster(t, 3, server.ClusterOptions{Settings: db.Settings(db.Create("nacos"))}).Nodes
	admin, _ := team(t, nodes[0])
	admin.until("POST "+app+"&content=old", "^200")
	nodes[2].Stop()
	admin.until(requireReview, "^200")
	nodes[1].Stop()
	nodes[0].Stop()

	// The last node has missed the policy.
	nodes[2].Launch()
	last := caller{t, nodes[2], admin.token}
	last.until("GET "+app, "^200 old")
	last.want("POST "+app+"&content=new", "^503.*review")
	last.want("POST /v3/admin/cs/config?namespaceId=prod&groupName=G&dataId=app&content=new", "^503.*review")
	nodes[0].Launch()
	nodes[1].Launch()
	last.until("POST "+app+"&content=new", "^403.*need a review")

	// One node is replaced, then all are.
	for _, s := range nodes {
		s.WaitReady(wait.Limit)
	}
	wipe(t, nodes[2])
	nodes[2].Restart()
	lostNothing(t, nodes[2])
	for _, s := range nodes {
		wipe(t, s)
	}
	for _, s := range nodes {
		s.Launch()
	}
	admin.until(askDoctor, "directory_lost.*review policies")
}
