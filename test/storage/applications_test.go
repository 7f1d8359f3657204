package storage

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/server"
)

// The previous release creates users and tokens. They survive the upgrade and a restore, and become
// applications. A rotation in progress then survives a crash and a restore.
func TestApplicationsAcrossUpgradeAndRestore(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	t.Run("embedded", func(t *testing.T) {
		t.Parallel()
		checkApplications(t, map[string]string{})
	})
	database.Each(t, func(t *testing.T, db database.Server) {
		t.Helper()
		checkApplications(t, db.Settings(db.Create("nacos")))
	})
}

func checkApplications(t *testing.T, settings map[string]string) {
	t.Helper()
	releases := server.Releases()
	settings["nacos.core.auth.enabled"], settings["pharos.auth.admin.password"] = "true", adminPassword
	s := server.Start(t, server.Options{Binary: server.Release(t, releases[len(releases)-1]), Settings: settings})
	sh := manual.NewShell(t, s, "PHAROS_USER=nacos", "PHAROS_PASSWORD="+adminPassword)
	run := func(name string) {
		t.Helper()
		transcript, err := os.ReadFile(filepath.Join("testdata", "applications", name))
		if err != nil {
			t.Fatal(err)
		}
		sh.Run(string(transcript))
	}
	// restored runs a transcript on a new server with embedded storage, and the data of a backup.
	restored := func(backup, name string) {
		t.Helper()
		dir := filepath.Join(t.TempDir(), "data")
		sh.Run("$ pharos storage restore " + backup + " --data " + dir + " >log 2>&1 || cat log")
		sh.Server = server.Start(t, server.Options{Dir: dir, Settings: map[string]string{"nacos.core.auth.enabled": "true"}})
		run(name)
		sh.Server.Stop()
		sh.Server = s
	}
	run("before.txt")
	restored("before.zip", "upgraded.txt")
	s.Stop()
	s.Change(func(o *server.Options) { o.Binary = "" })
	s.Restart()
	run("upgraded.txt")
	run("convert.txt")
	restored("rotating.zip", "rotating.txt")
	s.Kill()
	s.Restart()
	run("rotating.txt")
}
