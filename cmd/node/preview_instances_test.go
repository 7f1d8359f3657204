package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/console/bulk"
	"github.com/pharos-registry/pharos/service/console/live"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func payInstance(i int) string {
	return fmt.Sprintf("%s&ip=127.0.0.%d&port=80&ephemeral=true", payQuery, i)
}

func paySelection(hosts ...int) string {
	return "[" + st.Join(hosts, func(i int) string {
		return fmt.Sprintf(`{"groupName":"G","serviceName":"pay","clusterName":"DEFAULT","ip":"127.0.0.%d","port":80,"ephemeral":true}`, i)
	}) + "]"
}

// newPayNode returns a node with count instances of the service pay, each with its own version.
func newPayNode(t *testing.T, count int) *shopNode {
	t.Helper()
	f := newShopNode(t)
	for i := 1; i <= count; i++ {
		f.mustDo(fmt.Sprintf("POST /v1/ns/instance%s&metadata=version=%d,preserved.heart.beat.timeout=600000,preserved.ip.delete.timeout=600000", payInstance(i), i))
	}
	return f
}

func (s *shopNode) warningKeys(user string, r request) string {
	s.t.Helper()
	var all []service.Warning
	for _, e := range s.preview(user, r).Effects {
		all = append(all, e.Warnings...)
	}
	return st.Join(all, func(w service.Warning) string { return w.Key })
}

// expectServing checks that the health map and the service list both show the only service as want.
func (s *shopNode) expectServing(want string) {
	s.t.Helper()
	var tiles live.HealthMap
	var list struct {
		PageItems []struct {
			Level             string
			Serving, Expected int
		}
		Summary struct{ Down int }
	}
	s.mustSucceed("ann", request{line: "GET /v3/console/ext/health-map"}, &tiles)
	s.mustSucceed("ann", request{line: "GET /v3/console/ext/services?namespaceId=shop"}, &list)
	tile, row := tiles.Services[0], list.PageItems[0]
	st.Equal(s.t, "health map", fmt.Sprintf("%s %d/%d", tile.Level, tile.Serving, tile.Total), want)
	st.Equal(s.t, "service list", fmt.Sprintf("%s %d/%d", row.Level, row.Serving, row.Expected), want)
	st.Equal(s.t, "services that are down", list.Summary.Down, strings.Count(want, "bad"))
}

func TestEveryPathWarnsAboutTheLastServingInstance(t *testing.T) {
	t.Parallel()
	f := newPayNode(t, 1)
	f.insertUser(t, "writer", "")
	st.Must(t, f.auth.service.AddRole(t.Context(), "writers", "writer"))
	st.Must(t, f.auth.service.AddPermission(t.Context(), "writers", "shop:*:*", "w"))
	f.login(t, "writer", "writer")
	update := "PUT /v3/console/ns/instance" + payInstance(1)
	f.mustDo(update + "&weight=0")
	f.expectServing("bad 0/1")
	f.mustDo(update + "&weight=2")
	events := f.events("ann", "kinds=instance")
	st.Equal(t, "undo", f.warningKeys("ann", undoRequest(events[0])), "last_serving_instance")
	for _, r := range []request{
		{line: update + "&weight=0"},
		{line: update + "&enabled=false"},
		{line: "DELETE /v3/console/ns/instance" + payInstance(1)},
		formRequest("POST /v3/console/ext/instances/batch?namespaceId=shop&action=deregister", "instances", paySelection(1)),
	} {
		st.Equal(t, r.line, f.warningKeys("ann", r), "last_serving_instance")
		st.Equal(t, "without read permission", summarize(f.preview("writer", r)), `update "" to ""`)
	}
	st.Equal(t, "a harmless change", f.warningKeys("ann", request{line: update + "&weight=0.1"}), "")
	f.expectServing("ok 1/1")
	st.Equal(t, "events after the dry runs", len(f.events("ann", "kinds=instance")), len(events))

	f.mustDo("POST /v1/ns/instance" + payInstance(1) + "&weight=0")
	reset := formRequest("POST /v3/console/ext/instances/batch?namespaceId=shop&action=reset", "instances", paySelection(1))
	st.Equal(t, "reset to the client's weight", f.warningKeys("ann", reset), "last_serving_instance")
}

func TestLossOfServingInstancesCombinesWritesAndRollouts(t *testing.T) {
	t.Parallel()
	f := newPayNode(t, 4)
	expect := func(want, wantInPlan string, hosts ...int) {
		t.Helper()
		for _, action := range []string{"disable", "weight&value=0", "deregister"} {
			batch := formRequest("POST /v3/console/ext/instances/batch?namespaceId=shop&action="+action, "instances", paySelection(hosts...))
			st.Equal(t, action, f.warningKeys("ann", batch), want)
			var plan struct{ Items []bulk.Item }
			f.mustSucceed("ann", formRequest("POST /v3/console/ext/bulk/plan?namespaceId=shop&action=instance."+action, "selection", paySelection(hosts...)), &plan)
			losses := slices.DeleteFunc(plan.Items[0].Warnings, func(w bulk.Warning) bool { return w.Key == "no_undo" || w.Key == "comes_back" })
			st.Equal(t, "bulk "+action, st.Join(losses, func(w bulk.Warning) string { return w.Key }), wantInPlan)
		}
	}
	expect("", "", 1, 2)
	expect("capacity_loss", "capacity_loss", 1, 2, 3)
	expect("last_serving_instance", "last", 1, 2, 3, 4)

	split := "PUT /v3/admin/governance/split" + payQuery + "&instances=version=1&share="
	f.mustDo(split + "10")
	w := f.preview("ann", request{line: split + "100"}).Effects[0].Warnings
	if text := fmt.Sprint(w); !strings.Contains(text, "leaves 1 of 4 serving") || strings.Contains(text, "stop an old version") {
		t.Errorf("warnings of the promotion: %s", text)
	}
	f.mustDo(split + "100")
	f.expectServing("ok 1/1")
	expect("", "", 1)       // the standby instances take over
	expect("", "", 2, 3, 4) // they receive no traffic
}

func TestInstanceFilterMatchesACompleteAddressExactly(t *testing.T) {
	t.Parallel()
	f := newPayNode(t, 12)
	for query, want := range map[string]int{"127.0.0.1": 1, "127.0.0.1:": 1, "127.0.0.1:80": 1, "127.0.0.1:8": 0, "27.0.0.1": 0, "127.0.0.": 12, "127.0.0.1*": 4} {
		for _, name := range []string{"q=", "ip="} {
			var page struct{ TotalCount int }
			f.mustSucceed("ann", request{line: "GET /v3/console/ext/instances?namespaceId=shop&" + name + query}, &page)
			st.Equal(t, name+query, page.TotalCount, want)
		}
	}
}
