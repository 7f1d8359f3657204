package storage

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/grpcclient"
	"github.com/pharos-registry/pharos/test/support/inherited"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/server"
)

// Every protocol serves a stored config whose name it would reject for a new config. Searches find
// it even if the database has no default escape character.
func TestStoredNames(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	const group = inherited.Group
	db := mariadb.Start(t, "--sql-mode=NO_BACKSLASH_ESCAPES")
	c := clientOf(server.Start(t, server.Options{Settings: db.Settings(db.Create("nacos"))}))
	c.s.Stop()
	names := []string{"订单_1.yml", "a b_100%!.yml"}
	for _, name := range names {
		_, err := db.DB("nacos").ExecContext(t.Context(), fmt.Sprintf("INSERT INTO config_info (data_id, group_id, content) VALUES (_utf8mb4 x'%x', '%s', 'stored')", name, group))
		st.Must(t, err)
	}
	c.s.Restart()
	c.send(t, apiRequest{"POST", "/v1/auth/users/admin", "password=" + adminPassword})
	c.token = c.login(t, "password="+adminPassword)
	sdk, _ := grpcclient.Connect(t, fmt.Sprint("127.0.0.1:", c.s.Port+1000), grpcclient.Options{}, grpcclient.Setup{Module: "config"})
	call := func(kind, body, want string) {
		t.Helper()
		if p, err := sdk.Call(t.Context(), kind, body, nil); err != nil || !strings.Contains(string(p.Body), want) {
			t.Errorf("%s %s: %s %v, want %s", kind, body, p.Body, err, want)
		}
	}
	dir := filepath.Join(t.TempDir(), "export")
	c.command(t, server.Binary(t), "config", "export", dir)

	for _, name := range names {
		query := "?" + url.Values{"dataId": {name}, "group": {group}, "groupName": {group}}.Encode()
		key := fmt.Sprintf(`{"dataId":%q,"group":%q,"md5":"old"}`, name, group)
		for _, path := range []string{"/v1/cs/configs", "/v2/cs/config", "/v3/client/cs/config", "/v3/admin/cs/config", "/v3/console/cs/config", consoleAPI + "config"} {
			c.expect(t, "GET "+path+query, "stored")
		}
		c.expect(t, "GET /v1/cs/configs"+query+"&exportV2=true&ids=", name)
		c.expect(t, "GET /v1/cs/configs?search=blur&pageNo=1&pageSize=9&group=&config_detail=stored&dataId="+url.QueryEscape(strings.TrimSuffix(name, "yml")+"*"), `"totalCount":1`)
		call("ConfigQueryRequest", key, "stored")
		file := filepath.Join(dir, group, name)
		content, err := os.ReadFile(file)
		st.Must(t, err)
		st.Equal(t, "exported content", string(content), "stored")

		// The same data ID is invalid in another group or namespace.
		for _, other := range []string{strings.ReplaceAll(query, "groupName=", "groupName=other"), query + "&namespaceId=other"} {
			status, body := c.send(t, apiRequest{http.MethodPost, "/v3/admin/cs/config" + other, "content=x"})
			c.checkResponse(t, other, http.StatusBadRequest, "", status, body)
		}
		call("ConfigQueryRequest", strings.Replace(key, `"group":"`, `"group":"other`, 1), "is illegal")

		removals := []func(){
			func() { call("ConfigRemoveRequest", key, `"resultCode":200`) },
			func() { c.command(t, server.Binary(t), "config", "delete", name, "-g", group, "-y") },
		}
		for _, path := range []string{"/v1/cs/configs", "/v2/cs/config", "/v3/admin/cs/config", consoleAPI + "config"} {
			removals = append(removals, func() { c.expect(t, "DELETE "+path+query+"&expect=any", "") })
		}
		listen := func() {
			call("ConfigBatchListenRequest", `{"listen":true,"configListenContexts":[`+key+`]}`, name)
			if c.poll(t, inherited.Config{DataID: url.QueryEscape(name), Content: "old"}) == "" {
				t.Errorf("a listener is not told of the change to %s", name)
			}
		}
		for _, remove := range removals {
			listen()
			remove()
			listen()
			call("ConfigQueryRequest", key, "config data not exist")
			c.expect(t, "POST /v1/cs/configs"+query+"&content=edited", "true")
		}
	}
	c.command(t, server.Binary(t), "config", "apply", dir, "-y")
	c.expect(t, "GET /v1/cs/configs?group="+group+"&dataId="+url.QueryEscape(names[1]), "stored")
}
