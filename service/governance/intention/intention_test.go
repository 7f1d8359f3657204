package intention_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/governance/intention"
	"github.com/pharos-registry/pharos/service/governance/rules"
	"github.com/pharos-registry/pharos/service/naming"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// fixture is a two-node cluster. Config management is disabled on the second node.
type fixture struct {
	*st.Cluster

	gates    []*intention.Gate
	services []*intention.Service
	ref      intention.Ref
	save     func(intention.Change) error
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	l := &fixture{Cluster: st.New(t, 2), ref: intention.Ref{Key: st.Service("public", "orders"), Permit: func(config.Key) error { return nil }}}
	for i, r := range []*rules.Service{rules.New(l.Nodes[0].Config), nil} {
		g, err := intention.NewGate(t.Context(), records.Store{Store: store.Plain(l.DB), Log: slog.New(slog.DiscardHandler)}, func(naming.Key) {})
		st.Must(t, err)
		l.gates, l.services = append(l.gates, g), append(l.services, intention.New(g, l.Nodes[i].Naming, r, l.Nodes[i].Peers))
	}
	l.save = func(c intention.Change) error {
		_, err := l.services[0].Save(t.Context(), l.ref, c)
		return err
	}
	l.Start()
	return l
}

func TestObserveThenEnforce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		k, gate := l.ref.Key, l.gates[1]
		denied := func() string {
			return st.Join(l.services[0].Denied(t.Context(), k).Callers, func(d intention.Denial) string { return fmt.Sprint(d.App, " ", d.Lookups, d.Subscribed) })
		}
		l.Nodes[1].Naming.Connect("c", "10.9.0.1")
		st.Must(t, l.Nodes[1].Naming.Follow("c", naming.Subscriber{Key: k, By: naming.Caller{App: "early"}}))
		st.Must(t, l.save(intention.Change{}))
		for _, g := range l.gates {
			st.Must(t, g.Admit(k, naming.Caller{App: "web"}))
		}
		st.Equal(t, "would be denied", denied(), "early 0 true, web 2 false")
		st.Must(t, l.save(intention.Change{"mode": "enforce", "allow": "app:web, user:ann, address:10.1.0.0/16, address:fe80::1", "deny": "address:10.1.0.9"}))
		st.Equal(t, "denied", denied(), "early 0 true")
		st.Must(t, gate.Reload(t.Context()))
		for c, allowed := range map[naming.Caller]bool{
			{App: "web"}: true, {User: "ann"}: true, {Address: "::ffff:10.1.2.3"}: true, {Address: "fe80::1%eth0"}: true,
			{}: false, {App: "ann", User: "web", Address: "10.2.0.1"}: false, {App: "web", Address: "10.1.0.9"}: false,
		} {
			st.Equal(t, fmt.Sprint(c), []bool{gate.Admit(k, c) == nil, !gate.Hides(k, c)}, []bool{allowed, allowed})
		}
		for i := range 300 {
			st.Refused(t, "a stranger", gate.Admit(k, naming.Caller{App: fmt.Sprint("app", i)}), service.Forbidden)
		}
		r := l.services[0].Denied(t.Context(), k)
		st.Equal(t, "a flood", fmt.Sprint(len(r.Callers), r.Lossy), "100 true")
		st.Equal(t, "listed", len(l.services[0].List("public", l.User("r", "public:G:*"))), 1)
		st.Equal(t, "listed for another team", len(l.services[0].List("public", l.User("r", "public:H:*"))), 0)
		st.Must(t, l.services[0].Remove(t.Context(), l.ref))
		st.Must(t, gate.Admit(k, naming.Caller{}))
		st.Equal(t, "without a policy", denied(), "")
	})
}

func TestGeneratedClientRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		sentinel, app, iface := rules.SentinelAccess("", "orders"), rules.DubboAccess("", "orders"), rules.DubboAccess("", "a.Orders::")
		expect := func(k config.Key, want string) {
			t.Helper()
			r, err := rules.New(l.Nodes[0].Config).Get(t.Context(), rules.Ref{Key: k})
			st.Must(t, err)
			if rule, ok := r.Value.(map[string]any); ok {
				r.Value = rule["conditions"]
			}
			st.Equal(t, k.DataID, fmt.Sprint(r.Value), want)
		}
		inSync := func() string {
			return st.Join(l.services[0].Get(t.Context(), l.ref.Key, auth.Viewer{}).Rules, func(r intention.ClientRule) string { return fmt.Sprintf("%s %t", r.Group, r.InSync) })
		}
		const manual, kept = `[{"resource":"/admin","limitApp":"ops","id":7}]`, "[map[id:7 limitApp:ops resource:/admin]"
		l.Nodes[0].Publish(sentinel, manual)
		l.Nodes[0].Publish(app, "key: orders\nconditions: ['=> zone=$zone']\n")
		st.Must(t, l.save(intention.Change{"allow": "app:web,app:batch,user:ann", "deny": "app:batch", "sentinelApp": "orders", "sentinelResources": "/pay", "dubbo": "orders,a.Orders::"}))
		st.Refused(t, "the rule of another author", l.save(intention.Change{"mode": "enforce", "sentinelResources": "/admin"}), service.BadParam)
		expect(iface, "<nil>")

		st.Must(t, l.save(intention.Change{"mode": "enforce"}))
		expect(sentinel, kept+" map[limitApp:web resource:/pay strategy:0]]")
		expect(app, "[=> zone=$zone application!=web,orders =>]")
		expect(iface, "[application!=web =>]")
		l.Nodes[0].Publish(sentinel, manual)
		st.Equal(t, "after a manual edit", inSync(), "dubbo true, SENTINEL_GROUP false, dubbo true")

		st.Must(t, l.save(intention.Change{"default": "allow", "dubbo": "orders"}))
		expect(sentinel, kept+" map[limitApp:batch resource:/pay strategy:1]]")
		expect(app, "[=> zone=$zone application=batch =>]")
		expect(iface, "<nil>")

		_, err := l.services[1].Save(t.Context(), l.ref, nil)
		st.Refused(t, "rules without configs", err, service.BadParam)
		st.Must(t, l.services[0].Remove(t.Context(), l.ref))
		expect(sentinel, kept+"]")
		expect(app, "[=> zone=$zone]")
	})
}

func TestInvalidChangesAreRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		for field, texts := range map[string][]string{
			"mode": {"on"}, "default": {"no"}, "sentinelApp": {"orders"}, "sentinelResources": {"/pay"}, "dubbo": {"a.Orders:1.0", "a b"},
			"deny": {"web", "app:", "app:w*", "app:a=>b", "user:", "user:a\nb", "address:10.0.0.0/33", "user:" + strings.Repeat("a", 200)},
		} {
			for _, text := range texts {
				st.Refused(t, field+"="+text, l.save(intention.Change{field: text}), service.BadParam)
			}
		}
		st.Refused(t, "an empty allow list", l.save(intention.Change{"mode": "enforce", "dubbo": "orders"}), service.BadParam)
		st.Refused(t, "removing nothing", l.services[0].Remove(t.Context(), l.ref), service.NotFound)
		l.ref.Revision = new(int64(0))
		st.Must(t, l.save(nil))
		st.Refused(t, "an old revision", l.save(nil), service.Conflict)
	})
}
