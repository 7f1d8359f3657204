package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// syncLab runs agents between fake API servers and a real Pharos cluster.
type syncLab struct {
	*nodetest.Lab

	t     *testing.T
	token string
}

func (l *syncLab) options() Options {
	return Options{Dial: dialer(l.Lab), Log: slog.New(slog.NewTextHandler(l.t.Output(), nil))}
}

func (l *syncLab) file(k *fakeKubernetes, keys string) *File {
	f, err := parse(l.t, fmt.Sprintf("servers: [%s]\nkubernetes: {server: 'https://%s', tokenFile: account, caFile: ca.crt, group: K8S, %s}", l.Nodes[0].Addr(), k.address, keys), k.dir)
	st.Must(l.t, err)
	return f
}

func (l *syncLab) start(f *File, o Options) (stop func()) {
	ctx, cancel := context.WithCancel(l.t.Context())
	var agent sync.WaitGroup
	agent.Go(func() {
		if err := Run(ctx, f, o); err != nil {
			l.t.Error(err)
		}
	})
	l.t.Cleanup(agent.Wait)
	return func() { cancel(); agent.Wait() }
}

// hosts returns the healthy instances on a node, each as the last byte of its address and its origin.
func (l *syncLab) hosts(node *nodetest.Member, service string) string {
	_, body := node.Get("/v1/ns/instance/list", url.Values{"serviceName": {"K8S@@" + service}, "healthyOnly": {"true"}, "accessToken": {l.token}})
	var list struct{ Hosts []client.Instance }
	st.Must(l.t, json.Unmarshal([]byte(body), &list))
	var all []string
	for _, in := range list.Hosts {
		all = append(all, strings.TrimPrefix(in.IP, "192.0.2.")+strings.TrimPrefix(in.Metadata["pharos.origin"], "kubernetes/"))
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// after checks the service "web" after d. Until then, it must not become empty unless want is empty.
func (l *syncLab) after(d time.Duration, what, want string) {
	l.t.Helper()
	guarded := want != "" && l.hosts(l.Nodes[0], "web") != ""
	for range 100 {
		time.Sleep(d / 100)
		for _, node := range l.Nodes {
			if guarded && l.hosts(node, "web") == "" {
				l.t.Fatalf("%s: the list is empty", what)
			}
		}
	}
	for _, node := range l.Nodes {
		st.Equal(l.t, what, l.hosts(node, "web"), want)
	}
}

const eastSync = "name: e, namespaces: [shop]"

func TestSyncFollowsEndpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &syncLab{Lab: nodetest.Cluster(t, 3), t: t}
		k := newFakeKubernetes(t, l.Lab, 6443)
		k.set("web", 1, 2)
		l.start(l.file(k, "name: e, namespaces: [denied, shop]"), l.options())
		l.after(time.Second, "startup", "1e 2e")
		k.set("web", 2, 3)
		l.after(time.Second, "one replaced", "2e 3e")
		k.set("web", 4)
		l.after(2*time.Second, "all replaced", "4e")
		k.set("web")
		l.after(time.Second/2, "between two slices", "4e")
		k.set("web", 5)
		l.after(2*time.Second, "after the gap", "5e")
		k.set("web")
		l.after(2*time.Second, "scaled to zero", "")
		k.set("web", 5)
		l.after(time.Second, "scaled up", "5e")
		k.remove("web")
		l.after(time.Second/2, "deleted", "")
		k.set("web", 6)
		l.after(time.Second, "created again", "6e")
	})
}

func TestSyncThroughFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &syncLab{Lab: nodetest.Cluster(t, 1), t: t}
		k, node := newFakeKubernetes(t, l.Lab, 6443), l.Nodes[0]
		k.set("web", 1)
		k.set("old", 1)
		f := l.file(k, eastSync)
		stop := l.start(f, l.options())
		l.after(time.Second, "startup", "1e")
		for i, fault := range []string{"down", "expired", "partial list", "proxy page", "silent"} {
			k.setFault(fault)
			l.after(10*time.Second, fault, fmt.Sprint(i+1, "e"))
			k.rotateToken()
			k.set("web", i+2)
			k.setFault("")
			l.after(45*time.Second, "after "+fault, fmt.Sprint(i+2, "e"))
		}

		stop()
		k.remove("old")
		unreachable := l.options()
		unreachable.Log = slog.New(slog.DiscardHandler)
		unreachable.Dial = func(ctx context.Context, network, to string) (net.Conn, error) {
			if to == k.address {
				return nil, net.ErrClosed
			}
			return dialer(l.Lab)(ctx, network, to)
		}
		stop = l.start(f, unreachable)
		l.after(62*time.Minute, "agent restarted without an API server", "6e")
		st.Equal(t, "deletion not known yet", l.hosts(node, "old"), "1e")
		stop()
		l.start(f, l.options())
		l.after(time.Second, "agent restarted", "6e")
		st.Equal(t, "deleted in the meantime", l.hosts(node, "old"), "")

		node.Stop()
		node.Start()
		node.Ready()
		l.after(0, "Pharos restarted", "6e")
		node.Crash()
		st.Must(t, os.RemoveAll(node.Dir()))
		node.Start()
		node.Ready()
		l.after(30*time.Second, "Pharos lost its data", "6e")
	})
}

func TestSyncChangesOnlyItsOwnInstances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &syncLab{Lab: nodetest.Cluster(t, 1), t: t}
		write := func(method, host, enabled string) {
			_, body := l.Nodes[0].Call(method, "/v1/ns/instance", url.Values{"serviceName": {"K8S@@web"}, "ip": {"192.0.2." + host}, "port": {"80"}, "enabled": {enabled}})
			st.Equal(t, method, body, "ok")
		}
		east, west := newFakeKubernetes(t, l.Lab, 6443), newFakeKubernetes(t, l.Lab, 6444)
		write(http.MethodPost, "1", "true")
		east.set("web", 1, 2, 3)
		l.start(l.file(east, eastSync), l.options())
		l.after(time.Second, "an SDK was first", "1 2e 3e")
		west.set("web", 3, 4)
		stop := l.start(l.file(west, "name: w, namespaces: [shop]"), l.options())
		write(http.MethodPost, "2", "true")
		l.after(2*time.Second, "two clusters", "1 2 3e 4w")
		west.remove("web")
		east.set("web", 3)
		l.after(2*time.Second, "shared addresses removed", "1 2 3e")
		west.set("web", 1, 4)
		l.after(time.Minute, "the SDK's instances expired", "1w 3e 4w")
		write(http.MethodPut, "4", "false")
		stop()
		l.start(l.file(west, "name: w, namespaces: [shop]"), l.options())
		l.after(20*time.Second, "disabled by an operator", "1w 3e")
		west.remove("web")
		l.after(time.Second, "deleted in one cluster", "3e")
		_, body := l.Nodes[0].Get("/v2/ns/catalog/instances", url.Values{"serviceName": {"K8S@@web"}, "pageNo": {"1"}, "pageSize": {"9"}})
		assertContains(t, "the disabled instance is removed too", body, `"count":1`)
	})
}

func TestSyncToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const password = "the password of a test"
		l := &syncLab{Lab: nodetest.New(t, 1), t: t}
		node := l.Nodes[0]
		node.Tune(func(s *settings.Settings) {
			s.Auth.Enabled, s.Auth.AdminPassword, s.Auth.MaxTokenLifetime = settings.Yes, password, time.Hour
		})
		node.Start()
		l.Ready()
		k := newFakeKubernetes(t, l.Lab, 6443)
		f, o := l.file(k, eastSync), l.options()
		f.PasswordFile, o.Password = f.Kubernetes.CAFile, "wrong"
		assertContains(t, "another file", CreateSyncToken(t.Context(), f, "nacos", o), "would be overwritten")
		f.PasswordFile += ".token"
		started := time.Now()
		st.Equal(t, "a wrong password is denied", errors.Is(CreateSyncToken(t.Context(), f, "nacos", o), client.ErrDenied), true)
		st.Equal(t, "without a retry", time.Since(started) < minLoginInterval, true)
		o.Password = password
		assertContains(t, "a restart", CreateSyncToken(t.Context(), f, "nacos", o), "previous attempt was denied")
		st.Must(t, os.Remove(f.PasswordFile+".denied"))
		k.set("web", 1)
		for i, want := range []string{"1e", "2e"} {
			st.Must(t, CreateSyncToken(t.Context(), f, "nacos", o))
			status, _ := node.Get("/v1/ns/instance/list", url.Values{"serviceName": {"K8S@@web"}, "accessToken": {l.token}})
			st.Equal(t, "the previous token", status, http.StatusForbidden)
			l.token, _ = f.password(t.Context(), "")
			if i == 0 {
				l.start(f, l.options())
			} else { // the running agent must reread the file
				k.set("web", 2)
			}
			l.after(2*time.Second, "with the token", want)
		}
		for _, path := range []string{"/v1/cs/configs", "/v1/ns/instance/list"} {
			status, _ := node.Get(path, url.Values{"dataId": {"a"}, "group": {"K8S"}, "serviceName": {"OTHER@@web"}, "accessToken": {l.token}})
			st.Equal(t, path, status, http.StatusForbidden)
		}
	})
}
