package rules

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/mask"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func newTestService(t *testing.T) (*Service, *st.Node) {
	t.Helper()
	c := st.New(t, 1)
	c.Start()
	return New(c.Nodes[0].Config), c.Nodes[0]
}

func TestPresets(t *testing.T) {
	const zone, block = "{'from':{'match':''},'to':[{'match':'z=$z'}]}", "{'from':{'match':'a=1'},'to':[]}"
	const shifted = "[" + block + "," + zone + ",{'from':{'match':''},'to':[{'match':'e=%s','weight':%d},{'match':'e=%s','weight':%d}]}]"
	const only = "[" + block + "," + zone + ",{'from':{'match':''},'to':[{'match':'e=%s','weight':10000}]}]"
	synctest.Test(t, func(t *testing.T) {
		s, n := newTestService(t)
		n.Publish(st.Config("", "a.condition-router"), "key: a\nconditions: [consumer.a=1 =>]")
		n.Publish(st.Config("", "off.condition-router"), "key: a\nenabled: false")
		for _, c := range []struct{ dataID, preset, inputs, field, want string }{ // an empty want means that the change is rejected
			{"a-flow-rules", "limit-caller", "{'resource':'r','caller':'x','qps':1}", "", "[{'resource':'r','limitApp':'x','grade':1,'count':1}]"},
			{"a-flow-rules", "limit-caller", "{'resource':'r','caller':'x','qps':2}", "", "[{'resource':'r','limitApp':'x','grade':1,'count':2}]"},
			{"a-flow-rules", "limit-caller", "{'resource':'r'}", "", ""},
			{"a-flow-rules", "block-caller", "{'resource':'r','caller':'x'}", "", ""},
			{"acl", "block-caller", "{'resource':'r','caller':'x'}", "", "[{'resource':'r','strategy':1,'limitApp':'x'}]"},
			{"acl", "block-caller", "{'resource':'r','caller':'y'}", "", "[{'resource':'r','strategy':1,'limitApp':'x,y'}]"},
			{"acl", "allow-callers", "{'resource':'r','callers':'v,w'}", "", "[{'resource':'r','strategy':0,'limitApp':'v,w'}]"},
			{"acl", "block-caller", "{'resource':'r','caller':'v'}", "", "[{'resource':'r','strategy':0,'limitApp':'w'}]"},
			{"acl", "block-caller", "{'resource':'r','caller':'w'}", "", ""},
			{"a.condition-router", "keep-zone", "{'parameter':'z'}", "conditions", "['consumer.a=1 =>','=> z=$z']"},
			{"a.condition-router", "shift", "{'parameter':'e','stable':'p','canary':'g','percent':10}", "conditions", fmt.Sprintf(shifted, "p", 9000, "g", 1000)},
			{"a.condition-router", "keep-zone", "{'parameter':'z'}", "conditions", fmt.Sprintf(shifted, "p", 9000, "g", 1000)},
			{"a.condition-router", "shift", "{'parameter':'e','stable':'p','canary':'g','percent':100}", "conditions", fmt.Sprintf(only, "g")},
			{"a.condition-router", "shift", "{'parameter':'e','stable':'p','canary':'g','percent':0}", "conditions", fmt.Sprintf(only, "p")},
			{"a.condition-router", "shift", "{'parameter':'e','stable':'p','canary':'g','percent':10}", "conditions", fmt.Sprintf(shifted, "p", 9000, "g", 1000)},
			{"off.condition-router", "keep-zone", "{'parameter':'z'}", "", ""},
			{"no-suffix", "keep-zone", "{'parameter':'z'}", "", ""},
			{"a.B:1:g.configurators", "mock", "{'result':'null'}", "key", "'g/a.B:1'"},
			{"a.B:1:g.configurators", "mock", "{'result':'1','always':true}", "configs", "[{'side':'consumer','parameters':{'mock':'force:return 1'}}]"},
			{"a.configurators", "mock", "{'result':'null'}", "", ""},
		} {
			ref, what := Ref{Key: st.Config("", c.dataID)}, c.preset+c.inputs
			_, err := s.Publish(t.Context(), Change{Ref: ref, Preset: c.preset, Value: parseQuoted(t, c.inputs)}, config.Author{})
			if c.want == "" {
				st.Refused(t, what, err, service.BadParam)
				continue
			}
			st.Must(t, err)
			ref.Kind = map[string]string{"acl": "sentinel-authority"}[c.dataID]
			r, err := s.Get(t.Context(), ref)
			st.Must(t, err)
			if c.field != "" {
				r.Value = member(r.Value, c.field)
			}
			st.Equal(t, what, r.Value, parseQuoted(t, c.want))
		}
	})
}

func TestSecretsStayHiddenAndStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, n := newTestService(t)
		m, err := mask.New(mask.DefaultKeys())
		st.Must(t, err)
		ref := Ref{Key: st.Config("", "edge.yaml"), Secrets: m.Viewer(func(auth.Resource, auth.Action) bool { return false }, false)}
		n.Publish(ref.Key, "password: hunter2\nspring.cloud.gateway.routes: []\n")
		c := Change{Ref: ref, Expect: n.Config.MD5(ref.Key, ""), Value: parseQuoted(t, "[{'uri':'lb://a','predicates':['Path=/'],'metadata':{'secret':'s3'}}]")}
		d, err := s.Preview(t.Context(), c)
		st.Must(t, err)
		st.Equal(t, "secret in the preview", strings.Contains(d.Before+d.Content, "hunter2"), false)
		_, err = s.Publish(t.Context(), c, config.Author{})
		st.Must(t, err)
		_, err = s.Publish(t.Context(), c, config.Author{})
		st.Refused(t, "an old digest", err, service.Conflict)

		r, err := s.Get(t.Context(), ref)
		st.Must(t, err)
		st.Equal(t, "stored", r.unmaskedContent, strings.Replace(d.Content, mask.Token, "hunter2", 1))
		_, err = s.Publish(t.Context(), Change{Ref: ref, Value: r.Value}, config.Author{})
		st.Refused(t, "a hidden secret written back", err, service.BadParam)
		st.Refused(t, "removing an application's config", s.Remove(t.Context(), ref, r.MD5, config.Author{}), service.BadParam)
	})
}

func TestList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, n := newTestService(t)
		for id, content := range map[string]string{"a-flow-rules": "[{}]", "b-flow-rules": "[", "c.tag-router": "enabled: false", "d.yaml": "routes: 1", "hidden-flow-rules": "[]"} {
			n.Publish(st.Config("", id), content)
		}
		n.Publish(st.Config("other", "e-flow-rules"), "[]")
		listed := func() string {
			rows, err := s.List(t.Context(), "", func(k config.Key) bool { return k.DataID != "hidden-flow-rules" })
			st.Must(t, err)
			st.Must(t, s.Inspect(t.Context(), rows))
			return st.Join(rows, func(r Summary) string { return fmt.Sprint(r.DataID, " ", r.Problems, r.Disabled) })
		}
		const named = "a-flow-rules 2 false, b-flow-rules 1 false, c.tag-router 2 true"
		st.Equal(t, "by name", listed(), named)
		n.Publish(st.Config("", "d.yaml"), "spring.cloud.gateway.routes: []")
		st.Equal(t, "by content", listed(), named+", d.yaml 0 false")
		st.Equal(t, "by digest", listed(), named+", d.yaml 0 false")
	})
}
