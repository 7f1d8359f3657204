package doctor_test

import (
	"crypto/md5"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/monitoring/explain"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func reasons(e explain.Explanation) string {
	return st.Join(e.Steps, func(s explain.Step) string { return s.Reason })
}

func digest(content string) string { return fmt.Sprintf("%x", md5.Sum([]byte(content))) }

// Each explanation must agree with the instance list that the described client actually receives.
func TestExplainInstances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		labels := filepath.Join(t.TempDir(), "labels")
		st.Must(t, os.WriteFile(labels, []byte("10.2.0.1 = zone=a\n10.3.0.1 = zone=a\n"), 0o600))
		l := start(t, 2, func(s *settings.Settings) { s.Naming.CMDBFile = labels })
		m := l.Nodes[0]
		for i, more := range []string{"", "enabled=false", "healthy=false", "clusterName=east", "weight=0"} {
			do(t, m, fmt.Sprintf("POST /v1/ns/instance?serviceName=s&ip=10.2.0.%d&port=80&%s", i+1, more))
		}
		time.Sleep(time.Second)
		check := func(query, want string) {
			t.Helper()
			const path = "GET /v3/admin/ns/explain?serviceName=s&"
			st.Equal(t, query, reasons(getData[explain.Explanation](t, m, path+query)), want)
			list := do(t, m, "GET /v1/ns/instance/list?serviceName=s&"+strings.Replace(query, "clientIp", "clientIP", 1))
			for i := range 6 {
				ip := fmt.Sprintf("10.2.0.%d", i+1)
				st.Equal(t, query+": "+ip, getData[explain.Explanation](t, m, path+query+"&instance="+ip+":80").Gets, strings.Contains(list, ip))
			}
		}
		check("", "listed, disabled, listed_unhealthy, listed, no_weight")
		check("clusters=DEFAULT&healthyOnly=true", "listed, disabled, unhealthy, other_cluster, no_weight")
		check("namespaceId=dev", "not_registered, elsewhere")

		connect(t, l, l.Nodes[1], "naming").request("SubscribeServiceRequest", `{"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":"s","subscribe":true,"clusters":"east"}`)
		st.Equal(t, "a subscriber of another node", reasons(getData[explain.Explanation](t, m, "GET /v3/admin/ns/explain?serviceName=s&clientIp="+sdkIP)),
			"subscribed, other_cluster, disabled, other_cluster, listed, other_cluster")

		do(t, m, "PUT /v1/ns/service?serviceName=s&protectThreshold=0.9&selector="+url.QueryEscape(`{"type":"label","expression":"CONSUMER.label.zone=PROVIDER.label.zone"}`))
		check("clientIp=10.3.0.1", "not_subscribed, listed, disabled, selector, selector, selector")
		check("clientIp=10.3.0.2", "not_subscribed, selector_idle, listed, disabled, protected, listed, no_weight")
	})
}

func TestExplainConfig(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t, 2, skipBaselineChecks)
		m := l.Nodes[0]
		const v1, path = " /v1/cs/configs?dataId=d&group=G&", "GET /v3/admin/cs/explain?dataId=d&groupName=G&"
		const gray = "POST /v3/admin/cs/config/gray?dataId=d&groupName=G&grayName=east&grayType=tagv2&grayVersion=1.0.0&grayPriority=1&grayRuleExp=zone%3Deast&content="
		do(t, m, "POST"+v1+"content=main")
		do(t, m, "POST"+v1+"content=beta", "betaIps", "10.3.0.1")
		do(t, m, "POST"+v1+"content=blue&tag=blue")
		for _, c := range []struct{ ip, tag, want string }{
			{"10.3.0.2", "", "no_match, no_match, main"},
			{"10.3.0.1", "blue", "match, outranked, outranked"},
			{"10.3.0.2", "blue", "no_match, match, outranked"},
			{"10.3.0.2", "red", "no_match, no_match, tag_missing"},
		} {
			_, got := try(m, "GET"+v1+"tag="+c.tag, "X-Forwarded-For", c.ip)
			for _, content := range []string{"main", "beta", "blue"} {
				e := getData[explain.Explanation](t, m, path+"clientIp="+c.ip+"&tag="+c.tag+"&md5="+digest(content))
				st.Equal(t, fmt.Sprint(c, content), []any{e.Gets, reasons(e)}, []any{got == content, "not_listening, " + c.want})
			}
		}
		check := func(query, want string) {
			t.Helper()
			time.Sleep(time.Second)
			st.Equal(t, query, reasons(getData[explain.Explanation](t, m, path+query)), want)
		}
		check("namespaceId=dev&md5=0", "missing, not_current, elsewhere")
		do(t, m, gray+"east")
		check("labels=zone%3Deast", "no_match, no_match, match, outranked")
		s := connect(t, l, l.Nodes[1], "config")
		checkContains(t, s.request("ConfigQueryRequest", `{"dataId":"d","group":"G"}`), `"content":"east"`)
		s.request("ConfigBatchListenRequest", `{"listen":true,"configListenContexts":[{"dataId":"d","group":"G","md5":"`+digest("east")+`"}]}`)
		check("clientIp="+sdkIP, "listening, no_match, no_match, match, outranked")
		do(t, m, gray+"newer")
		check("clientIp="+sdkIP, "behind, no_match, no_match, match, outranked")

		for _, query := range []string{"clientIp=host", "labels=zone", "tag=" + strings.Repeat("x", 2000)} {
			status, _ := try(m, path+query)
			st.Equal(t, query, status, http.StatusBadRequest)
		}
	})
}

func TestExplainPermissions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := start(t, 1, func(s *settings.Settings) { s.Auth.Enabled, s.Auth.AdminPassword = settings.Yes, password }).Nodes[0]
		login := func(user string) []string {
			var s struct{ AccessToken string }
			st.Must(t, json.Unmarshal([]byte(do(t, m, "POST /v1/auth/users/login?username="+user+"&password="+password)), &s))
			return []string{"Authorization", "Bearer " + s.AccessToken}
		}
		admin := login("nacos")
		for _, r := range []string{
			"auth/users?username=ann&password=" + password, "auth/roles?username=ann&role=dev", "auth/permissions?role=dev&resource=dev:*:*&action=r",
			"cs/configs?dataId=x&group=G&content=x", "ns/instance?serviceName=x&groupName=G&ip=10.2.0.1&port=80",
		} {
			do(t, m, "POST /v1/"+r, admin...)
		}
		ann := login("ann")
		for module, absent := range map[string]string{"cs": "missing", "ns": "not_registered"} {
			path := "GET /v3/admin/" + module + "/explain?dataId=x&serviceName=x&groupName=G&"
			st.Equal(t, "no permission", reasons(getData[explain.Explanation](t, m, path+"clientUser=ann", admin...)), "forbidden")
			st.Equal(t, "an administrator sees namesakes", reasons(getData[explain.Explanation](t, m, path+"namespaceId=dev", admin...)), "login, "+absent+", elsewhere")
			st.Equal(t, "a user does not", reasons(getData[explain.Explanation](t, m, path+"namespaceId=dev&clientUser=ann", ann...)), "permitted, "+absent)
			status, _ := try(m, path+"namespaceId=dev&clientUser=nacos", ann...)
			st.Equal(t, "asking about another user", status, http.StatusForbidden)
		}
	})
}
