// Package push_test checks the UDP and gRPC pushes that the pharos binary sends to subscribers. The
// notice benchmark in scripts/bench measures push latency.
package push_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// coalesceWindow is how long the server collects further changes after a push.
const coalesceWindow = 50 * time.Millisecond

// A subscriber receives a push when an instance is registered, changed or deregistered.
func TestPushAfterEachWrite(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "reads the metrics of one node")
	srv := server.Start(t, server.Options{})
	const svc = "DEFAULT_GROUP@@told"
	call(t, srv, http.MethodPost, "/v1/ns/instance", instance(svc, "10.0.0.1"), javaUserAgent)
	s := newSubscriber(t, false)

	// A new subscription receives one initial push after half a second.
	began := time.Now()
	s.subscribe(srv, svc, "", javaUserAgent)
	last := s.next()
	if d := last.at.Sub(began); d < 480*time.Millisecond {
		t.Errorf("the first push came after %v, want half a second", d)
	}
	s.subscribe(srv, svc, "", javaUserAgent) // renewing the subscription triggers no push
	s.expectNoPush(800 * time.Millisecond)

	for _, step := range []struct {
		what   string
		method string
		form   url.Values
		want   string
	}{
		{"new", http.MethodPost, instance(svc, "10.0.0.2"), "10.0.0.1:8080 10.0.0.2:8080"},
		{"changed", http.MethodPost, instance(svc, "10.0.0.2", "metadata", longTTLMetadata+",a=1"), "10.0.0.1:8080 10.0.0.2:8080"},
		{"gone", http.MethodDelete, instance(svc, "10.0.0.2"), "10.0.0.1:8080"},
		{"last gone", http.MethodDelete, instance(svc, "10.0.0.1"), ""},
		{"back", http.MethodPost, instance(svc, "10.0.0.1"), "10.0.0.1:8080"},
	} {
		call(t, srv, step.method, "/v1/ns/instance", step.form, javaUserAgent)
		p := s.next()
		if got := strings.Join(p.service.addresses(), " "); got != step.want {
			t.Errorf("%s: notified of %q, want %q", step.what, got, step.want)
		}
		if p.service.Name != svc || p.service.Clusters != "" || p.service.GroupName != "" || p.service.CacheMillis != 10_000 {
			t.Errorf("%s: notified %s", step.what, p.data)
		}
		if p.lastRefTime <= last.lastRefTime || p.service.LastRefTime <= last.service.LastRefTime {
			t.Errorf("%s: lastRefTime %d and %d are not newer than %d and %d", step.what,
				p.lastRefTime, p.service.LastRefTime, last.lastRefTime, last.service.LastRefTime)
		}
		last = p
	}
	wait.True(t, "the metrics count one empty push", func() bool {
		return strings.Contains(call(t, srv, http.MethodGet, "/actuator/prometheus", nil, javaUserAgent), `nacos_monitor{module="naming",name="emptyPush"} 1`+"\n")
	})
}

// The initial push of an unchanged list is newer than the response to the subscription. The Java SDK
// would otherwise warn of outdated data. Behind a load balancer, a client often subscribes again.
func TestInitialPushIsNewerThanResponse(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "needs two subscriptions on the same node")
	srv := server.Start(t, server.Options{})
	const svc = "DEFAULT_GROUP@@unchanged"
	call(t, srv, http.MethodPost, "/v1/ns/instance", instance(svc, "10.0.0.1"), javaUserAgent)
	var previous int64
	for i := range 2 {
		s := newSubscriber(t, false)
		var response serviceInfo
		body := call(t, srv, http.MethodGet, listPath, s.listForm(svc, ""), javaUserAgent)
		if err := json.Unmarshal([]byte(body), &response); err != nil {
			t.Fatal(err)
		}
		pushed := s.next().service.LastRefTime
		if pushed <= max(response.LastRefTime, previous) {
			t.Errorf("subscriber %d: the push has lastRefTime %d, the response %d and the previous push %d", i, pushed, response.LastRefTime, previous)
		}
		previous = pushed
	}
}

// A burst of writes is coalesced into at most one datagram per window.
func TestBurstIsCoalesced(t *testing.T) {
	t.Parallel()
	srv := server.Start(t, server.Options{})
	const svc, n = "DEFAULT_GROUP@@burst", 100
	s := newSubscriber(t, false)
	s.subscribe(srv, svc, "", javaUserAgent)
	s.next()
	began := time.Now()
	for i := range n {
		call(t, srv, http.MethodPost, "/v1/ns/instance", instance(svc, fmt.Sprintf("10.0.1.%d", i)), javaUserAgent)
	}
	for count := 1; ; count++ {
		p := s.next()
		if len(p.service.Hosts) < n {
			continue
		}
		if !p.zipped {
			t.Error("a hundred instances came uncompressed")
		}
		if limit := 2 + int(p.at.Sub(began)/coalesceWindow); count > limit {
			t.Errorf("%d datagrams for %d writes in %v", count, n, p.at.Sub(began))
		}
		return
	}
}

// A push is filtered by the subscriber's clusters, and goes only to subscribers of that service
// whose user agent supports UDP pushes.
func TestPushRecipients(t *testing.T) {
	t.Parallel()
	srv := server.Start(t, server.Options{})
	const svc = "DEFAULT_GROUP@@who"
	both, one, other, php := newSubscriber(t, false), newSubscriber(t, false), newSubscriber(t, false), newSubscriber(t, false)
	both.subscribe(srv, svc, "c1,c2", javaUserAgent)
	one.subscribe(srv, svc, "c1", "Nacos-Go-Client:v1.1.6")
	other.subscribe(srv, "DEFAULT_GROUP@@other", "", javaUserAgent)
	php.subscribe(srv, svc, "", "Nacos-Php-Client:v9.0.0")
	for _, s := range []*subscriber{both, one, other} {
		s.next()
	}
	call(t, srv, http.MethodPost, "/v1/ns/instance", instance(svc, "10.0.0.2", "clusterName", "c2"), javaUserAgent)
	if p := both.next(); p.service.Clusters != "c1,c2" || len(p.service.Hosts) != 1 {
		t.Errorf("received %s", p.data)
	}
	if p := one.next(); p.service.Clusters != "c1" || len(p.service.Hosts) != 0 {
		t.Errorf("received %s", p.data)
	}
	other.expectNoPush(300 * time.Millisecond)
	php.expectNoPush(0)
}

// Changes made while pushes are disabled are pushed when they are enabled again, and the push
// statistics count them.
func TestPushDisabled(t *testing.T) {
	t.Parallel()
	srv := server.Start(t, server.Options{})
	const svc = "DEFAULT_GROUP@@off"
	s := newSubscriber(t, false)
	s.subscribe(srv, svc, "", javaUserAgent)
	s.next()
	turn := func(to string) {
		call(t, srv, http.MethodPut, "/v1/ns/operator/switches", url.Values{"entry": {"pushEnabled"}, "value": {to}}, javaUserAgent)
	}
	turn("false")
	call(t, srv, http.MethodPost, "/v1/ns/instance", instance(svc, "10.0.0.1"), javaUserAgent)
	s.expectNoPush(1500 * time.Millisecond)
	late := newSubscriber(t, false)
	call(t, srv, http.MethodGet, listPath, late.listForm(svc, ""), javaUserAgent) // ignored while pushes are disabled
	turn("true")
	if p := s.next(); len(p.service.Hosts) != 1 {
		t.Errorf("received %s", p.data)
	}
	late.expectNoPush(time.Second)
	var state struct {
		Succeed, Total int
		Detail         struct{ AvgPushCost, MaxPushCost float64 }
	}
	wait.Eventually(t, func() error {
		body := call(t, srv, http.MethodGet, "/v1/ns/operator/push/state", url.Values{"detail": {"true"}}, javaUserAgent)
		if err := json.Unmarshal([]byte(body), &state); err != nil || state.Total != 2 || state.Succeed != 2 || state.Detail.AvgPushCost < 0 || state.Detail.MaxPushCost < 0 {
			return fmt.Errorf("push state %s, want two acknowledged pushes", body)
		}
		return nil
	})
}

// A label selector filters the instances by each subscriber's labels. A change to the label file
// applies to the next push.
func TestLabelSelector(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "labels")
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("10.0.0.1 = zone=a\n10.0.0.2 = zone=b\n127.0.0.1 = zone=a\n")
	srv := server.Start(t, server.Options{Settings: map[string]string{"pharos.naming.cmdb.file": file}})
	const svc = "DEFAULT_GROUP@@labels"
	call(t, srv, http.MethodPost, "/v1/ns/instance", instance(svc, "10.0.0.1"), javaUserAgent)
	call(t, srv, http.MethodPut, "/v1/ns/service", url.Values{
		"serviceName": {svc}, "protectThreshold": {"0"},
		"selector": {`{"type":"label","expression":"CONSUMER.label.zone = PROVIDER.label.zone"}`},
	}, javaUserAgent)
	s := newSubscriber(t, false)
	s.subscribe(srv, svc, "", javaUserAgent)
	s.next()
	call(t, srv, http.MethodPost, "/v1/ns/instance", instance(svc, "10.0.0.2"), javaUserAgent)
	if p := s.next(); strings.Join(p.service.addresses(), " ") != "10.0.0.1:8080" {
		t.Errorf("zone a received %s", p.data)
	}
	write("10.0.0.1 = zone=a\n10.0.0.2 = zone=b\n10.0.0.3 = zone=b\n127.0.0.1 = zone=b\n")
	list := func(ip string) string {
		var info serviceInfo
		body := call(t, srv, http.MethodGet, "/v1/ns/instance/list", url.Values{"serviceName": {svc}, "clientIP": {ip}}, javaUserAgent)
		if err := json.Unmarshal([]byte(body), &info); err != nil {
			t.Fatal(err)
		}
		return strings.Join(info.addresses(), " ")
	}
	srv.WaitOnAllNodes("the list follows the changed labels", func() bool { return list("127.0.0.1") == "10.0.0.2:8080" })
	call(t, srv, http.MethodPost, "/v1/ns/instance", instance(svc, "10.0.0.3"), javaUserAgent)
	if p := s.next(); strings.Join(p.service.addresses(), " ") != "10.0.0.2:8080 10.0.0.3:8080" {
		t.Errorf("zone b received %s", p.data)
	}
	if all := list("10.9.9.9"); all != "10.0.0.1:8080 10.0.0.2:8080 10.0.0.3:8080" {
		t.Errorf("an address without labels sees %s", all)
	}
}

// An unacknowledged push is retransmitted unchanged after 10 s, and only once.
func TestPushIsRetransmittedOnce(t *testing.T) {
	t.Parallel()
	srv := server.Start(t, server.Options{})
	const svc = "DEFAULT_GROUP@@again"
	s := newSubscriber(t, true)
	began := time.Now()
	s.subscribe(srv, svc, "", javaUserAgent)
	first := s.next()
	second := s.next()
	if d := second.at.Sub(began); d < 10*time.Second {
		t.Errorf("sent again after %v, want 10 s", d)
	}
	if !bytes.Equal(first.raw, second.raw) {
		t.Errorf("sent %q, then %q", first.raw, second.raw)
	}
	s.expectNoPush(need.Size(0, 12*time.Second)) // controller/udp also tests this in fake time
}
