package kubesync

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

func cached(t *testing.T, objects ...string) *watcher {
	t.Helper()
	w := &watcher{objects: map[string]*object{}}
	for _, text := range objects {
		o := new(object)
		if err := json.Unmarshal([]byte(text), o); err != nil {
			t.Fatal(err)
		}
		o.Metadata.Namespace = "shop"
		w.objects[o.key()] = o
	}
	return w
}

// planWeb plans a dual-stack Service with three ports.
func planWeb(t *testing.T, annotations, families, podLabels string) *plan {
	t.Helper()
	const slice = `{"metadata": {"name": %q, "labels": {"kubernetes.io/service-name": "web"}}, "addressType": %[1]q, "endpoints": [%s],
		"ports": [{"name": "rpc", "port": 9090}, {"name": "http", "port": 8080}]}`
	return newPlan("kubernetes/east", []source{{
		services: cached(t, `{"metadata": {"name": "web", "labels": {"team": "a", "version": "any"}, "annotations": {`+annotations+`}}, "spec": {"ipFamilies": [`+families+`],
			"ports": [{"name": "dns", "port": 53, "protocol": "UDP"}, {"name": "http", "port": 80, "protocol": "TCP"}, {"name": "rpc", "port": 90, "protocol": "TCP"}]}}`),
		slices: cached(t, fmt.Sprintf(slice, "IPv6", `{"addresses": ["2001:db8::1"]}`), fmt.Sprintf(slice, "FQDN", `{"addresses": ["a.test"]}`), fmt.Sprintf(slice, "IPv4",
			`{"addresses": ["192.0.2.1"], "targetRef": {"kind": "Pod", "name": "p"}}, {"addresses": ["192.0.2.2"], "conditions": {"ready": false}}, {}`)),
		pods: cached(t, `{"metadata": {"name": "p", "labels": {`+podLabels+`}}}`),
	}})
}

func TestAddresses(t *testing.T) {
	for _, tt := range []struct {
		annotations, families, want string
		problems                    int
	}{
		{``, `"IPv4", "IPv6"`, "web 192.0.2.1:8080", 0},
		{``, `"IPv6", "IPv4"`, "web [2001:db8::1]:8080", 0},
		{`"pharos.port": "rpc"`, `"IPv4"`, "web 192.0.2.1:9090", 0},
		{`"pharos.port": "90"`, `"IPv4"`, "web 192.0.2.1:9090", 0},
		{`"pharos.port": "typo"`, `"IPv4"`, "web retained", 1},
		{`"pharos.service": "Shop.Web"`, `"IPv4"`, "Shop.Web 192.0.2.1:8080", 0},
		{`"pharos.service": "OTHER@@web"`, `"IPv4"`, "web 192.0.2.1:8080", 1},
	} {
		p := planWeb(t, tt.annotations, tt.families, "")
		var got []string
		for name, wanted := range p.targets {
			got = append(got, name)
			for at, s := range wanted.instances {
				if s.ready {
					got = append(got, at.String())
				}
			}
			if wanted.retains(netip.MustParseAddrPort("192.0.2.1:8080"), "shop") {
				got = append(got, "retained")
			}
		}
		if !slices.Equal(got, strings.Fields(tt.want)) || len(p.problems) != tt.problems {
			t.Errorf("%+v: got %v and the problems %v", tt, got, p.problems)
		}
	}
}

func TestMetadata(t *testing.T) {
	p := planWeb(t, "", `"IPv4"`, `"version": "v2", "pharos.origin": "west", "preserved.ip.delete.timeout": "1", "long": "`+strings.Repeat("x", 900)+`"`)
	const want = `{"pharos.origin":"kubernetes/east","pharos.source":"shop/web","port.http":"8080","port.rpc":"9090",` +
		`"preserved.heart.beat.timeout":"3600000","preserved.ip.delete.timeout":"3600000","team":"a","version":"v2"}`
	if got := p.target("web").instances[netip.MustParseAddrPort("192.0.2.1:8080")].metadata; got != want || len(p.problems) != 1 {
		t.Errorf("got %s and the problems %v, want %s and one problem", got, p.problems, want)
	}
}
