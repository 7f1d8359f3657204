package migration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/operations/replication"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func TestReplicationAfterPartition(t *testing.T) {
	t.Parallel()
	const nodes = 3
	cluster := func() site {
		if need.Size(1, nodes) == 1 {
			return start(t, nil)
		}
		return newSite(t, server.StartCluster(t, nodes, server.ClusterOptions{Env: []string{longExpiryEnv}}).Nodes[1], "")
	}
	east, west := cluster().withAdmin(), cluster().withAdmin()
	d := newWorkspace(t, "PHAROS_FROM_PASSWORD="+password, "PHAROS_TO_PASSWORD="+password)
	var broken atomic.Bool
	wan := west.startProxy(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if broken.Load() {
			panic(http.ErrAbortHandler)
		}
		next.ServeHTTP(w, r)
	})
	listen := fmt.Sprint("127.0.0.1:", server.FreePort(t))
	d.write("link.yaml", manualBlocks(t, "replication.md", "yaml", "east:8848", east.Addr(), "west:8848", wan, "127.0.0.1:9850", listen)[0]+"interval: 100ms\ngrace: 5m\ntimeout: 2m\n")
	monitor, err := client.New(client.Options{Server: "http://" + listen})
	must(t, err)
	status := func() (s replication.Status) {
		b, _ := monitor.Download(t.Context(), "/status", nil)
		_ = json.Unmarshal(b, &s) // Up stays false until the monitor is listening
		return s
	}
	settled := func() (s replication.Status) {
		t.Helper()
		since := time.Now()
		wait.Equal(t, "differences", "true []", func() string {
			s = status()
			return fmt.Sprint(s.Up && s.Compared.After(since), s.Differences)
		})
		return s
	}
	for _, name := range []string{"both.yaml", "east.yaml", "west.yaml&tenant=shop", "local.txt", "local.yaml&tenant=other"} {
		east.do("POST" + configPath + name + "&content=1")
	}
	east.do("POST" + instancePath + "web&ip=127.0.0.2")
	west.do("POST" + instancePath + "pay&ip=127.0.0.3&namespaceId=shop")
	d.spawn("replicate link.yaml")
	west.awaitHosts("web", "127.0.0.2*")
	east.awaitHosts("pay&namespaceId=shop", "127.0.0.3*")
	east.checkNeverEmpty("pay&namespaceId=shop")
	settled()

	broken.Store(true)
	wait.Equal(t, "up", false, func() bool { return status().Up })
	east.do("POST" + configPath + "both.yaml&content=east")
	west.do("POST" + configPath + "both.yaml&content=west")
	east.do("DELETE" + configPath + "east.yaml")
	west.do("DELETE" + configPath + "west.yaml&tenant=shop")
	west.do("POST" + configPath + "new.yaml&content=new&tag=blue")
	east.do("POST" + instancePath + "web&ip=127.0.0.4")
	east.do("DELETE" + instancePath + "web&ip=127.0.0.2")
	west.awaitHosts("web", "127.0.0.2*")

	broken.Store(false)
	for _, s := range []site{east, west} {
		s.awaitConfig("both.yaml", "east")
		s.awaitConfig("east.yaml", "")
		s.awaitConfig("west.yaml&tenant=shop", "")
		s.awaitConfig("new.yaml&tag=blue", "new")
	}
	west.awaitHosts("web", "127.0.0.4*")
	east.awaitHosts("web", "127.0.0.4")
	west.awaitConfig("local.txt", "")
	west.awaitConfig("local.yaml&tenant=other", "")
	if before, after := settled(), settled(); after.Writes != before.Writes {
		t.Errorf("it goes on writing: %+v, then %+v", before, after)
	}
	metrics, err := monitor.Download(t.Context(), "/metrics", nil)
	must(t, err)
	checkContains(t, string(metrics), "\npharos_link_differences 0\n")
}

func TestAnEmptiedSourceDeletesNothing(t *testing.T) {
	t.Parallel()
	east, west, d := start(t, nil), start(t, nil), newWorkspace(t)
	var now atomic.Pointer[site]
	now.Store(&east)
	source := east.startProxy(func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: now.Load().Addr()}).ServeHTTP(w, r)
	})
	line := "migrate --from http://" + source + "/nacos --server " + west.URL("")
	east.do("POST" + configPath + "lost&content=1")
	east.do("POST" + configPath + "again&content=1")
	east.do("POST" + instancePath + "db&ip=127.0.0.3&ephemeral=false")
	d.run(line, 0)
	emptied := start(t, nil)
	emptied.do("POST" + configPath + "again&content=1")
	now.Store(&emptied)
	d.run(line, 7, "data store was replaced", "--max-deletions 2", "differences: 2")
	d.run(line, 7, "differences: 2")
	west.awaitConfig("lost", "1")
	d.run(line+" --max-deletions 2", 0)
	west.awaitConfig("lost", "")
}
