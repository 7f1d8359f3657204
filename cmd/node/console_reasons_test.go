package node

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// A refusal that a console form can cause names its reason and its field, also on the endpoints
// that imitate Nacos.
func TestRefusalsNameTheirReason(t *testing.T) {
	t.Parallel()
	g := newMaskingNode(t)
	const (
		post, put  = http.MethodPost, http.MethodPut
		ext        = "/v3/console/ext"
		namespaces = "/v3/console/core/namespace"
		publish    = ext + "/config/publish"
	)
	newConfig := func(more ...string) url.Values {
		return configForm(append([]string{"namespaceId", "full", "content", "a: 1", "expect", "any"}, more...)...)
	}
	clone := func(selection string) url.Values {
		return form("action", "config.clone", "namespaceId", "full", "targetNamespaceId", "public", "selection", selection)
	}
	token := form("name", "ci", "duration", "1h", "admin", "true")
	for _, step := range []struct {
		method, path string
		form         url.Values
		want         string // the key, reason and field; empty for a success
	}{
		{post, namespaces, form("customNamespaceId", "full", "namespaceName", "Full"), ""},
		{post, namespaces, form("customNamespaceId", "full", "namespaceName", "Again"), "exists exists customNamespaceId"},
		{post, namespaces, form("customNamespaceId", "a b", "namespaceName", "A"), "invalid characters customNamespaceId"},
		{post, namespaces, form("customNamespaceId", "rd", "namespaceName", "R&D"), "invalid forbidden_characters namespaceName"},
		{put, namespaces, form("namespaceId", "full", "namespaceName", "R&D"), "invalid forbidden_characters namespaceName"},
		{post, publish, newConfig(), ""},
		{http.MethodDelete, namespaces, form("namespaceId", "full"), "conflict namespace_not_empty"},
		{post, publish, newConfig("dataId", "a/b.yaml"), "invalid invalid_name dataId"},
		{post, publish, newConfig("dataId", "中文配置.yaml"), "invalid characters dataId"},
		{post, publish, newConfig("tags", "1,2,3,4,5,6"), "invalid too_many_items tags"},
		{post, publish, newConfig("expect", "absent"), "conflict changed"},
		{post, ext + "/bulk/plan", clone(`[{"groupName":"G","dataId":"a.yaml","asDataId":"x y.yaml"}]`), "invalid invalid_name dataId"},
		{post, ext + "/bulk/plan", clone(`[{"groupName":"G","dataId":"a.yaml"},{"groupName":"G","dataId":"b","asDataId":"a.yaml"}]`), "invalid selected_twice selection"},
		{post, ext + "/token", token, ""},
		{post, ext + "/token", token, "conflict exists name"},
		{post, "/v3/auth/user", form("username", "carl ", "password", testPassword), "invalid padded username"},
		{post, "/v3/auth/user", form("username", "reader", "password", testPassword), "invalid exists username"},
		{put, "/v3/auth/user", form("username", "reader", "newPassword", strings.Repeat("x", 73)), "invalid too_long newPassword"},
		{post, "/v3/auth/role", form("username", "nobody", "role", "r"), "invalid user_missing username"},
		{put, ext + "/me/password", form("old", "wrong", "new", "another password"), "password current_password old"},
		{http.MethodGet, ext + "/timemachine", form("namespaceId", "full", "backup", "none.zip"), "not_found backup_missing"},
		{put, "/v3/admin/governance/sla/objective", form("serviceName", "orders", "target", "99.5%"), "invalid not_number target"},
		{put, "/v3/admin/governance/sla/objective", form("serviceName", "orders", "target", "10"), "invalid out_of_range target"},
		{post, "/v3/console/ns/service", form("serviceName", "a b"), "invalid service_name serviceName"},
		{put, ext + "/switches", form("name", "clientBeatInterval", "value", "-5"), "invalid too_small value"},
		{post, "/v3/admin/dns/zone", form("zone", "a b"), "invalid domain_name zone"},
		{post, "/v3/admin/dns/zone/import", form("zone", "a.test", "content", "www A nowhere"), "invalid zone_file_invalid content"},
		{post, "/v3/admin/dns/zone/import", form("zone", "a.test", "content", "sub NS ns.example."), "invalid zone_file_unsupported content"},
		{post, "/v3/admin/dns/zone/import", form("zone", "a.test", "content", "; a comment"), "invalid zone_file_empty content"},
	} {
		w := g.callAs("admin", step.method, step.path, step.form)
		var body struct {
			Error struct {
				Key    string
				Params struct{ Reason, Field string }
			}
		}
		err := json.Unmarshal([]byte(w.Body), &body)
		got := strings.TrimSpace(body.Error.Key + " " + body.Error.Params.Reason + " " + body.Error.Params.Field)
		if err != nil || got != step.want {
			t.Errorf("%s %s %v: %+v, want %q", step.method, step.path, step.form, w, step.want)
		}
	}
}
