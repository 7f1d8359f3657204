package node

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/service/config"
)

// countingListener is a config listener that counts its notifications.
type countingListener struct {
	client        config.Client
	notifications atomic.Int64
}

func (c *countingListener) Changed(*config.Key) { c.notifications.Add(1) }
func (c *countingListener) Viewer() config.Viewer {
	return config.Viewer{IP: c.client.IP, Tag: c.client.Tag}
}
func (c *countingListener) Client() *config.Client { return &c.client }

// addListeners registers listeners for G/a.yaml and returns them by address. Each argument has the
// form "ip:port" or "ip:port/tag".
func (tn testNode) addListeners(t *testing.T, addresses ...string) map[string]*countingListener {
	t.Helper()
	out := map[string]*countingListener{}
	for _, x := range addresses {
		address, tag, _ := strings.Cut(x, "/")
		ip, _, _ := strings.Cut(address, ":")
		c := &countingListener{client: config.Client{Address: address, IP: ip, Tag: tag}}
		tn.config.service.Cache().WatchAny(&config.Waiter{}, config.Key{Group: "G", DataID: "a.yaml"}, c)
		out[address] = c
	}
	return out
}

// A repush notifies only the selected clients.
func TestRepush(t *testing.T) {
	t.Parallel()
	g := newNode(t, withoutAuth)
	clients := g.addListeners(t, "192.0.2.1:5", "192.0.2.1:6", "192.0.2.2:5")
	var out struct {
		Told    int
		Results []struct{ Address, Node, Result string }
		Nodes   []struct{ OK bool }
	}
	if status, key := g.callConsole(t, http.MethodPost, "/config/repush", configForm("connections", "192.0.2.1:6, 192.0.2.9:1,192.0.2.1:6"), &out); status != 200 {
		t.Fatal(status, key)
	}
	if out.Told != 1 || len(out.Results) != 2 || out.Results[0].Result != "told" || out.Results[0].Address != "192.0.2.1:6" || out.Results[0].Node == "" ||
		out.Results[1].Result != "absent" || len(out.Nodes) != 1 || !out.Nodes[0].OK {
		t.Errorf("%+v", out)
	}
	for address, c := range clients {
		want := int64(0)
		if address == "192.0.2.1:6" {
			want = 1
		}
		if got := c.notifications.Load(); got != want {
			t.Errorf("%s was notified %d times, want %d", address, got, want)
		}
	}
	for name, c := range map[string]struct{ connections, key string }{
		"none": {"", "missing"}, "blank ones": {" ", "missing"}, "too many": {strings.Join(slices.Collect(func(yield func(string) bool) {
			for i := range 1001 {
				if !yield("192.0.2.1:" + strconv.Itoa(i)) {
					return
				}
			}
		}), ","), "invalid"},
	} {
		if status, key := g.callConsole(t, http.MethodPost, "/config/repush", configForm("connections", c.connections), nil); status != 400 || key != c.key {
			t.Errorf("%s: %d %s", name, status, key)
		}
	}
	guarded := newEnforcingNode(t)
	for caller, status := range map[string]int{"read only": 403, "write only": 200, "anonymous": 401, "admin": 200} {
		w := guarded.call(http.MethodPost, consoleAPI+"/config/repush?"+configForm("connections", "192.0.2.1:6").Encode(), asConsole(func(r *http.Request) {
			if token := guarded.tokens[caller]; token != "" {
				r.Header.Set("Authorization", "Bearer "+token)
			}
		}))
		if w.Code != status {
			t.Errorf("by %s: %d %s", caller, w.Code, w.Body)
		}
	}
}

// The preview lists exactly the clients that a rollout rule matches, and reports for each whether
// another rollout takes precedence.
func TestRolloutRulePreview(t *testing.T) {
	t.Parallel()
	g := newNode(t, withoutAuth)
	g.addListeners(t, "192.0.2.1:5", "192.0.2.1:6/blue", "192.0.2.2:5/blue", "192.0.2.3:5/green", "192.0.2.4:5")
	type match struct {
		Address string
		Sees    bool
	}
	check := func(name string, want []match, more ...string) {
		t.Helper()
		var out struct {
			Matched      []match
			Count, Total int
		}
		if status, key := g.callConsole(t, http.MethodPost, "/config/gray/preview", configForm(more...), &out); status != 200 {
			t.Fatal(name, status, key)
		}
		if out.Count != len(out.Matched) || out.Total != 5 {
			t.Errorf("%s: %d of %d", name, out.Count, out.Total)
		}
		slices.SortFunc(out.Matched, func(a, b match) int { return strings.Compare(a.Address, b.Address) })
		if d := cmp.Diff(want, out.Matched); d != "" {
			t.Errorf("%s: -want +got\n%s", name, d)
		}
	}
	check("by address", []match{{"192.0.2.1:5", true}, {"192.0.2.1:6", true}, {"192.0.2.4:5", true}}, "kind", "ip", "betaIps", "192.0.2.1,192.0.2.4,192.0.2.99")
	check("by tag", []match{{"192.0.2.1:6", true}, {"192.0.2.2:5", true}}, "kind", "tag", "tag", "blue")
	check("nobody", []match{}, "kind", "tag", "tag", "red")
	for _, c := range [][]string{{"expect", "absent", "content", "a: 1"}, {"expect", "absent", "content", "a: 2", "betaIps", "192.0.2.2"}} {
		if status, key := g.callConsole(t, http.MethodPost, "/config/publish", configForm(c...), nil); status != 200 {
			t.Fatal(status, key)
		}
	}
	check("by tag, where another copy goes before", []match{{"192.0.2.1:6", true}, {"192.0.2.2:5", false}}, "kind", "tag", "tag", "blue")
	check("by address, in the place of the old rule", []match{{"192.0.2.3:5", true}}, "kind", "ip", "betaIps", "192.0.2.3")
	for name, bad := range map[string][]string{
		"no kind": {"betaIps", "192.0.2.1"}, "another kind": {"kind", "percent"}, "no address": {"kind", "ip"}, "no tag": {"kind", "tag", "betaIps", "192.0.2.1"}, "a bad tag": {"kind", "tag", "tag", "a b"},
		"a bad term": {"kind", "ip", "betaIps", "share:ten"},
	} {
		if status, key := g.callConsole(t, http.MethodPost, "/config/gray/preview", configForm(bad...), nil); status != 400 {
			t.Errorf("%s: %d %s", name, status, key)
		}
	}
}
