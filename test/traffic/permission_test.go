package traffic

import (
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
)

// Handlers ignore the third @@-separated part of a service name, so that part must not satisfy a
// permission.
func TestThirdPartOfANameGrantsNothing(t *testing.T) {
	t.Parallel()
	s := server.Start(t, server.Options{Settings: map[string]string{
		"nacos.core.auth.enabled": "true", "pharos.auth.admin.password": password, "nacos.core.param.check.enabled": "false",
	}})
	admin := logIn(t, s, "nacos")
	admin.awaitOK("POST", "/v1/auth/users?username=ann&password="+password)
	admin.awaitOK("POST", "/v1/auth/roles?username=ann&role=team")
	admin.awaitOK("POST", "/v1/auth/permissions?role=team&resource=public:*:naming/*-test&action=r")
	admin.register("ip=10.0.0.7")
	ann := logIn(t, s, "ann")
	ann.awaitOK("GET", "/v1/ns/instance/list?serviceName=DEFAULT_GROUP@@orders-test")
	if got := ann.call("GET", "/v1/ns/instance/list?serviceName=DEFAULT_GROUP@@orders@@-test"); !strings.HasPrefix(got, "403") {
		t.Errorf("got %.200s, want 403", got)
	}
}
