package agent

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestSyncTiesOverridesToPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &syncLab{Lab: nodetest.Cluster(t, 3), t: t}
		k, other := newFakeKubernetes(t, l.Lab, 6443), podEndpoint(1, "other", true)
		setPod := func(uid string, ready bool) { k.setEndpoints("web", other, podEndpoint(2, uid, ready)) }
		override := func(field, value string) {
			_, body := l.Nodes[0].Call(http.MethodPut, "/v1/ns/instance", url.Values{"serviceName": {"K8S@@web"}, "ip": {"192.0.2.2"}, "port": {"80"}, field: {value}})
			st.Equal(t, field, body, "ok")
			time.Sleep(time.Second)
		}
		shows := func(text string) bool {
			_, body := l.Nodes[0].Get("/v2/ns/catalog/instances", url.Values{"serviceName": {"K8S@@web"}, "pageNo": {"1"}, "pageSize": {"9"}})
			return strings.Contains(body, text)
		}
		setPod("first", true)
		f := l.file(k, eastSync)
		stop := l.start(f, l.options())
		l.after(2*time.Second, "startup", "1e 2e")
		pod := "first"
		for _, tt := range []struct{ field, value, shown, hosts string }{
			{"enabled", "false", `"enabled":false`, "1e"},
			{"weight", "7", `"weight":7`, "1e 2e"},
			{"metadata", `{"note":"sick"}`, "sick", "1e 2e"},
		} {
			override(tt.field, tt.value)
			setPod(pod, false)
			l.after(5*time.Second, tt.field+": unready", "1e")
			stop()
			stop = l.start(f, l.options())
			l.after(5*time.Second, tt.field+": agent restarted", "1e")
			setPod(pod, true)
			l.after(time.Second, tt.field+": ready again", tt.hosts)
			st.Equal(t, tt.field+" is preserved", shows(tt.shown), true)
			pod = tt.field
			setPod(pod, true)
			l.after(7*time.Second, tt.field+": new pod", "1e 2e")
			st.Equal(t, tt.field+" is inherited", shows(tt.shown), false)
		}

		override("enabled", "false")
		k.setEndpoints("web", other)
		time.Sleep(time.Second)
		setPod("second", true)
		l.after(7*time.Second, "new pod after a short gap", "1e 2e")

		override("enabled", "false")
		setPod("replacement", true)
		time.Sleep(time.Second)
		stop()
		stop = l.start(f, l.options())
		l.after(7*time.Second, "new pod just before the agent restarted", "1e 2e")

		override("enabled", "false")
		stop()
		setPod("third", true)
		l.start(f, l.options())
		l.after(7*time.Second, "new pod while the agent was down", "1e 2e")

		override("enabled", "false")
		setPod("third", false)
		time.Sleep(time.Second)
		override("enabled", "true")
		l.after(0, "enabled while unready", "1e")
		time.Sleep(15 * time.Second)
		st.Equal(t, "an unready pod without an override is listed", shows("192.0.2.2"), false)
	})
}
