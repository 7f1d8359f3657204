package traffic

import (
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
)

// These endpoints write to namespaceId, so the tenant parameter must not select another namespace's policy.
func TestTenantDoesNotSkipTheConfirmation(t *testing.T) {
	t.Parallel()
	n := caller{t: t, Server: server.Start(t, server.Options{})}
	n.register("ip=10.0.0.7")
	n.awaitOK("PUT", "/v3/console/ext/namespace/policy?namespaceId=public&protected=true")
	for _, write := range []string{
		"PUT /split?instances=10.0.0.7:80&share=10",
		"POST /plan?kind=ramp&instances=10.0.0.7:80",
		"PUT /intention?allow=app:web",
		"DELETE /record?kind=split",
	} {
		method, path, _ := strings.Cut(write, " ")
		target := governance + path + "&serviceName=orders&tenant=other"
		if got := n.call(method, target); !strings.Contains(got, "the namespace is protected") {
			t.Errorf("%s without confirm: got %s, want a rejection", write, got)
		}
		if got := n.call(method, target+"&confirm=public"); !strings.HasPrefix(got, "200") {
			t.Errorf("%s with confirm: got %s, want 200", write, got)
		}
	}
}
