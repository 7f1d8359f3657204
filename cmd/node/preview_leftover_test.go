package node

import (
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/review"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestReturnToEarlierContentNamesTheKeysThatJavaClientsKeep(t *testing.T) {
	t.Parallel()
	const name = "app.properties"
	f := newShopNode(t)
	f.mustSucceed("ann", configStep(name, "publish a=1"), nil)
	for ip, agent := range map[string]string{"192.0.2.1": "Nacos-Java-Client:v3.0.3", "192.0.2.2": "Nacos-Java-Client:v1.4.6", "192.0.2.3": "Nacos-Go-Client:v2.3.0"} {
		client := &countingListener{client: config.Client{Address: ip + ":1000", IP: ip, Transport: "grpc", Agent: agent}}
		f.config.service.Cache().WatchAny(&config.Waiter{}, st.Config("shop", name), client)
	}
	leftover := func(p *service.Preview) string {
		var found []string
		for _, w := range p.Effects[0].Warnings {
			if w.Key == "removed_keys" {
				found = append(found, w.Params["keys"]+" at "+w.Params["addresses"])
			}
		}
		return strings.Join(found, "; ")
	}
	f.mustSucceed("ann", configStep(name, "start 192.0.2.1,192.0.2.3 a=2;b=1"), nil)
	st.Equal(t, "rollback", leftover(f.preview("ann", configStep(name, "abort"))), "b at 192.0.2.1")
	f.mustSucceed("ann", configStep(name, "abort"), nil)

	const want = "b at 192.0.2.1, 192.0.2.2"
	f.mustSucceed("ann", configStep(name, "publish a=2;b=1"), nil)
	st.Equal(t, "publish", leftover(f.preview("ann", configStep(name, "publish a=1"))), "")
	events := f.events("ann", "kinds=config&name="+name)
	restore := request{line: "POST /v3/console/ext/config/restore?namespaceId=shop&groupName=G&expect=any&dataId=" + name + "&nid=" + events[len(events)-1].Release}
	st.Equal(t, "restore", leftover(f.preview("ann", restore)), want)
	st.Equal(t, "undo", leftover(f.preview("ann", undoRequest(events[0]))), want)

	var view review.View
	f.mustSucceed("ann", undoRequest(events[0]).proposed(), &view)
	f.mustSucceed("bob", request{line: "GET /v3/admin/cs/draft?draftId=" + view.ID}, &view)
	st.Equal(t, "proposed undo", leftover(view.Preview), want)

	f.insertUser(t, "writer", "")
	st.Must(t, f.auth.service.AddRole(t.Context(), "writers", "writer"))
	st.Must(t, f.auth.service.AddPermission(t.Context(), "writers", "shop:*:*", "w"))
	f.login(t, "writer", "writer")
	f.mustSucceed("ann", configStep(name, "start 192.0.2.1 a=2;b=1;c=1"), nil)
	st.Equal(t, "without read permission", leftover(f.preview("writer", configStep(name, "abort"))), "")
}
