package node

import (
	"testing"

	"github.com/pharos-registry/pharos/service/config"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/service/timemachine"
)

func TestRestoreOfChosenItems(t *testing.T) {
	t.Parallel()
	f := newFloor(t)
	f.do("POST /v1/cs/configs"+app+"&content=1", "POST /v1/cs/configs"+app+"2&content=1")
	var made struct{ Name string }
	f.done("ann", request{line: "POST /v3/console/ext/backups"}, &made)
	f.do("POST /v1/cs/configs"+app+"&content=2", "POST /v1/cs/configs"+app+"2&content=2", "POST /v3/admin/core/namespace?namespaceId=late&namespaceName=late")

	var saved []timemachine.Namespace
	f.done("ann", request{line: "GET /v3/console/ext/timemachine/namespaces?backup=" + made.Name}, &saved)
	st.Equal(t, "the namespaces", st.Join(saved, func(n timemachine.Namespace) string { return n.ID }), "public, shop")

	restore := func(items string) request {
		return withForm("POST /v3/console/ext/timemachine/restore/chosen", "namespaceId", "shop", "backup", made.Name, "items", items)
	}
	f.refused("ann", restore("app"), "JSON array")
	f.refused("ann", restore("null"), "select 1 to")
	f.refused("ann", restore(`[{"kind":"config","groupName":"G","name":"nothing"}]`), "config G/nothing is not in the restore preview")
	f.done("ann", restore(`[{"kind":"config","groupName":"G","name":"app"}]`), nil)
	st.Equal(t, "the chosen one", f.config.service.MD5(st.Config("shop", "app"), ""), config.Digest("1"))
	st.Equal(t, "the other", f.config.service.MD5(st.Config("shop", "app2"), ""), config.Digest("2"))
}
