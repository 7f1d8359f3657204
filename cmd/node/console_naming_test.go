package node

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/wait"
)

func register(t *testing.T, g testNode, service, ip, more string) {
	t.Helper()
	w := g.call(http.MethodPost, "/nacos/v1/ns/instance?serviceName="+service+"&ip="+ip+"&port=8080"+more, nil)
	if w.Code != http.StatusOK {
		t.Fatal(w.Code, w.Body)
	}
}

type instanceRow struct {
	IP               string
	Enabled, Healthy bool
	Weight           float64
	Metadata         map[string]string
	Operator         struct {
		Weight, Enabled bool
		Metadata        []string
	}
	Client struct {
		Weight   float64
		Metadata map[string]string
	}
	LastBeat int64
	Cause    string
	Since    int64
}

func (tn testNode) instances(t *testing.T, more ...string) []instanceRow {
	t.Helper()
	var p struct{ PageItems []instanceRow }
	if status, key := tn.callConsole(t, http.MethodGet, "/instances", form(more...), &p); status != 200 {
		t.Fatal(status, key)
	}
	return p.PageItems
}

// The instance list distinguishes the values that the client registered from operator overrides.
func TestInstanceOverrides(t *testing.T) {
	t.Parallel()
	began := time.Now().UnixMilli()
	g := newNode(t, withoutAuth)
	register(t, g, "order", "192.0.2.1", "&weight=3&metadata=zone%3Da")
	register(t, g, "order", "192.0.2.2", "")
	register(t, g, "pay", "192.0.2.1", "")
	batch := func(action, value, instances string) (done, failed int) {
		t.Helper()
		var out struct {
			Done   int
			Failed []struct{ Error string }
		}
		if status, key := g.callConsole(t, http.MethodPost, "/instances/batch", form("action", action, "value", value, "instances", instances), &out); status != 200 {
			t.Fatal(action, status, key)
		}
		return out.Done, len(out.Failed)
	}
	const one = `[{"serviceName":"order","ip":"192.0.2.1","port":8080,"ephemeral":true}]`
	if done, failed := batch("disable", "", one); done != 1 || failed != 0 {
		t.Errorf("disable: %d done, %d failed", done, failed)
	}
	if done, failed := batch("weight", "7", `[{"serviceName":"order","ip":"192.0.2.1","port":8080},{"serviceName":"order","ip":"192.0.2.9","port":8080}]`); done != 1 || failed != 1 {
		t.Errorf("weight: %d done, %d failed", done, failed)
	}
	batch("metadata", `{"zone":"b"}`, one)
	all := g.instances(t, "serviceName", "order", "ip", "192.0.2.1")
	if len(all) != 1 {
		t.Fatalf("%+v", all)
	}
	if in := all[0]; in.Enabled || in.Weight != 7 || in.Client.Weight != 3 || !in.Operator.Weight || !in.Operator.Enabled || in.Metadata["zone"] != "b" ||
		in.Client.Metadata["zone"] != "a" || len(in.Operator.Metadata) != 1 || in.LastBeat < began {
		t.Errorf("%+v", in)
	}
	batch("reset", "", one)
	if in := g.instances(t, "serviceName", "order", "ip", "192.0.2.1")[0]; !in.Enabled || in.Weight != 3 || in.Operator.Weight || in.Metadata["zone"] != "a" {
		t.Errorf("after reset: %+v", in)
	}
	for what, want := range map[[2]string]int{
		{"q", "192.0.2.1"}: 2, {"q", "PAY"}: 1, {"health", "unhealthy"}: 0, {"enabled", "true"}: 3, {"metadata", "zone=a"}: 1, {"metadata", "zone=x"}: 0, {"namespaceId", "dev"}: 0,
	} {
		if got := g.instances(t, what[:]...); len(got) != want {
			t.Errorf("%v: %d instances, want %d", what, len(got), want)
		}
	}
	if done, _ := batch("deregister", "", one); done != 1 || len(g.instances(t, "serviceName", "order")) != 1 {
		t.Error("it is still there")
	}
	for _, bad := range [][2]string{{"explode", one}, {"enable", "no json"}, {"weight", one}} {
		if status, key := g.callConsole(t, http.MethodPost, "/instances/batch", form("action", bad[0], "value", "-1", "instances", bad[1]), nil); status != 400 || key != "invalid" {
			t.Errorf("%v: %d %s", bad, status, key)
		}
	}
}

// TestServiceList checks the filters, sorting and pagination of the console's service list with
// 3,000 services.
func TestServiceList(t *testing.T) {
	t.Parallel()
	g := newNode(t, withoutAuth)
	const n = 3000
	for i := range n {
		register(t, g, fmt.Sprintf("s%04d", i), "192.0.2.1", "")
	}
	g.call(http.MethodPost, "/nacos/v1/ns/service?serviceName=empty&groupName=H&protectThreshold=0.5", nil)
	type page struct {
		TotalCount int
		PageItems  []struct{ ServiceName, Kind, May string }
		Summary    struct{ Services, Instances, Empty int }
	}
	for _, c := range []struct {
		query []string
		total int
		first string
	}{
		{nil, n + 1, "empty"},
		{[]string{"state", "empty"}, 1, "empty"},
		{[]string{"kind", "persistent"}, 1, "empty"},
		{[]string{"q", "S00"}, 100, "s0000"},
		{[]string{"q", "h"}, 1, "empty"},
		{[]string{"sort", "serviceName", "order", "desc"}, n + 1, "s2999"},
		{[]string{"pageNo", "3", "pageSize", "100", "q", "s*"}, n, "s0200"},
		{[]string{"state", "down"}, 0, ""},
	} {
		var p page
		g.callConsole(t, http.MethodGet, "/services", form(c.query...), &p)
		first := ""
		if len(p.PageItems) > 0 {
			first = p.PageItems[0].ServiceName
		}
		if p.TotalCount != c.total || first != c.first || p.Summary.Services != c.total {
			t.Errorf("%v: %d from %s (%+v), want %d from %s", c.query, p.TotalCount, first, p.Summary, c.total, c.first)
		}
	}
	if status, key := g.callConsole(t, http.MethodGet, "/services", form("state", "odd"), nil); status != 400 || key != "invalid" {
		t.Errorf("%d %s", status, key)
	}
}

func md5Hex(s string) string {
	b := md5.Sum([]byte(s))
	return hex.EncodeToString(b[:])
}

type convergenceResponse struct {
	Target  struct{ MD5, Version string }
	Counts  map[string]int
	Clients []struct {
		Address, State, MD5, Version string
		Since                        int64
	}
}

// TestConfigConvergence tracks two clients with the same IP address through a publish. One polls
// again with the new version, while the other stays outdated.
func TestConfigConvergence(t *testing.T) {
	began := time.Now().UnixMilli()
	c := newHTTPNode(t)
	g := testNode{Node: c.Node}
	query := func() (v convergenceResponse) {
		t.Helper()
		if status, key := g.callConsole(t, http.MethodGet, "/config/convergence", form("dataId", "d", "groupName", "G"), &v); status != 200 {
			t.Fatal(status, key)
		}
		return v
	}
	counts := func(current, behind int) convergenceResponse {
		t.Helper()
		v := query()
		if v.Counts["current"] != current || v.Counts["behind"] != behind || v.Counts["total"] != current+behind {
			t.Fatalf("%d are current and %d behind, not %+v", current, behind, v)
		}
		return v
	}
	c.publish("d", "one")
	quick, stuck := c.dial(), c.dial()
	record := func(content string) string { return "d\x02G\x02" + md5Hex(content) + "\x01" }
	quick.poll("HTTP/1.1", "600000", record("one"))
	stuck.poll("HTTP/1.1", "600000", record("one"))
	c.waitParked(2)
	if v := counts(2, 0); v.Clients[0].Version == "" || v.Clients[0].Version != v.Target.Version {
		t.Errorf("%+v", v)
	}
	first := query().Target.Version
	c.publish("d", "two")
	quick.wantResponse("d%02G%01\n")
	v := counts(0, 2)
	if b := v.Clients[0]; b.State != "behind" || b.MD5 != md5Hex("one") || b.Version != first || v.Target.Version == first || b.Since < began {
		t.Errorf("%+v", v)
	}
	quick.poll("HTTP/1.1", "600000", record("two"))
	c.waitParked(1)
	if v := counts(1, 1); v.Clients[0].State != "behind" || v.Clients[0].Address != stuck.conn.LocalAddr().String() {
		t.Errorf("%+v", v)
	}
	var p struct{ TotalCount int }
	g.callConsole(t, http.MethodGet, "/listeners", form("state", "behind"), &p)
	if p.TotalCount != 1 {
		t.Errorf("%d are behind", p.TotalCount)
	}
	stuck.wantResponse("d%02G%01\n")
	stuck.poll("HTTP/1.1", "600000", record("two"))
	c.waitParked(2)
	counts(2, 0)

	quick.poll("HTTP/1.1", "600000", record("one")) // queued behind the parked poll
	unknownClient := c.dial()
	unknownClient.poll("HTTP/1.1", "600000", record("something else"))
	unknownClient.wantResponse("d%02G%01\n")
	if v := counts(2, 1); v.Clients[0].MD5 != md5Hex("something else") || v.Clients[0].Version != "" {
		t.Errorf("%+v", v)
	}
}

// The instance list reports why each unhealthy instance is unhealthy.
func TestUnhealthyInstanceCauses(t *testing.T) {
	t.Parallel()
	began := time.Now().UnixMilli()
	g := newNode(t, withoutAuth)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- g.naming.service.Run(ctx) }()
	defer func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()
	const stays, beats = "&metadata=preserved.ip.delete.timeout%3D3600000", ",preserved.heart.beat.timeout%3D3600000"
	register(t, g, "order", "192.0.2.1", stays+",preserved.heart.beat.timeout%3D1000,preserved.heart.beat.interval%3D500")
	register(t, g, "order", "192.0.2.2", stays+beats+"&healthy=false")
	register(t, g, "order", "192.0.2.3", stays+beats)
	var all []instanceRow
	wait.True(t, "the silent instance is unhealthy", func() bool {
		all = g.instances(t, "serviceName", "order")
		return len(all) == 3 && !all[0].Healthy
	})
	for i, want := range []string{"no heartbeat for ", "reported as unhealthy by its client", ""} {
		if got := all[i].Cause; !strings.HasPrefix(got, want) || (want == "" && got != "") {
			t.Errorf("%s: %q, want %q", all[i].IP, got, want)
		}
	}
	if since := time.UnixMilli(all[0].Since); since.UnixMilli() < began {
		t.Errorf("silent since %v", since)
	}
}

// A service whose instances are all disabled is reported as a problem in any namespace. A plan that
// disables the last instance carries a warning.
func TestFullyDisabledServiceIsReported(t *testing.T) {
	t.Parallel()
	g := newNode(t, withoutAuth)
	register(t, g, "pay", "192.0.2.1", "&namespaceId=prod")
	register(t, g, "pay", "192.0.2.2", "&namespaceId=prod")
	off := func(ip string) string {
		t.Helper()
		p := g.mustBulk(t, "", "/plan", form("action", "instance.disable", "namespaceId", "prod", "selection", `[{"serviceName":"pay","ip":"`+ip+`","port":8080,"ephemeral":true}]`))
		g.mustBulk(t, "", "/"+p.PlanID+"/apply", nil)
		return p.summary()[0]
	}
	if first, last := off("192.0.2.1"), off("192.0.2.2"); first != "pay update waiting" || last != "pay update last waiting" {
		t.Errorf("%q, then %q", first, last)
	}
	var o struct {
		Problems []struct{ Kind, Severity string }
		Tiles    struct{ Services map[string]int }
	}
	g.callConsole(t, http.MethodGet, "/overview", nil, &o)
	if o.Tiles.Services["offline"] != 1 || len(o.Problems) == 0 || o.Problems[0].Kind != "out_of_traffic" || o.Problems[0].Severity != "bad" {
		t.Errorf("%+v", o)
	}
	var found struct {
		PageItems []struct {
			NamespaceID, ServiceName string
			Healthy, Serving         int
		}
	}
	g.callConsole(t, http.MethodGet, "/services", form("all", "true", "state", "offline"), &found)
	if len(found.PageItems) != 1 || found.PageItems[0].NamespaceID != "prod" || found.PageItems[0].Healthy != 2 || found.PageItems[0].Serving != 0 {
		t.Errorf("%+v", found)
	}
	if n := len(g.instances(t, "all", "true")); n != 2 || len(g.instances(t)) != 0 {
		t.Errorf("%d instances in all namespaces", n)
	}
}
