package nodetest_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// maxPeerWait is the documented limit on a write's wait for the other nodes.
const maxPeerWait = 500 * time.Millisecond

// startWithRoles starts three nodes, and returns the leader and the two followers.
func startWithRoles(t *testing.T) (l *nodetest.Lab, leader, follower, other *nodetest.Member) {
	t.Helper()
	l = nodetest.Cluster(t, 3)
	i := waitForLeader(t, l)
	return l, l.Nodes[i], l.Nodes[(i+1)%3], l.Nodes[(i+2)%3]
}

// delayMessagesTo makes m receive every message late. The other two nodes remain a fast quorum.
func delayMessagesTo(l *nodetest.Lab, m *nodetest.Member, d time.Duration) {
	for _, from := range l.Nodes {
		l.Net.Delay(from.PeerAddr(), m.PeerAddr(), d)
	}
}

// addressOwnedBy returns the address of an instance whose writes m handles without forwarding.
func addressOwnedBy(t *testing.T, m *nodetest.Member) string {
	t.Helper()
	for i := range 250 {
		ip := fmt.Sprintf("10.1.0.%d", i)
		if _, body := m.Get("/v1/ns/operator/distro/client", query("ip", ip, "port", "80")); strings.Contains(body, m.Addr()) {
			return ip
		}
	}
	t.Fatalf("%s owns no address", m.Addr())
	return ""
}

// timeCall sends a request that must succeed, and returns its duration in fake time.
func timeCall(t *testing.T, m *nodetest.Member, method, path string, form url.Values) time.Duration {
	t.Helper()
	began := time.Now()
	if status, body := m.Call(method, path, form, "X-Console", "1"); status != http.StatusOK {
		t.Fatalf("%s %s: %d %s", method, path, status, body)
	}
	return time.Since(began)
}

func TestNextReadOnAnyNodeSeesTheWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, leader, follower, slow := startWithRoles(t)
		const post, put, del = http.MethodPost, http.MethodPut, http.MethodDelete
		const configs, instance, list = "/v1/cs/configs?dataId=a&group=G", "/v1/ns/instance", "/v1/ns/instance/list?serviceName=x"
		ips := []string{addressOwnedBy(t, leader), addressOwnedBy(t, follower)}
		delayMessagesTo(l, slow, 50*time.Millisecond)
		for i, writer := range []*nodetest.Member{leader, follower} {
			own, forwarded, n := ips[i], ips[1-i], strconv.Itoa(i+3)
			for _, step := range []struct {
				method, path string
				form         url.Values
				read, text   string
				present      bool
			}{
				{post, "/v1/cs/configs", configForm("a", "v1"), configs, "v1", true},
				{post, "/v2/cs/config", configForm("a", "v2"), configs, "v2", true},
				{post, "/v3/admin/cs/config", query("dataId", "a", "groupName", "G", "content", "v3"), configs, "v3", true},
				{post, "/v3/console/ext/config/publish", query("dataId", "a", "groupName", "G", "content", "v4", "expect", "any"), configs, "v4", true},
				{del, "/v1/cs/configs", configForm("a", ""), configs, "v4", false},
				{post, instance, instanceForm(own), list, own, true},
				{post, instance, instanceForm(own, "metadata", "zone=east"), list, "east", true},
				{put, instance, instanceForm(own, "weight", n), list, `"weight":` + n, true},
				{del, instance, instanceForm(own), list, own, false},
				{post, instance, instanceForm(forwarded), list, forwarded, true},
				{del, instance, instanceForm(forwarded), list, forwarded, false},
				{post, instance, query("serviceName", "y", "ip", "127.0.0."+n, "port", "1", "ephemeral", "false"), "/v1/ns/instance/list?serviceName=y", "127.0.0." + n, true},
				{put, "/v1/ns/operator/switches", query("entry", "healthCheckTimes", "value", n+"0"), "/v1/ns/operator/switches?", `"checkTimes":` + n + "0", true},
				{post, "/v1/console/namespaces", query("customNamespaceId", "team"+n, "namespaceName", "team"+n), "/v1/console/namespaces?", "team" + n, true},
			} {
				timeCall(t, writer, step.method, step.path, step.form)
				path, rawQuery, _ := strings.Cut(step.read, "?")
				params, err := url.ParseQuery(rawQuery)
				if err != nil {
					t.Fatal(err)
				}
				for _, reader := range l.Nodes {
					if _, body := reader.Get(path, params); strings.Contains(body, step.text) != step.present {
						t.Errorf("after %s %s %v on %s, %s returns %s", step.method, step.path, step.form, writer.Addr(), reader.Addr(), body)
					}
				}
			}
		}
	})
}

// slowBody delays the first read of a request body.
type slowBody struct {
	io.Reader

	delay time.Duration
}

func (b *slowBody) Read(p []byte) (int, error) {
	time.Sleep(b.delay)
	b.delay = 0
	return b.Reader.Read(p)
}

func TestSlowWriteStillWaitsForTheOtherNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, leader, _, slow := startWithRoles(t)
		delayMessagesTo(l, slow, 50*time.Millisecond)
		for _, delay := range []time.Duration{2490 * time.Millisecond, 2700 * time.Millisecond, 9 * time.Second} {
			body := &slowBody{strings.NewReader(configForm("a", delay.String()).Encode()), delay}
			r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/nacos/v1/cs/configs", body)
			r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			w := httptest.NewRecorder()
			leader.Handler().ServeHTTP(w, r)
			if w.Code != http.StatusOK {
				t.Fatalf("a publish that takes %v: %d %s", delay, w.Code, w.Body)
			}
			expectConfig(t, slow, "a", delay.String())
		}
	})
}

func TestRequestsThatChangeNothingDoNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, leader, _, slow := startWithRoles(t)
		ip := addressOwnedBy(t, leader)
		const delay = 100 * time.Millisecond
		delayMessagesTo(l, slow, delay)
		if took := timeCall(t, leader, http.MethodPost, "/v1/ns/instance", instanceForm(ip)); took < delay {
			t.Errorf("a registration took %v, so it did not wait", took)
		}
		fullBeat := query("serviceName", "DEFAULT_GROUP@@new", "beat", `{"ip":"`+ip+`","port":80}`)
		for name, call := range map[string]struct {
			method, path string
			form         url.Values
		}{
			"repeated registration":     {http.MethodPost, "/v1/ns/instance", instanceForm(ip)},
			"heartbeat":                 {http.MethodPut, "/v1/ns/instance/beat", instanceForm(ip)},
			"heartbeat that registers":  {http.MethodPut, "/v1/ns/instance/beat", fullBeat},
			"removal of a missing name": {http.MethodDelete, "/v1/cs/configs", configForm("missing", "")},
		} {
			if took := timeCall(t, leader, call.method, call.path, call.form); took >= delay {
				t.Errorf("%s took %v", name, took)
			}
		}
		client := dial(t, l, leader, "config")
		defer client.close()
		began := time.Now()
		client.mustRequest("ConfigPublishRequest", `{"dataId":"a","group":"G","content":"1"}`)
		if took := time.Since(began); took >= delay {
			t.Errorf("a gRPC publish took %v", took)
		}
	})
}

// An unreachable node delays one write of each kind, and is waited for again after it has caught up.
func TestUnreachableNodeIsSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, leader, _, lost := startWithRoles(t)
		ip := addressOwnedBy(t, leader)
		version := 0
		write := func() (took [3]time.Duration) {
			version++
			took[0] = timeCall(t, leader, http.MethodPost, "/v1/cs/configs", configForm("a", strconv.Itoa(version)))
			took[1] = timeCall(t, leader, http.MethodDelete, "/v1/ns/instance", instanceForm(ip))
			took[2] = timeCall(t, leader, http.MethodPost, "/v1/ns/instance", instanceForm(ip, "metadata", "version=v"+strconv.Itoa(version)))
			return took
		}
		for range 2 {
			isolate(l, lost)
			var total time.Duration
			for range 100 {
				for _, took := range write() {
					if took > maxPeerWait+10*time.Millisecond {
						t.Errorf("a write took %v", took)
					}
					total += took
				}
				faketime.Pass(100 * time.Millisecond)
			}
			if total > 3*maxPeerWait {
				t.Errorf("the writes waited for %v in total", total)
			}

			l.Net.HealAll()
			faketime.Pass(15 * time.Second)
			delayMessagesTo(l, lost, 50*time.Millisecond)
			write()
			expectConfig(t, lost, "a", strconv.Itoa(version))
			if _, body := lost.Get("/v1/ns/instance/list", query("serviceName", "x")); !strings.Contains(body, `"v`+strconv.Itoa(version)+`"`) {
				t.Errorf("the recovered node lists %s", body)
			}
			delayMessagesTo(l, lost, 0)
			leader = l.Nodes[waitForLeader(t, l)]
		}
	})
}
