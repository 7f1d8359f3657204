package approvals

import (
	"os"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	requireApproval = "PUT " + changeRequests + "/policy?namespaceId=prod&approvers="
	getDoctorReport = "GET /v3/admin/core/doctor"
	app             = "/v1/cs/configs?tenant=prod&group=G&dataId=app"
)

// wipeDataDir stops a server and empties its data directory.
func wipeDataDir(t *testing.T, s *server.Server) {
	t.Helper()
	if s.Running() {
		s.Stop()
	}
	must(t, os.RemoveAll(s.Dir))
	must(t, os.Mkdir(s.Dir, 0o700))
}

// expectMigration migrates a data directory to the database of the settings, and checks the exit code and output.
func expectMigration(t *testing.T, dir string, settings map[string]string, wantCode int, want string, flags ...string) {
	t.Helper()
	args := append([]string{"storage", "migrate", "--data", dir}, flags...)
	for k, v := range settings {
		args = append(args, "--set", k+"="+v)
	}
	if code, out := server.Run(t, nil, args...); code != wantCode || !strings.Contains(out, want) {
		t.Fatalf("migrate: %d %s, want %d and %s", code, out, wantCode, want)
	}
}

func TestChangeRequestSurvivesMigration(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	database.EachLong(t, testChangeRequestSurvivesMigration)
}

func testChangeRequestSurvivesMigration(t *testing.T, db database.Server) {
	t.Helper()
	s := server.Start(t, server.Options{})
	admin, bob := createUsers(t, s)
	admin.expect("POST "+app+"&content=old", "^200")
	admin.expect(requireApproval, "^200")
	id := bob.expect("POST /v3/admin/cs/config/propose?namespaceId=prod&groupName=G&dataId=app&content=new", changeRequestID)
	s.Stop()
	set := db.Settings(db.Create("nacos"))
	expectMigration(t, s.Dir, set, 0, "copied: 1 configs")
	expectMigration(t, s.Dir, set, 0, "nothing was copied")
	expectMigration(t, s.Dir, set, 0, "left unchanged: 1 configs", "--again")
	s.Change(func(o *server.Options) { o.Settings = set })
	s.Restart()
	admin.expect("POST "+changeRequests+"/approve?draftId="+id, `"applied"`)
}

func TestPolicySurvivesNodeLoss(t *testing.T) {
	t.Parallel()
	database.EachLong(t, testPolicySurvivesNodeLoss)
}

func testPolicySurvivesNodeLoss(t *testing.T, db database.Server) {
	t.Helper()
	nodes := server.StartCluster(t, 3, server.ClusterOptions{Settings: db.Settings(db.Create("nacos"))}).Nodes
	admin, _ := createUsers(t, nodes[0])
	admin.await("POST "+app+"&content=old", "^200")
	nodes[2].Stop()
	admin.await(requireApproval, "^200")
	nodes[1].Stop()
	nodes[0].Stop()

	// The last node was down when the approval policy was set.
	nodes[2].Launch()
	last := caller{t, nodes[2], admin.token}
	last.await("GET "+app, "^200 old")
	last.expect("POST "+app+"&content=new", "^503.*which changes require approval")
	last.expect("POST /v3/admin/cs/config?namespaceId=prod&groupName=G&dataId=app&content=new", "^503.*which changes require approval")
	nodes[0].Launch()
	nodes[1].Launch()
	last.await("POST "+app+"&content=new", "^403.*require approval")

	// Replace one node, and then all nodes.
	for _, s := range nodes {
		s.WaitReady(wait.Limit)
	}
	wipeDataDir(t, nodes[2])
	nodes[2].Restart()
	if strings.Contains(nodes[2].Log(), restoredFromCopyLog) {
		t.Errorf("a replaced node did not get its data from the others:\n%s", nodes[2].Log())
	}
	for _, policy := range []string{"prod", "later"} { // the second round checks that the new Raft log is copied too
		awaitCopy(t, db, "reviewed namespace%"+policy)
		for _, s := range nodes {
			s.Kill()
		}
		for _, s := range nodes {
			wipeDataDir(t, s)
			s.Launch()
		}
		for _, s := range nodes {
			s.WaitReady(wait.Limit)
			caller{t, s, ""}.logIn("nacos").expect("POST /v1/cs/configs?group=G&dataId=app&content=new&tenant="+policy, "^403.*require approval")
		}
		admin = admin.logIn("nacos")
		if policy == "prod" {
			admin.expect("POST /v3/console/core/namespace?customNamespaceId=later&namespaceName=later", "^200")
			admin.await("PUT "+changeRequests+"/policy?namespaceId=later", "^200")
		}
	}
}

func TestMigrationDoesNotRevertToTheDatabasesData(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	database.EachLong(t, testMigrationConflicts)
}

func testMigrationConflicts(t *testing.T, db database.Server) {
	t.Helper()
	set := db.Settings(db.Create("nacos"))
	publish := func(set map[string]string, content string) (dir string) {
		s := server.Start(t, server.Options{Settings: set})
		defer s.Stop()
		admin, _ := createUsers(t, s)
		admin.expect("POST "+app+"&content="+content, "^200")
		admin.expect("POST /v1/cs/configs?group=G&dataId=same&content=same", "^200")
		return s.Dir
	}
	publish(set, "old")
	dir := publish(nil, "new")
	expectMigration(t, dir, set, 4, "other versions of: config prod/G/app, user ")
	expectMigration(t, dir, set, 0, "left unchanged: 2 configs", "--force")
	expectMigration(t, dir, set, 0, "nothing was copied: the data was already migrated")
}
