package backup

import (
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
)

// filesOwnedByRoot returns the paths under dir that root owns.
func filesOwnedByRoot(t *testing.T, dir string) (names []string) {
	t.Helper()
	st.Must(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, _ fs.DirEntry, err error) error {
		var s syscall.Stat_t
		if err == nil {
			err = syscall.Lstat(filepath.Join(dir, path), &s)
		}
		if s.Uid == 0 {
			names = append(names, path)
		}
		return err
	}))
	return names
}

func TestRootPreservesFileOwner(t *testing.T) {
	t.Parallel()
	const nobody = 65534
	dir, logs := t.TempDir(), t.TempDir()
	if os.Chown(dir, nobody, nobody) != nil || os.Geteuid() != 0 {
		need.Missing(t, "root's rights")
	}
	st.Must(t, os.WriteFile(filepath.Join(dir, "foreign"), nil, 0o600))
	restore(t, "no such file", dir, withEncryption(), filepath.Join(logs, "missing.zip"))
	checkEqual(t, filesOwnedByRoot(t, dir), []string{"foreign"})
	restore(t, "Restored", dir, withEncryption(), sampleBackup())
	checkEqual(t, filesOwnedByRoot(t, dir), []string{"foreign"})

	// Both commands fail, because there is no Raft log and no MySQL server, but they open the
	// embedded database first.
	port := strconv.Itoa(server.FreePort(t))
	closed := "127.0.0.1:" + port
	for command, set := range map[string]settingMap{
		"recover":         {"nacos.member.list": closed, "server.port": port, "nacos.inetutils.ip-address": "127.0.0.1", "pharos.cluster.secret": "the secret of this test's cluster"},
		"storage migrate": {"spring.sql.init.platform": "mysql", "db.url.0": "jdbc:mysql://" + closed + "/none", "db.user.0": "ann", "db.password.0": "pw"},
	} {
		set["pharos.log.file"] = filepath.Join(logs, command+".log")
		_, out := server.Run(t, nil, commandArgs(dir, withEncryption(set), strings.Fields(command)...)...)
		if _, err := os.Stat(set["pharos.log.file"]); err != nil {
			t.Errorf("%s did not begin: %s", command, out)
		}
		checkEqual(t, append(filesOwnedByRoot(t, dir), filesOwnedByRoot(t, logs)...), []string{"foreign", "."})
	}
}
