package node

import (
	"testing"

	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/operations/restore"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestRestoreSelectedItems(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.mustDo("POST /v1/cs/configs"+appQuery+"&content=1", "POST /v1/cs/configs"+appQuery+"2&content=1")
	var made struct{ Name string }
	f.mustSucceed("ann", request{line: "POST /v3/console/ext/backups"}, &made)
	f.mustDo("POST /v1/cs/configs"+appQuery+"&content=2", "POST /v1/cs/configs"+appQuery+"2&content=2", "POST /v3/admin/core/namespace?namespaceId=late&namespaceName=late")

	var saved []restore.Namespace
	f.mustSucceed("ann", request{line: "GET /v3/console/ext/timemachine/namespaces?backup=" + made.Name}, &saved)
	st.Equal(t, "the namespaces", st.Join(saved, func(n restore.Namespace) string { return n.ID }), "public, shop")

	restore := func(items string) request {
		return formRequest("POST /v3/console/ext/timemachine/restore/chosen", "namespaceId", "shop", "backup", made.Name, "items", items)
	}
	f.wantError("ann", restore("app"), "JSON array")
	f.wantError("ann", restore("null"), "select 1 to")
	f.wantError("ann", restore(`[{"kind":"config","groupName":"G","name":"nothing"}]`), "config G/nothing is not in the restore preview")
	f.mustSucceed("ann", restore(`[{"kind":"config","groupName":"G","name":"app"}]`), nil)
	st.Equal(t, "the chosen one", f.config.service.MD5(st.Config("shop", "app"), ""), config.Digest("1"))
	st.Equal(t, "the other", f.config.service.MD5(st.Config("shop", "app2"), ""), config.Digest("2"))
}
