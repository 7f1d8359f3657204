package explain_test

import (
	"crypto/md5"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/governance/intention"
	"github.com/pharos-registry/pharos/service/monitoring/explain"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/health"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// fixture is a two-node cluster whose first node handles the queries.
type fixture struct {
	*st.Cluster

	t       *testing.T
	explain *explain.Service
	gate    *intention.Gate
	who     auth.Viewer // the viewer for all queries
}

func newFixture(t *testing.T, enforced bool) *fixture {
	t.Helper()
	l := &fixture{Cluster: st.New(t, 2), t: t}
	zoneA := map[string]string{"zone": "a"}
	labels := map[string]map[string]string{"10.2.0.1": zoneA, "10.3.0.1": zoneA}
	var err error
	l.Nodes[0].Naming, err = naming.New(naming.Options{Store: store.Plain(l.DB), Labels: func(ip string) map[string]string { return labels[ip] }})
	st.Must(t, err)
	l.gate, err = intention.NewGate(t.Context(), records.Store{Store: store.Plain(l.DB), Log: slog.New(slog.DiscardHandler)}, func(naming.Key) {})
	st.Must(t, err)
	for _, n := range []*st.Node{l.Nodes[1], l.Nodes[0]} {
		n.Naming.ServePeers(n.Peers)
		l.explain = explain.New(explain.Options{
			Naming: n.Naming, Config: n.Config, Auth: l.Auth, Enforced: enforced, Peers: n.Peers, Intentions: l.gate,
			Causes: health.NewCauses(n.Naming, nil, n.Peers, func(string) string { return n.Address }),
		})
	}
	l.Start()
	return l
}

func (f *fixture) instances(q explain.InstanceQuestion) explain.Explanation {
	f.t.Helper()
	e, err := f.explain.Instances(f.t.Context(), q, f.who)
	st.Must(f.t, err)
	return e
}

func (f *fixture) config(q explain.ConfigQuestion) explain.Explanation {
	f.t.Helper()
	e, err := f.explain.Config(f.t.Context(), q, f.who)
	st.Must(f.t, err)
	return e
}

func reasons(e explain.Explanation) string {
	return st.Join(e.Steps, func(s explain.Step) string { return s.Reason })
}

func clientAt(ip string) explain.Client { return explain.Client{IP: ip} }

// Each verdict is compared with the response that the client actually gets.
func TestInstanceVerdictMatchesTheInstanceList(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, k := newFixture(t, false), st.Service("public", "s")
		n := l.Nodes[0]
		n.Register(k, "10.2.0.1")
		n.Register(k, "10.2.0.2", st.Disabled)
		n.Register(k, "10.2.0.3", st.Unhealthy)
		n.Register(k, "10.2.0.4", func(r *naming.Registration) { r.Cluster = "east" })
		n.Register(k, "10.2.0.5", func(r *naming.Registration) { r.Weight = 0 })
		check := func(q explain.InstanceQuestion, want string) {
			t.Helper()
			st.Equal(t, fmt.Sprint(q), reasons(l.instances(q)), want)
			list := string(n.Naming.List(naming.List{Key: q.Key, Clusters: q.Clusters, HealthyOnly: q.HealthyOnly, Consumer: q.IP}).Body)
			for i := range 6 {
				ip := fmt.Sprint("10.2.0.", i+1)
				q.Instance = ip + ":80"
				st.Equal(t, fmt.Sprint(q), l.instances(q).Gets, strings.Contains(list, ip))
			}
		}
		check(explain.InstanceQuestion{Key: k}, "listed, disabled, listed_unhealthy, listed, no_weight")
		check(explain.InstanceQuestion{Key: k, Clusters: "DEFAULT", HealthyOnly: true}, "listed, disabled, unhealthy, other_cluster, no_weight")
		check(explain.InstanceQuestion{Key: st.Service("dev", "s")}, "not_registered, elsewhere")
		st.Equal(t, "in words", l.instances(explain.InstanceQuestion{Key: k, Instance: "10.2.0.3:80", HealthyOnly: true}), explain.Explanation{
			Summary: "The client does not get 10.2.0.3:80.",
			Steps: []explain.Step{{
				Outcome: "no", Reason: "unhealthy", Subject: "10.2.0.3:80", Text: "is unhealthy, and the client requests only healthy instances (reported as unhealthy by its client)",
			}},
		})

		n.Naming.Connect("c", "10.3.0.9")
		st.Must(t, n.Naming.Follow("c", naming.Subscriber{Key: k, IP: "10.3.0.9", Clusters: "east"}))
		st.Equal(t, "a subscriber", reasons(l.instances(explain.InstanceQuestion{Key: k, Client: clientAt("10.3.0.9")})),
			"subscribed, other_cluster, disabled, other_cluster, listed, other_cluster")

		st.Must(t, n.Naming.UpdateService(t.Context(), &naming.Spec{Key: k, Threshold: 0.9, Selector: `{"type":"label","expression":"CONSUMER.label.zone=PROVIDER.label.zone"}`}))
		check(explain.InstanceQuestion{Key: k, Client: clientAt("10.3.0.1")}, "not_subscribed, listed, disabled, selector, selector, selector")
		check(explain.InstanceQuestion{Key: k, Client: clientAt("10.3.0.2")}, "not_subscribed, selector_idle, listed, disabled, protected, listed, no_weight")

		ref := intention.Ref{Key: k, Permit: func(config.Key) error { return nil }}
		_, err := intention.New(l.gate, n.Naming, nil, n.Peers).Save(t.Context(), ref, intention.Change{"mode": "enforce", "allow": "address:10.3.0.1"})
		st.Must(t, err)
		st.Equal(t, "a denied caller", reasons(l.instances(explain.InstanceQuestion{Key: k, Client: clientAt("10.3.0.2")})), "not_subscribed, intentions")
		st.Equal(t, "no caller is named", reasons(l.instances(explain.InstanceQuestion{Key: k, Instance: "10.2.0.2:80"})), "intentions_unchecked, selector_idle, disabled")
		st.Equal(t, "in Chinese", l.instances(explain.InstanceQuestion{Key: k, Instance: "10.2.0.2:80", Language: "zh"}).Summary, "客户端得不到 10.2.0.2:80。")
		st.Equal(t, "an allowed one", l.instances(explain.InstanceQuestion{Key: k, Client: clientAt("10.3.0.1")}).Gets, true)
	})
}

func TestSubscriberOfMissingNodeIsNotCalledUnsubscribed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, k := newFixture(t, false), st.Service("public", "s")
		other, q := l.Nodes[1], explain.InstanceQuestion{Key: k, Client: clientAt("10.3.0.9")}
		l.Nodes[0].Register(k, "10.2.0.1")
		other.Naming.Connect("c", "10.3.0.9")
		st.Must(t, other.Naming.Follow("c", naming.Subscriber{Key: k, IP: "10.3.0.9"}))
		st.Equal(t, "with its node", reasons(l.instances(q)), "subscribed, listed")
		other.Stop()
		e := l.instances(q)
		st.Equal(t, "without its node", []string{reasons(e), e.Steps[0].Subject}, []string{"node_silent, listed", other.Address})
	})
}

func TestManyInstancesAreCountedButNotListed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, k := newFixture(t, false), st.Service("public", "s")
		for i := range 203 {
			l.Nodes[0].Register(k, fmt.Sprint("10.2.0.", i+1))
		}
		e := l.instances(explain.InstanceQuestion{Key: k})
		st.Equal(t, "the summary", e.Summary, "The client gets 203 of 203 instances.")
		st.Equal(t, "the steps", reasons(e), strings.Repeat("listed, ", 200)+"more")
	})
}

func TestConfigVersionIsExplained(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, k := newFixture(t, false), st.Config("", "d")
		n, other := l.Nodes[0], l.Nodes[1]
		for _, p := range []config.Publish{{Key: k, Content: "main"}, {Key: k, Content: "beta", BetaIPs: "10.3.0.1"}, {Key: k, Content: "blue", Tag: "blue"}} {
			st.Must(t, n.Config.Publish(t.Context(), p))
		}
		for _, c := range []struct{ ip, tag, gets, why string }{
			{"10.3.0.2", "", "main", "no_match, no_match, main"},
			{"10.3.0.1", "blue", "beta", "match, outranked, outranked"},
			{"10.3.0.2", "blue", "blue", "no_match, match, outranked"},
			{"10.3.0.2", "red", "", "no_match, no_match, tag_missing"},
		} {
			for _, content := range []string{"main", "beta", "blue"} {
				e := l.config(explain.ConfigQuestion{Key: k, Client: clientAt(c.ip), Tag: c.tag, MD5: fmt.Sprintf("%x", md5.Sum([]byte(content)))})
				st.Equal(t, fmt.Sprint(c, content), []any{e.Gets, reasons(e)}, []any{c.gets == content, "not_listening, " + c.why})
			}
		}
		st.Equal(t, "a wrong namespace", reasons(l.config(explain.ConfigQuestion{Key: st.Config("dev", "d"), MD5: "0"})), "missing, not_current, elsewhere")

		listener := func(what, want string) {
			t.Helper()
			st.Equal(t, what, reasons(l.config(explain.ConfigQuestion{Key: k, Client: clientAt("10.3.0.9")})), want+", no_match, no_match, main")
		}
		other.Listen(k, "10.3.0.9")
		listener("a listener of another node", "listening")
		n.Publish(k, "newer")
		listener("one that does not fetch", "behind")
		other.Stop()
		listener("without its node", "node_silent")
	})
}

func TestExplanationsRespectPermissions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t, true)
		l.Nodes[0].Publish(st.Config("", "x"), "x")
		l.Nodes[0].Register(st.Service("public", "x"), "10.2.0.1")
		check := func(what, namespace, user, want string) {
			t.Helper()
			client := explain.Client{User: user}
			st.Equal(t, what, reasons(l.config(explain.ConfigQuestion{Client: client, Key: st.Config(config.Namespace(namespace), "x")})), want)
			st.Equal(t, what, reasons(l.instances(explain.InstanceQuestion{Client: client, Key: st.Service(namespace, "x")})), strings.Replace(want, "missing", "not_registered", 1))
		}
		developer := l.User("r", "dev:*:*") // creates user1
		check("no permission", "public", "user1", "forbidden")
		check("who sees all is told of namesakes", "dev", "", "login, missing, elsewhere")
		l.who = developer
		check("who may not see them is not", "dev", "user1", "permitted, missing")
	})
}
