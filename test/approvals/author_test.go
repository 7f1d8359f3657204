package approvals

import (
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func TestOnlyAdministratorsSetAuthor(t *testing.T) {
	t.Parallel()
	admin, bob := createUsers(t, server.Start(t, server.Options{Settings: map[string]string{"nacos.core.auth.enabled": "true"}}))
	for want, c := range map[string]caller{"eve": admin, "bob": bob} {
		send := connectGRPC(c)
		check := func(write string) {
			if got := admin.expect("GET "+ext+"/config/versions?"+v3, `"user":"(\w*)`); got != want {
				t.Errorf("%s: the author is %q, want %s", write, got, want)
			}
		}
		for _, write := range []string{
			"POST /v1/cs/configs?content=1&src_user=eve&" + v1,
			"POST /v3/admin/cs/config?content=2&srcUser=eve&" + v3,
			"POST " + ext + "/config/publish?content=3&expect=any&srcUser=eve&" + v3,
			"DELETE /v1/cs/configs?srcUser=eve&" + v1,
		} {
			c.expect(write, "^200")
			check(write)
		}
		body := `{"tenant":"prod","group":"G","dataId":"a","content":"4","additionMap":{"src_user":"eve"},"headers":{"accessToken":"` + c.token + `"}}`
		wait.Equal(t, "published", true, func() bool {
			return strings.Contains(send("ConfigPublishRequest", body), `"resultCode":200`)
		})
		check("gRPC")
	}
}

func TestNoNoteForgesAnApproval(t *testing.T) {
	t.Parallel()
	admin, bob := createUsers(t, server.Start(t, server.Options{}))
	const claim = "&note=(draft+abcdefghij,+approved+by+nacos)&changeMessage=draft+abcdefghij,+approved+by+nacos&"
	bob.expect("POST "+ext+"/config/publish?content=1&expect=any"+claim+v3, "^200")
	bob.expect("POST /v3/admin/cs/config?content=2"+claim+v3, "^200")
	id := bob.expect("POST /v3/admin/cs/config/propose?content=3&"+v3, changeRequestID)
	admin.expect("POST "+changeRequests+"/approve?draftId="+id, "^200")
	history := admin.await("GET "+ext+"/config/versions?"+v3, `^200.*"draftId":"`+id+`","approver":"nacos".*`)
	if strings.Count(history, `"approver"`) != 1 {
		t.Errorf("history: %s", history)
	}
}
