package rules

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service/config"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestWritesRepairStoredProblems(t *testing.T) {
	const (
		authority = "[ // note\n{\"resource\": \"r\", \"strategy\": 0, \"limitApp\": \"web\", \"regex\": null},]"
		condition = "configVersion: v3.1\nkey: 7\nconditions:\n- to: [{match: e=p, weight: 10000}, {match: e=g, weight: 0}]\n"
	)
	allow := Access{Allow: true, Callers: []string{"web"}, Resources: []string{"r"}}
	synctest.Test(t, func(t *testing.T) {
		s, n := newTestService(t)
		for _, c := range []struct{ dataID, stored, preset, inputs, removed string }{ // an empty preset means that an intention makes the write
			{"a-authority-rules", authority, "block-caller", "{'resource':'s','caller':'x'}", "null"},
			{"a-authority-rules", authority, "", "", "note"},
			{"a-flow-rules", `[{"resource": "r", "count": 1, "grade": null, "warmUpPeriodSec": "soon"}]`, "limit-caller", "{'resource':'r','caller':'x','qps':1}", "null"},
			{"7.condition-router", condition, "keep-zone", "{'parameter':'z'}", "e=g"},
			{"7.condition-router", condition, "shift", "{'parameter':'e','stable':'p','canary':'g','percent':0}", "e=g"},
			{"7.condition-router", condition, "", "", "e=g"},
		} {
			ref := Ref{Key: st.Config("", c.dataID)}
			n.Publish(ref.Key, c.stored)
			r, err := s.Get(t.Context(), ref)
			st.Must(t, err)
			st.Equal(t, "readable, with problems", r.Value != nil && len(r.Problems) > 0, true)
			if c.preset != "" {
				_, err = s.Publish(t.Context(), Change{Ref: ref, Preset: c.preset, Value: parseQuoted(t, c.inputs)}, config.Author{})
				st.Must(t, err)
			} else {
				commit, failed := s.PrepareAccess(t.Context(), ref.Key, allow, allow)
				st.Must(t, failed)
				st.Must(t, commit(t.Context(), config.Author{}))
			}
			r, err = s.Get(t.Context(), ref)
			st.Must(t, err)
			if len(r.Problems) > 0 || strings.Contains(r.Content, c.removed) {
				t.Errorf("%s after %q has the problems %v, or still contains %q:\n%s", c.dataID, c.preset, r.Problems, c.removed, r.Content)
			}
		}
	})
}

func TestGatewayFormsParseToSameValue(t *testing.T) {
	const key = "spring.cloud.gateway.routes: "
	k := kindFor(t, "gateway-classic", "edge", "")
	for _, routes := range []string{
		"[{id: a, uri: 'lb://a', predicates: 'Path=/a, Method=GET'}]",
		"['a=lb://a,Path=/a,Method=GET']",
		"{0: {ID: a, Uri: 'lb://a', predicates: {0: Path=/a, 1: Method=GET}}}",
		"[{id: a, uri: 'lb://a', 'predicates[0]': Path=/a, 'predicates[1]': Method=GET}]",
	} {
		got, err := k.read(key + routes)
		st.Must(t, err)
		st.Equal(t, routes, got, parseQuoted(t, "[{'id':'a','uri':'lb://a','predicates':['Path=/a','Method=GET']}]"))
	}
}
