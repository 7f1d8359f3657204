package backup

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// A restore must change the store ID, because the Git mirror and replication links suspend
// deletions when they see a new ID.
func TestRestoreChangesStoreID(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restores into the data directory of a stopped server")
	store := func(s *adminSession) string {
		var response struct{ Data struct{ Store string } }
		st.Must(t, json.Unmarshal([]byte(s.do("GET "+ext+"/releases?namespaceId=shop&limit=1&withStore=true")), &response))
		return response.Data.Store
	}
	s := start(t, nil).seed()
	before := store(s)
	r := startFromBackup(t, nil, s.downloadBackup())
	if after := store(r); before == "" || after == "" || after == before || store(r) != after || store(s) != before {
		t.Errorf("the store was %q, and is %q after a restore", before, after)
	}
}

func TestRestoredCopyKeepsTheOriginalsBackups(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restores into the data directory of a stopped server")
	target := t.TempDir()
	set := settingMap{"pharos.backup.target": target, "pharos.backup.interval": "1s", "pharos.backup.keep": "1"}
	backups := func() []string {
		all, err := filepath.Glob(filepath.Join(target, "*-auto.zip"))
		st.Must(t, err)
		return all
	}
	original := start(t, set)
	wait.True(t, "the original has a backup", func() bool { return len(backups()) > 0 })
	original.Stop()
	before := backups()
	newest := before[len(before)-1]

	startFromBackup(t, set, newest)
	seen := map[string]bool{}
	wait.True(t, "the copy rotates its backups", func() bool {
		for _, name := range backups() {
			seen[name] = true
		}
		return len(seen) >= len(before)+3
	})
	if !slices.Contains(backups(), newest) {
		t.Errorf("the copy has deleted %s", newest)
	}
}
