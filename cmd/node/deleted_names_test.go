package node

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/console/changes"
	"github.com/pharos-registry/pharos/service/operations/transfer"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/database"
)

const (
	deleteShop = "DELETE /v3/admin/core/namespace?namespaceId=shop"
	createShop = "POST /v3/admin/core/namespace?namespaceId=shop&namespaceName=shop"
	readSecret = "GET /v1/cs/configs?tenant=shop&group=G&dataId=db"
	secretKey  = "namespaceId=shop&groupName=G&dataId=db"
)

// deletedShop identifies the remains of the namespace shop after populateAndDeleteShop.
type deletedShop struct {
	at, backup string // a time and a backup from before the deletion
	nid, id    int64  // IDs of the deletion's history row and of the config
}

// populateAndDeleteShop gives the namespace shop an owner (olga), a token (ci), a secret, a catalog
// entry and a change request, and then deletes it.
func (s *shopNode) populateAndDeleteShop() deletedShop {
	s.t.Helper()
	s.addOwner("olga", "shop")
	s.createToken("ann", "ci", "shop:*:*=r", "other:*:*=r")
	s.seedConfig("other", "db", "unrelated")
	s.seedConfig("shop", "db", "old-secret")
	entry := records.Ref{Key: st.Service("shop", "pay").Record()}
	_, err := s.store.records.Find("card").Write(audit.With(s.t.Context(), &audit.Act{User: "olga"}), entry, []byte(`{"description":"old-secret"}`))
	st.Must(s.t, err)
	s.mustSucceed("olga", request{line: "POST /v3/admin/cs/config/propose?content=old-secret-2&note=old-secret&" + secretKey}, nil)
	file, err := s.operations.backups.Create(s.t.Context())
	st.Must(s.t, err)
	old := deletedShop{at: strconv.FormatInt(time.Now().UnixMilli(), 10), backup: file.Name}
	s.mustDo("DELETE /v3/admin/cs/config?"+secretKey, deleteShop)
	rows, err := s.store.mainDB.HistoryOf(s.t.Context(), st.Config("shop", "db"), 1, 1)
	st.Must(s.t, err)
	old.nid, old.id = rows.Items[0].NID, rows.Items[0].ID
	return old
}

func (s *shopNode) isAllowed(user, line string) bool {
	status, _ := s.sendAs(user, request{line: line})
	return status == http.StatusOK
}

// responseContains reports whether the response to a request contains text.
func (s *shopNode) responseContains(user, line, text string) bool {
	_, body := s.sendAs(user, request{line: line})
	return strings.Contains(body, text)
}

func TestNewNamespaceInheritsNoAccess(t *testing.T) {
	t.Parallel()
	call := func(line string) func(*shopNode) { return func(f *shopNode) { f.mustDo(line) } }
	for name, create := range map[string]func(*shopNode){
		"v1":         call("POST /v1/console/namespaces?customNamespaceId=shop&namespaceName=shop"),
		"v2":         call("POST /v2/console/namespace?namespaceId=shop&namespaceName=shop"),
		"v3 admin":   call(createShop),
		"v3 console": call("POST /v3/console/core/namespace?customNamespaceId=shop&namespaceName=shop"),
		"team": func(f *shopNode) {
			f.mustSucceed("ann", formRequest(putTeam, "name", "next", "join", `["bob"]`, "newNamespaces", `["shop"]`, "rights", `[{"namespaceId":"shop","config":"r"}]`), nil)
		},
		"import": func(f *shopNode) {
			c := transfer.Change{Key: transfer.Key{Kind: transfer.Namespace, Namespace: "shop"}, Record: transfer.Record{"namespaceName": "shop"}, Origin: "test"}
			st.Must(f.t, f.operations.migration.Put(f.t.Context(), c, config.Author{}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newShopNode(t)
			f.populateAndDeleteShop()
			create(f)
			f.seedConfig("shop", "db", "new-secret")
			st.Equal(t, "the former owner reads", f.isAllowed("olga", readSecret), false)
			st.Equal(t, "the old token reads", f.isAllowed("ci", readSecret), false)
			st.Equal(t, "the old token reads another namespace", f.isAllowed("ci", "GET /v1/cs/configs?tenant=other&group=G&dataId=db"), true)
		})
	}
}

func TestNewNamespaceInheritsNoHistory(t *testing.T) {
	t.Parallel()
	t.Run("embedded", func(t *testing.T) { checkHistoryIsSeparate(t, newShopNode(t)) })
	database.Each(t, func(t *testing.T, db database.Server) {
		t.Helper()
		keys, set := db.Settings(db.Create("reuse")), shopSettings(t.TempDir())
		set.Storage.Platform, set.Storage.Sources = keys["spring.datasource.platform"], []settings.DataSource{{URL: keys["db.url.0"], User: keys["db.user.0"], Password: keys["db.password.0"]}}
		checkHistoryIsSeparate(t, openShopNode(t, set))
	})
}

func checkHistoryIsSeparate(t *testing.T, f *shopNode) {
	t.Helper()
	old := f.populateAndDeleteShop()
	f.mustDo(createShop)
	f.addOwner("nina", "shop")
	f.seedConfig("shop", "fresh", "new")
	st.Equal(t, "the former owner reads", f.isAllowed("olga", "GET /v1/cs/configs?tenant=shop&group=G&dataId=fresh"), false)

	const entry, item = "namespaceId=shop&groupName=G&serviceName=pay", "/v3/console/ext/timemachine/item?namespaceId=shop&groupName=G&name=db"
	nid := "&nid=" + strconv.FormatInt(old.nid, 10)
	for path, text := range map[string]string{
		"/v1/cs/history?search=accurate&tenant=shop&group=G&dataId=db":           `"dataId":"db"`,
		"/v1/cs/history?tenant=shop&group=G&dataId=db" + nid:                     "old-secret",
		"/v2/cs/history/detail?namespaceId=shop&group=G&dataId=db" + nid:         "old-secret",
		"/v3/admin/cs/history/list?pageNo=1&pageSize=9&" + secretKey:             `"dataId":"db"`,
		"/v3/console/cs/history?" + secretKey + nid:                              "old-secret",
		fmt.Sprintf("/v3/admin/cs/history/previous?%s&id=%d", secretKey, old.id): "old-secret",
		"/v3/console/ext/timeline?namespaceId=shop&kinds=config":                 `"name":"db"`,
		"/v3/console/ext/timeline?namespaceId=shop":                              "old-secret",
		"/v3/console/ext/timeline?namespaceId=shop&kinds=permission,role":        "olga",
		"/v3/admin/governance/card/history?" + entry:                             "old-secret",
		"/v3/admin/governance/record/history?kind=card&" + entry:                 "old-secret",
		item + "&backup=" + old.backup:                                           "old-secret",
	} {
		st.Equal(t, "an administrator sees "+path, f.responseContains("ann", "GET "+path, text), true)
		st.Equal(t, "the new owner sees "+path, f.responseContains("nina", "GET "+path, text), false)
	}
	st.Equal(t, "the new owner sees the change request", f.responseContains("nina", "GET /v3/admin/cs/draft/list?namespaceId=shop&closed=true", "old-secret"), false)
	f.wantError("nina", request{line: "GET " + item + "&at=" + old.at}, "only an administrator")
	f.wantError("nina", request{line: "POST /v3/console/ext/timemachine/restore?namespaceId=shop&backup=" + old.backup}, "only an administrator")
	undo := undoRequest(&changes.Event{ID: "config-" + strconv.FormatInt(old.nid, 10)})
	f.wantError("nina", undo, "event not found")

	st.Equal(t, "the new owner sees the new history", f.responseContains("nina", "GET /v3/admin/cs/history/list?pageNo=1&pageSize=9&namespaceId=shop&groupName=G&dataId=fresh", `"totalCount":1`), true)
	file, err := f.operations.backups.Create(t.Context())
	st.Must(t, err)
	st.Equal(t, "the new owner reads a new backup", f.responseContains("nina", "GET /v3/console/ext/timemachine?namespaceId=shop&backup="+file.Name, "fresh"), true)
	f.mustSucceed("ann", undo, nil)
	st.Equal(t, "an administrator has handed over the old config", f.responseContains("nina", readSecret, "old-secret"), true)
}

func TestRestoredNamespaceKeepsAccessAndHistory(t *testing.T) {
	t.Parallel()
	for name, restore := range map[string]func(*shopNode, deletedShop){
		"inherit": func(f *shopNode, _ deletedShop) { f.mustDo(createShop + "&inherit=true") },
		"undo": func(f *shopNode, _ deletedShop) {
			f.mustSucceed("ann", undoRequest(f.events("ann", "kinds=namespace")[0]), nil)
		},
		"backup": func(f *shopNode, old deletedShop) {
			f.mustSucceed("olga", request{line: "POST /v3/console/ext/timemachine/restore?namespaceId=shop&backup=" + old.backup}, nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newShopNode(t)
			old := f.populateAndDeleteShop()
			restore(f, old)
			f.wantError("ann", request{line: "POST /v2/console/namespace?namespaceId=shop&namespaceName=shop"}, "existed") // must revoke nothing
			for _, user := range []string{"olga", "ci"} {
				st.Equal(t, user+" reads the history", f.responseContains(user, fmt.Sprintf("GET /v3/admin/cs/history?%s&nid=%d", secretKey, old.nid), "old-secret"), true)
			}
		})
	}
}

func TestPermissionsGrantedForTheNewNamespaceStay(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.addMember("old", "shop")
	f.addMember("again", "shop")
	f.mustDo(deleteShop)
	f.addMember("early", "shop")
	f.createToken("ann", "ci", "shop:*:*=r")
	f.mustSucceed("ann", formRequest(putTeam, "name", "again", "newNamespaces", `["shop"]`, "rights", `[{"namespaceId":"shop","config":"rw","naming":"rw"}]`), nil)
	f.seedConfig("shop", "db", "new")
	for user, want := range map[string]bool{"old": false, "again": true, "early": true, "ci": true} {
		st.Equal(t, user+" reads", f.isAllowed(user, readSecret), want)
	}
	f.mustSucceed("ann", undoRequest(f.events("ann", "kinds=permission&groupName=old")[0]), nil)
	st.Equal(t, "old reads after the revocation is undone", f.isAllowed("old", readSecret), true)
}

func TestGrantsOnDeletedNamespaceAreNotInherited(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.addMember("friend", "other")
	f.populateAndDeleteShop()
	f.mustSucceed("olga", request{line: "POST /v3/auth/permission?role=friend&resource=shop:*:*&action=r"}, nil)
	f.mustDo(createShop)
	f.seedConfig("shop", "db", "new-secret")
	st.Equal(t, "the friend reads", f.isAllowed("friend", readSecret), false)
}

// An earlier release deleted namespaces and users with only these operations, so the sole trace is
// an event in the change history.
func TestNamesDeletedByAnEarlierRelease(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.addOwner("olga", "shop")
	f.addMember("lead", "public")
	f.mustDo("PUT /v3/admin/cs/draft/policy?namespaceId=public&approvers=lead,future")
	for _, op := range []persistence.Op{persistence.RemoveTenant{ID: "shop"}, persistence.RemoveUser{Name: "lead"}} {
		_, err := f.store.Main.Write(audit.With(t.Context(), &audit.Act{User: "ann"}), op)
		st.Must(t, err)
	}
	f = f.restart()
	f.mustDo(createShop, "POST /v3/auth/user?username=lead&password=a-long-one", "POST /v3/auth/user?username=future&password=a-long-one")
	st.Equal(t, "olga is an owner", f.auth.service.OwnsSome("olga"), false)
	st.Equal(t, "the roles of the new user", len(f.auth.service.RolesOf("lead")), 0)
	st.Equal(t, "the approvers", strings.Join(f.config.approvalGate.Policies()[0].Approvers, ","), "lead (deleted),future")
}

func (s *shopNode) proposeChange(author string) request {
	s.t.Helper()
	var d changerequest.Request
	s.mustSucceed(author, request{line: "POST /v3/admin/cs/config/propose?content=by-" + author + "&" + secretKey}, &d)
	return formRequest("POST /v3/admin/cs/draft/approve", "draftId", d.ID)
}

func TestRecreatedUserIsNotApprover(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.run(f.governance.changeRequests.Run)
	const policy = "PUT /v3/admin/cs/draft/policy?namespaceId=shop&approvers=lead"
	f.addMember("lead", "shop")
	f.mustDo(policy, "DELETE /v3/auth/user?username=lead")
	f.addMember("lead", "shop")
	approve := f.proposeChange("ann")
	f.wantError("lead", approve, "not an approver")
	f.wantError("bob", approve, "not an approver") // losing the last approver does not let everybody approve
	f.mustDo(policy)
	f.mustSucceed("lead", approve, nil)
}

func TestTeamAsApprover(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.run(f.governance.changeRequests.Run)
	for _, user := range []string{"lea", "leo", "dev"} {
		f.addMember(user, "shop")
	}
	f.mustDo("POST /v3/auth/role?role=leads&username=lea", "POST /v3/auth/role?role=leads&username=leo", "POST /v3/auth/role?role=lea&username=dev",
		"PUT /v3/admin/cs/draft/policy?namespaceId=shop&approvers=leads,lea")
	st.Equal(t, "the approvers", strings.Join(f.config.approvalGate.Policies()[0].Approvers, ","), "team:leads,lea")
	f.createToken("leo", "ci", "shop:*:*=rw")
	approve := f.proposeChange("lea")
	f.wantError("lea", approve, "your own change request")
	f.wantError("ci", approve, "a named token cannot approve")
	f.wantError("dev", approve, "not an approver") // the entry lea is the user, not the team
	f.mustSucceed("leo", approve, nil)
}
