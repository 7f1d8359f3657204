package node

import (
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestChangeNotificationsNameTheKeysThatJavaClientsKeep(t *testing.T) {
	t.Parallel()
	const name = "app.properties"
	f := newShopNode(t)
	f.mustSucceed("ann", configStep(name, "publish a=1"), nil)
	f.addSDKListeners(name)
	feed := f.operations.history.Feed(f.store.embeddedDB)
	notified := func(r request) string {
		position, err := feed.End(t.Context())
		st.Must(t, err)
		f.mustSucceed("ann", r, nil)
		batch, err := feed.Read(t.Context(), &alarm.Receiver{Changes: []string{"configs"}}, position)
		st.Must(t, err)
		st.Equal(t, "changes after "+r.line, len(batch.Changes), 1)
		return strings.TrimSpace(batch.Changes[0].RemovedKeys + " " + batch.Changes[0].JavaClients)
	}
	st.Equal(t, "start", notified(configStep(name, "start 192.0.2.1,192.0.2.3 a=2;b=1")), "")
	st.Equal(t, "rollback", notified(configStep(name, "abort")), "b 192.0.2.1")

	const want = "b 192.0.2.1, 192.0.2.2"
	st.Equal(t, "addition", notified(configStep(name, "publish a=2;b=1")), "")
	events := f.events("ann", "kinds=config&name="+name)
	st.Equal(t, "undo", notified(undoRequest(events[0])), want)
	st.Equal(t, "second addition", notified(configStep(name, "publish a=2;b=1")), "")
	restore := request{line: "POST /v3/console/ext/config/restore?namespaceId=shop&groupName=G&expect=any&dataId=" + name + "&nid=" + events[len(events)-1].Release}
	isToggle := func(w service.Warning) bool { return w.Key == "undoes_rollback" }
	st.Equal(t, "the publish counts as a restore", slices.ContainsFunc(f.preview("ann", restore).Effects[0].Warnings, isToggle), false)
	st.Equal(t, "restore", notified(restore), want)
	st.Equal(t, "publish of new content", notified(configStep(name, "publish c=1")), "")
}

// addSDKListeners registers two Java clients and a Go client as listeners of a config in the namespace shop.
func (s *shopNode) addSDKListeners(name string) {
	for ip, agent := range map[string]string{"192.0.2.1": "Nacos-Java-Client:v3.0.3", "192.0.2.2": "Nacos-Java-Client:v1.4.6", "192.0.2.3": "Nacos-Go-Client:v2.3.0"} {
		client := &countingListener{client: config.Client{Address: ip + ":1000", IP: ip, Transport: "grpc", Agent: agent}}
		s.config.service.Cache().WatchAny(&config.Waiter{}, st.Config("shop", name), client)
	}
}

func TestReturnToEarlierContentNamesTheKeysThatJavaClientsKeep(t *testing.T) {
	t.Parallel()
	const name = "app.properties"
	f := newShopNode(t)
	f.mustSucceed("ann", configStep(name, "publish a=1"), nil)
	f.addSDKListeners(name)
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

	var view changerequest.View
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
