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
	"github.com/pharos-registry/pharos/service/audit"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/doctable"
	"github.com/pharos-registry/pharos/service/review"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/service/timeline"
	"github.com/pharos-registry/pharos/service/transfer"
	"github.com/pharos-registry/pharos/test/database"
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
func (f *floor) retireShop() deletedShop {
	f.t.Helper()
	f.owner("olga", "shop")
	f.token("ann", "ci", "shop:*:*=r", "other:*:*=r")
	f.place("other", "db", "unrelated")
	f.place("shop", "db", "old-secret")
	card := doctable.Ref{Key: st.Service("shop", "pay").Record()}
	_, err := f.store.records.Find("card").Write(audit.With(f.t.Context(), &audit.Act{User: "olga"}), card, []byte(`{"description":"old-secret"}`))
	st.Must(f.t, err)
	f.done("olga", request{line: "POST /v3/admin/cs/config/propose?content=old-secret-2&note=old-secret&" + secretKey}, nil)
	file, err := f.operations.backups.Create(f.t.Context())
	st.Must(f.t, err)
	old := deletedShop{at: strconv.FormatInt(time.Now().UnixMilli(), 10), backup: file.Name}
	f.do("DELETE /v3/admin/cs/config?"+secretKey, deleteShop)
	rows, err := f.store.mainDB.HistoryOf(f.t.Context(), st.Config("shop", "db"), 1, 1)
	st.Must(f.t, err)
	old.nid, old.id = rows.Items[0].NID, rows.Items[0].ID
	return old
}

func (f *floor) allowed(user, line string) bool {
	status, _ := f.try(user, request{line: line})
	return status == http.StatusOK
}

// responseContains reports whether the response to a request contains text.
func (f *floor) shows(user, line, text string) bool {
	_, body := f.try(user, request{line: line})
	return strings.Contains(body, text)
}

func TestNewNamespaceInheritsNoAccess(t *testing.T) {
	t.Parallel()
	call := func(line string) func(*floor) { return func(f *floor) { f.do(line) } }
	for name, create := range map[string]func(*floor){
		"v1":         call("POST /v1/console/namespaces?customNamespaceId=shop&namespaceName=shop"),
		"v2":         call("POST /v2/console/namespace?namespaceId=shop&namespaceName=shop"),
		"v3 admin":   call(createShop),
		"v3 console": call("POST /v3/console/core/namespace?customNamespaceId=shop&namespaceName=shop"),
		"team": func(f *floor) {
			f.done("ann", withForm(putTeam, "name", "next", "join", `["bob"]`, "newNamespaces", `["shop"]`, "rights", `[{"namespaceId":"shop","config":"r"}]`), nil)
		},
		"import": func(f *floor) {
			c := transfer.Change{Key: transfer.Key{Kind: transfer.Namespace, Namespace: "shop"}, Record: transfer.Record{"namespaceName": "shop"}, Origin: "test"}
			st.Must(f.t, f.operations.transfer.Put(f.t.Context(), c, config.Author{}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFloor(t)
			f.retireShop()
			create(f)
			f.place("shop", "db", "new-secret")
			st.Equal(t, "the former owner reads", f.allowed("olga", readSecret), false)
			st.Equal(t, "the old token reads", f.allowed("ci", readSecret), false)
			st.Equal(t, "the old token reads another namespace", f.allowed("ci", "GET /v1/cs/configs?tenant=other&group=G&dataId=db"), true)
		})
	}
}

func TestNewNamespaceInheritsNoHistory(t *testing.T) {
	t.Parallel()
	t.Run("embedded", func(t *testing.T) { checkHistoryIsSeparate(t, newFloor(t)) })
	database.Each(t, func(t *testing.T, db database.Server) {
		t.Helper()
		keys, set := db.Settings(db.Create("reuse")), floorSettings(t.TempDir())
		set.Storage.Platform, set.Storage.Sources = keys["spring.datasource.platform"], []settings.DataSource{{URL: keys["db.url.0"], User: keys["db.user.0"], Password: keys["db.password.0"]}}
		checkHistoryIsSeparate(t, openFloor(t, set))
	})
}

func checkHistoryIsSeparate(t *testing.T, f *floor) {
	t.Helper()
	old := f.retireShop()
	f.do(createShop)
	f.owner("nina", "shop")
	f.place("shop", "fresh", "new")
	st.Equal(t, "the former owner reads", f.allowed("olga", "GET /v1/cs/configs?tenant=shop&group=G&dataId=fresh"), false)

	const card, item = "namespaceId=shop&groupName=G&serviceName=pay", "/v3/console/ext/timemachine/item?namespaceId=shop&groupName=G&name=db"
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
		"/v3/admin/governance/card/history?" + card:                              "old-secret",
		"/v3/admin/governance/record/history?kind=card&" + card:                  "old-secret",
		item + "&backup=" + old.backup:                                           "old-secret",
	} {
		st.Equal(t, "an administrator sees "+path, f.shows("ann", "GET "+path, text), true)
		st.Equal(t, "the new owner sees "+path, f.shows("nina", "GET "+path, text), false)
	}
	st.Equal(t, "the new owner sees the change request", f.shows("nina", "GET /v3/admin/cs/draft/list?namespaceId=shop&closed=true", "old-secret"), false)
	f.refused("nina", request{line: "GET " + item + "&at=" + old.at}, "only an administrator")
	f.refused("nina", request{line: "POST /v3/console/ext/timemachine/restore?namespaceId=shop&backup=" + old.backup}, "only an administrator")
	undo := undoing(&timeline.Event{ID: "config-" + strconv.FormatInt(old.nid, 10)})
	f.refused("nina", undo, "event not found")

	st.Equal(t, "the new owner sees the new history", f.shows("nina", "GET /v3/admin/cs/history/list?pageNo=1&pageSize=9&namespaceId=shop&groupName=G&dataId=fresh", `"totalCount":1`), true)
	file, err := f.operations.backups.Create(t.Context())
	st.Must(t, err)
	st.Equal(t, "the new owner reads a new backup", f.shows("nina", "GET /v3/console/ext/timemachine?namespaceId=shop&backup="+file.Name, "fresh"), true)
	f.done("ann", undo, nil)
	st.Equal(t, "an administrator has handed over the old config", f.shows("nina", readSecret, "old-secret"), true)
}

func TestRestoredNamespaceKeepsAccessAndHistory(t *testing.T) {
	t.Parallel()
	for name, restore := range map[string]func(*floor, deletedShop){
		"inherit": func(f *floor, _ deletedShop) { f.do(createShop + "&inherit=true") },
		"undo":    func(f *floor, _ deletedShop) { f.done("ann", undoing(f.events("ann", "kinds=namespace")[0]), nil) },
		"backup": func(f *floor, old deletedShop) {
			f.done("olga", request{line: "POST /v3/console/ext/timemachine/restore?namespaceId=shop&backup=" + old.backup}, nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFloor(t)
			old := f.retireShop()
			restore(f, old)
			f.refused("ann", request{line: "POST /v2/console/namespace?namespaceId=shop&namespaceName=shop"}, "existed") // must revoke nothing
			for _, user := range []string{"olga", "ci"} {
				st.Equal(t, user+" reads the history", f.shows(user, fmt.Sprintf("GET /v3/admin/cs/history?%s&nid=%d", secretKey, old.nid), "old-secret"), true)
			}
		})
	}
}

func TestPermissionsGrantedForTheNewNamespaceStay(t *testing.T) {
	t.Parallel()
	f := newFloor(t)
	f.member("old", "shop")
	f.member("again", "shop")
	f.do(deleteShop)
	f.member("early", "shop")
	f.token("ann", "ci", "shop:*:*=r")
	f.done("ann", withForm(putTeam, "name", "again", "newNamespaces", `["shop"]`, "rights", `[{"namespaceId":"shop","config":"rw","naming":"rw"}]`), nil)
	f.place("shop", "db", "new")
	for user, want := range map[string]bool{"old": false, "again": true, "early": true, "ci": true} {
		st.Equal(t, user+" reads", f.allowed(user, readSecret), want)
	}
	f.done("ann", undoing(f.events("ann", "kinds=permission&groupName=old")[0]), nil)
	st.Equal(t, "old reads after the revocation is undone", f.allowed("old", readSecret), true)
}

func TestOwnerOfDeletedNamespaceCannotPassItOn(t *testing.T) {
	t.Parallel()
	f := newFloor(t)
	f.member("friend", "other")
	f.retireShop()
	f.done("olga", request{line: "POST /v3/auth/permission?role=friend&resource=shop:*:*&action=r"}, nil)
	f.do(createShop)
	f.place("shop", "db", "new-secret")
	st.Equal(t, "the friend reads", f.allowed("friend", readSecret), false)
}

// An earlier release deleted namespaces and users with only these operations, so the sole trace is
// an event in the change history.
func TestNamesDeletedByAnEarlierRelease(t *testing.T) {
	t.Parallel()
	f := newFloor(t)
	f.owner("olga", "shop")
	f.member("lead", "public")
	f.do("PUT /v3/admin/cs/draft/policy?namespaceId=public&approvers=lead,future")
	for _, op := range []persistence.Op{persistence.RemoveTenant{ID: "shop"}, persistence.RemoveUser{Name: "lead"}} {
		_, err := f.store.writer(f.store.mainDB)(audit.With(t.Context(), &audit.Act{User: "ann"}), op)
		st.Must(t, err)
	}
	f = f.restart()
	f.do(createShop, "POST /v3/auth/user?username=lead&password=a-long-one", "POST /v3/auth/user?username=future&password=a-long-one")
	st.Equal(t, "olga is an owner", f.auth.service.OwnsSome("olga"), false)
	st.Equal(t, "the roles of the new user", len(f.auth.service.RolesOf("lead")), 0)
	st.Equal(t, "the approvers", strings.Join(f.config.approvalGate.Policies()[0].Approvers, ","), "lead (deleted),future")
}

func (f *floor) approval(author string) request {
	f.t.Helper()
	var d review.Draft
	f.done(author, request{line: "POST /v3/admin/cs/config/propose?content=by-" + author + "&" + secretKey}, &d)
	return withForm("POST /v3/admin/cs/draft/approve", "draftId", d.ID)
}

func TestNewUserIsNoApprover(t *testing.T) {
	t.Parallel()
	f := newFloor(t)
	f.run(f.config.changeRequests.Run)
	const policy = "PUT /v3/admin/cs/draft/policy?namespaceId=shop&approvers=lead"
	f.member("lead", "shop")
	f.do(policy, "DELETE /v3/auth/user?username=lead")
	f.member("lead", "shop")
	approve := f.approval("ann")
	f.refused("lead", approve, "not an approver")
	f.refused("bob", approve, "not an approver") // losing the last approver does not let everybody approve
	f.do(policy)
	f.done("lead", approve, nil)
}

func TestTeamAsApprover(t *testing.T) {
	t.Parallel()
	f := newFloor(t)
	f.run(f.config.changeRequests.Run)
	for _, user := range []string{"lea", "leo", "dev"} {
		f.member(user, "shop")
	}
	f.do("POST /v3/auth/role?role=leads&username=lea", "POST /v3/auth/role?role=leads&username=leo", "POST /v3/auth/role?role=lea&username=dev",
		"PUT /v3/admin/cs/draft/policy?namespaceId=shop&approvers=leads,lea")
	st.Equal(t, "the approvers", strings.Join(f.config.approvalGate.Policies()[0].Approvers, ","), "team:leads,lea")
	f.token("leo", "ci", "shop:*:*=rw")
	approve := f.approval("lea")
	f.refused("lea", approve, "your own change request")
	f.refused("ci", approve, "a named token cannot approve")
	f.refused("dev", approve, "not an approver") // the entry lea is the user, not the team
	f.done("leo", approve, nil)
}
