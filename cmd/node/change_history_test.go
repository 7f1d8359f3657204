package node

import (
	"bytes"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/console/changes"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func (s *shopNode) events(user, query string) []*changes.Event {
	s.t.Helper()
	var p changes.Page
	s.mustSucceed(user, request{line: "GET /v3/console/ext/timeline?" + query}, &p)
	return p.Items
}

func describeEvents(events []*changes.Event) string {
	return st.Join(events, func(e *changes.Event) string { return e.User + " " + e.Action + " " + e.Subject.String() })
}

func undoRequest(events ...*changes.Event) request {
	return request{line: "POST /v3/console/ext/timeline/undo?ids=" + strings.ReplaceAll(st.Join(events, func(e *changes.Event) string { return e.ID }), " ", "")}
}

const (
	payQuery         = "?namespaceId=shop&groupName=G&serviceName=pay"
	payInstanceQuery = payQuery + "&ip=127.0.0.7&port=80"
	dbInstanceQuery  = "?namespaceId=shop&groupName=G&serviceName=db&ip=127.0.0.8&port=80&ephemeral=false"
	appQuery         = "?tenant=shop&group=G&dataId=app"
	appQueryV3       = "?namespaceId=shop&groupName=G&dataId=app"
)

func TestEachChangeIsOneEventThatCanBeUndone(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	const checker = "PUT /v1/ns/cluster?namespaceId=shop&serviceName=G@@db&clusterName=DEFAULT&useInstancePort4Check=true&healthChecker=%7B%22type%22:%22NONE%22%7D&checkPort="
	f.mustDo("POST /v1/ns/instance"+payInstanceQuery, "POST /v1/ns/instance"+dbInstanceQuery, checker+"1", "POST /v1/cs/configs"+appQuery+"&content=1&desc=first",
		"POST /v3/admin/dns/zone?zone=corp.example", "POST /v1/auth/roles?role=team&username=bob", "PUT /v3/admin/governance/card"+payQuery+"&owner=ann")
	f.mustDo("POST /v1/cs/configs" + appQuery + "-new&content=1&tag=blue") // has no main version
	times := regexp.MustCompile(`"(lastRefTime|modif\w+|revision|serial|lastModified|srcIp|createIp|createUser|id|createTime|checksum)":[^,}]*`)
	for _, x := range []struct{ call, event, state string }{
		{"PUT /v1/ns/instance" + payInstanceQuery + "&weight=0", "update instance shop/G/pay/DEFAULT/127.0.0.7:80", "GET /v1/ns/instance" + payInstanceQuery},
		{"PUT /v3/admin/ns/instance/partial" + payInstanceQuery + "&metadata=a=1", "update instance shop/G/pay/DEFAULT/127.0.0.7:80", "GET /v1/ns/instance" + payInstanceQuery},
		{"PUT /v1/ns/health/instance" + dbInstanceQuery + "&healthy=false", "update health shop/G/db/DEFAULT/127.0.0.8:80", "GET /v1/ns/instance" + dbInstanceQuery},
		{"DELETE /v3/admin/ns/instance" + dbInstanceQuery, "delete instance shop/G/db/DEFAULT/127.0.0.8:80", "GET /v1/ns/instance" + dbInstanceQuery},
		{checker + "2", "update cluster shop/G/db/DEFAULT", "GET /v3/admin/ns/service" + dbInstanceQuery},
		{"PUT /v1/ns/service" + payQuery + "&protectThreshold=0.5", "create service shop/G/pay", "GET /v1/ns/service" + payQuery},
		{"PUT /v1/ns/operator/switches?entry=check&value=false", "update switch healthCheckEnabled", "GET /v1/ns/operator/switches"},
		{"PUT /v1/ns/operator/switches?entry=pushEnabled&value=false", "update switch pushEnabled", "GET /v1/ns/operator/switches"},
		{"POST /v1/cs/configs" + appQuery + "&content=2&desc=second", "update config shop/G/app", "GET /v3/admin/cs/config" + appQueryV3},
		{"POST /v1/cs/configs" + appQuery + "&content=3&tag=blue", "create config shop/G/app/tag_blue", "GET /v1/cs/configs" + appQuery + "&tag=blue"},
		{"PUT /v3/admin/cs/config/metadata" + appQueryV3 + "&desc=third", "update description shop/G/app", "GET /v3/admin/cs/config" + appQueryV3},
		{"DELETE /v1/cs/configs" + appQuery, "delete config shop/G/app", "GET /v3/admin/cs/config" + appQueryV3},
		{"DELETE /v1/cs/configs" + appQuery + "-new", "delete config shop/G/app-new/tag_blue", "GET /v1/cs/configs" + appQuery + "-new&tag=blue"},
		{"PUT /v3/admin/governance/card" + payQuery + "&owner=bob", "update card shop/G/pay", "GET /v3/admin/governance/card" + payQuery},
		{"PUT /v3/admin/governance/sla/objective" + payQuery + "&days=3", "create objective shop/G/pay", "GET /v3/admin/governance/record" + payQuery + "&kind=objective"},
		{"PUT /v3/admin/governance/intention" + payQuery + "&allow=app:web", "create intentions shop/G/pay", "GET /v3/admin/governance/intention" + payQuery},
		{"POST /v3/admin/dns/record?zone=corp.example&name=db&type=A&value=127.0.0.9", "update zone corp.example", "GET /v3/admin/dns/zone?zone=corp.example"},
		{"DELETE /v3/admin/dns/zone?zone=corp.example", "delete zone corp.example", "GET /v3/admin/dns/zone?zone=corp.example"},
		{"POST /v1/auth/permissions?role=team&resource=shop:*:*&action=r", "create permission team/shop:*:*/r", "GET /v1/auth/permissions?pageNo=1&pageSize=9&search=accurate"},
		{"DELETE /v1/auth/roles?role=team&username=bob", "delete role team/bob", "GET /v1/auth/roles?pageNo=1&pageSize=9&search=accurate"},
		{"POST /v3/admin/core/namespace?namespaceId=hall&namespaceName=hall", "create namespace hall", "GET /v3/admin/core/namespace/list"},
	} {
		state := func() string {
			_, body := f.sendAs("ann", request{line: x.state})
			return times.ReplaceAllString(body, "")
		}
		before, known := state(), f.events("ann", "limit=500")
		f.mustSucceed("bob", request{line: x.call}, nil)
		added := slices.DeleteFunc(f.events("ann", "limit=500"), func(e *changes.Event) bool {
			return slices.ContainsFunc(known, func(old *changes.Event) bool { return old.ID == e.ID })
		})
		st.Equal(t, x.call, describeEvents(added), "bob "+x.event)
		if len(added) != 1 || state() == before {
			t.Fatalf("%s: the state is still %s", x.call, before)
		}
		f.mustSucceed("ann", undoRequest(added[0]), nil)
		st.Equal(t, "after undoing "+x.call, state(), before)
		if status, _ := f.sendAs("ann", undoRequest(added[0])); status == http.StatusOK && added[0].Release == "" {
			t.Errorf("%s is undone twice", x.call)
		}
	}
}

func TestChangeHistoryContentAndVisibility(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.addMember("carl", "shop")
	f.addMember("dora", "hall")
	f.mustDo("POST /v1/ns/instance"+payInstanceQuery, "PUT /v1/ns/instance/beat"+payInstanceQuery, "POST /v1/auth/login?username=carl&password="+url.QueryEscape(testPassword))
	st.Equal(t, "registrations, beats and logins of SDKs", describeEvents(f.events("ann", "")), "")

	f.mustDo("PUT /v1/ns/instance"+payInstanceQuery+"&enabled=false", "POST /v3/console/ext/backups",
		"PUT /v3/admin/governance/alarm/receiver?name=ops&type=webhook&secretUrl=http://127.0.0.1:9/hush&secret=hush")
	f.mustSucceed("", formRequest("POST /v3/console/ext/session", "username", "carl", "password", testPassword), nil)
	f = f.restart()
	f.login(t, "carl", "carl")
	f.login(t, "dora", "dora")
	const off = "ann update instance shop/G/pay/DEFAULT/127.0.0.7:80"
	st.Equal(t, "for an administrator", describeEvents(f.events("ann", "")), "carl call login carl, ann create receiver ops, ann call server "+f.cluster.ops.Address()+", "+off)
	st.Equal(t, "for the team", describeEvents(f.events("carl", "")), off)
	st.Equal(t, "for another team", describeEvents(f.events("dora", "")), "")
	st.Equal(t, "by person", describeEvents(f.events("ann", "user=carl")), "carl call login carl")
	st.Equal(t, "by subject", describeEvents(f.events("ann", "namespaceId=shop&name=pay")), off)
	st.Equal(t, "without kinds", describeEvents(f.events("ann", "without=login,receiver,server")), off)
	st.Equal(t, "by time", describeEvents(f.events("ann", "to=1000")), "")
	f.wantError("dora", undoRequest(f.events("carl", "")...), "event not found")
	f.wantError("ann", undoRequest(f.events("ann", "kinds=receiver")...), "cannot be undone")

	file, err := os.ReadFile(filepath.Join(f.env.settings.Data.Dir, changeHistoryFile))
	st.Must(t, err)
	st.Equal(t, "secrets in the file", bytes.Contains(file, []byte("hush")) || bytes.Contains(file, []byte(testPassword)), false)
	for path, want := range map[string]string{"audit?contains=pay": `\"enabled\":false`, "services/activity" + payQuery: `"by":"ann"`} {
		if _, body := f.sendAs("ann", request{line: "GET /v3/console/ext/" + path}); !strings.Contains(body, want) {
			t.Errorf("%s lacks %s: %s", path, want, body)
		}
	}
}

func TestChangeHistoryPaginationAndBatchUndo(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.mustDo("POST /v1/ns/instance" + payInstanceQuery)
	for i := range 4 {
		f.mustDo(fmt.Sprint("PUT /v1/ns/instance", payInstanceQuery, "&weight=", i+2), fmt.Sprint("POST /v1/cs/configs", appQuery, "&content=", i))
	}
	all := f.events("ann", "")
	var paged []*changes.Event
	for p := (changes.Page{}); len(paged) == 0 || p.Next != ""; paged = append(paged, p.Items...) {
		p.Items = nil
		f.mustSucceed("ann", request{line: "GET /v3/console/ext/timeline?limit=3&cursor=" + p.Next}, &p)
	}
	st.Equal(t, "in pages", undoRequest(paged...).line, undoRequest(all...).line)
	weights, versions := f.events("ann", "kinds=instance"), f.events("ann", "kinds=config")
	f.wantError("ann", undoRequest(weights[0], versions[1]), "was modified again after this change")
	f.wantError("ann", undoRequest(weights[1], versions[0]), "was modified again after this change")
	st.Equal(t, "events after refusals", len(f.events("ann", "")), 8)
	f.mustSucceed("ann", undoRequest(slices.Concat(weights[:3], versions[:3])...), nil)
	st.Equal(t, "the weight", f.naming.service.View(st.Service("shop", "pay")).Instances[0].Weight, 2)
	st.Equal(t, "the content", f.config.service.MD5(st.Config("shop", "app"), ""), config.Digest("0"))
}

func TestUndoOfCreationPreservesLaterRollout(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	const publish = "POST /v1/cs/configs?tenant=shop&group=G&dataId=a&content="
	f.mustDo(publish+"1", publish+"2&tag=t")
	events := f.events("ann", "namespaceId=shop&kinds=config")
	f.wantError("ann", undoRequest(events[1]), "was modified again after this change")
	f.mustSucceed("ann", undoRequest(events...), nil)
	f.wantError("ann", request{line: "GET /v1/cs/configs?tenant=shop&group=G&dataId=a"}, "not exist")
}
