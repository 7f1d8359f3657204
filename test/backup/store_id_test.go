package backup

import (
	"encoding/json"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/server"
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
