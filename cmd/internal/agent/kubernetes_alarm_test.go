package agent

import (
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func (l *syncLab) alarms() string {
	status, body := l.Nodes[0].Get("/v3/admin/governance/alarm/list", nil)
	st.Equal(l.t, body, status, http.StatusOK)
	return body
}

// alarmStays checks that the sync's alarm keeps firing, or does not fire, for d.
func (l *syncLab) alarmStays(d time.Duration, what string, firing bool) {
	l.t.Helper()
	for end := time.Now().Add(d); !time.Now().After(end); time.Sleep(10 * time.Second) {
		if body := l.alarms(); strings.Contains(body, "sync_stalled") != firing {
			l.t.Fatalf("%s: want firing = %t, got %s", what, firing, body)
		}
	}
}

func TestStoppedSyncRaisesAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &syncLab{Lab: nodetest.Cluster(t, 3), t: t}
		_, body := l.Nodes[0].Call(http.MethodPost, "/v1/ns/instance", url.Values{"serviceName": {"K8S@@old"}, "ip": {"192.0.2.9"}, "port": {"80"}, "metadata": {
			`{"pharos.origin":"kubernetes/old","pharos.source":"shop/old","preserved.heart.beat.timeout":"3600000","preserved.ip.delete.timeout":"3600000"}`,
		}})
		st.Equal(t, "an instance of a 0.5.0 agent", body, "ok")
		k := newFakeKubernetes(t, l.Lab, 6443)
		k.set("web", 1)
		f := l.file(k, eastSync)
		stop := l.start(f, l.options())
		l.alarmStays(4*time.Minute, "idle", false)
		stop()
		l.alarmStays(2*time.Minute, "agent restarting", false)
		time.Sleep(time.Minute)
		assertContains(t, "agent stopped", l.alarms(), "public/K8S/e is not updating these services (1): web")
		l.start(f, l.options())
		time.Sleep(time.Minute)
		l.alarmStays(0, "agent running", false)
	})
}

func TestOutdatedSyncRaisesAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &syncLab{Lab: nodetest.Cluster(t, 1), t: t}
		k, node := newFakeKubernetes(t, l.Lab, 6443), l.Nodes[0]
		k.set("web", 1, 2, 3)
		f := l.file(k, eastSync)
		stop := l.start(f, l.options())
		l.after(time.Second, "startup", "1e 2e 3e")
		node.Stop()
		time.Sleep(4 * time.Minute)
		node.Start()
		node.Ready()
		l.alarmStays(4*time.Minute, "Pharos restarted", false)
		k.setFault("down")
		l.alarmStays(2*time.Minute, "API server restarting", false)
		time.Sleep(2 * time.Minute)
		l.alarmStays(0, "API server down", true)
		stop()
		stop = l.start(f, l.options())
		l.alarmStays(2*time.Minute, "a new agent renews the instances", true)
		k.setFault("")
		time.Sleep(70 * time.Second)
		l.alarmStays(0, "API server up", false)
		stop()
		node.Stop()
		node.Start()
		node.Ready()
		time.Sleep(4 * time.Minute)
		l.alarmStays(0, "only Pharos came back", true)
	})
}

func TestSyncWarnsAboutMisspelledNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &syncLab{Lab: nodetest.Cluster(t, 1), t: t}
		k, o := newFakeKubernetes(t, l.Lab, 6443), l.options()
		var log strings.Builder
		o.Log = slog.New(slog.NewTextHandler(&log, nil))
		k.set("web", 1)
		stop := l.start(l.file(k, "name: e, namespaces: [shop, shpo]"), o)
		time.Sleep(time.Second)
		k.set("web", 2)
		l.after(2*time.Second, "the other namespace", "2e")
		stop()
		st.Equal(t, "warnings", strings.Count(log.String(), "no Service to sync"), 1)
		assertContains(t, "log", log.String(), "namespace=shpo")
	})
}
