package resolve_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/dns/resolve"
	"github.com/pharos-registry/pharos/service/dns/zones"
	"github.com/pharos-registry/pharos/service/naming"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

var scheme = resolve.Scheme{Suffix: "nacos.", Namespace: "public", Group: "G"}

// fixture is a resolver on a real registry, with a fake clock.
type fixture struct {
	*st.Node

	t *testing.T
	o resolve.Options
}

func run(t *testing.T, test func(*fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := st.New(t, 1)
		z, err := zones.New(t.Context(), zones.Options{Store: store.Plain(c.DB), Reserved: scheme.Suffix, Log: slog.New(slog.DiscardHandler)})
		st.Must(t, err)
		d := resolve.NewDirectory(scheme)
		source := resolve.Follow(c.Nodes[0].Naming, d, func(string) bool { return true })
		ended := make(chan error)
		go func() { ended <- source.Run(t.Context()) }()
		t.Cleanup(func() { st.Must(t, <-ended) })
		c.Start()
		test(&fixture{c.Nodes[0], t, resolve.Options{Directory: d, Source: source, Zones: z, TTL: 5}})
	})
}

func key(name string) naming.Key {
	if k, err := naming.ParseKey(name); err == nil {
		return k
	}
	return st.Service("public", name)
}

func (f *fixture) add(name, ip string, changes ...func(*naming.Registration)) {
	f.Register(key(name), ip, append([]func(*naming.Registration){func(r *naming.Registration) { r.Port = 80 }}, changes...)...)
	time.Sleep(50 * time.Millisecond)
}

// fakeHosts resolves one external name to two IPv4 addresses and one IPv6 address.
type fakeHosts struct{}

func (fakeHosts) Addresses(name string) ([]netip.Addr, error) {
	if name != "legacy.example." {
		return nil, nil
	}
	return []netip.Addr{netip.MustParseAddr("10.7.0.1"), netip.MustParseAddr("10.7.0.2"), netip.MustParseAddr("fd07::1")}, nil
}

// query resolves a query of the form "name [type [client]]".
func (f *fixture) query(question string) resolve.Answer {
	w := strings.Fields(question)
	w = append(w, []string{"A", "10.9.9.9"}[len(w)-1:]...)
	return resolve.New(f.o).Resolve(resolve.Question{Name: dns.Fqdn(w[0]), Type: dns.StringToType[w[1]], Client: netip.MustParseAddr(w[2]), Hosts: fakeHosts{}})
}

func values(records []dns.RR) string {
	var all []string
	for _, rr := range records {
		all = append(all, strings.TrimPrefix(rr.String(), rr.Header().String()))
	}
	return strings.Join(slices.Sorted(slices.Values(all)), ", ")
}

// expect checks lines of the form "query -> sorted values or response code".
func (f *fixture) expect(table string) {
	f.t.Helper()
	for line := range strings.Lines(strings.TrimSpace(table)) {
		question, want, _ := strings.Cut(strings.TrimSpace(line), " -> ")
		a := f.query(question)
		got := values(a.Records)
		switch {
		case a.Foreign != "":
			got = "foreign " + a.Foreign
		case got == "":
			got = dns.RcodeToString[a.Rcode]
			st.Equal(f.t, question+" has an SOA", len(a.Authority) == 1, got == "NOERROR" || got == "NXDOMAIN")
		}
		st.Equal(f.t, question, got, want)
	}
}

func TestNames(t *testing.T) {
	run(t, func(l *fixture) {
		for i, name := range []string{"orders", "shop@@orders", "prod##MY_GROUP@@orders", "hello.grpc", "grpc@@hello", "a-b", "a_b", "A:B", "Twin", "TWIN", "providers:com.Demo:1.0:", "订单"} {
			l.add(name, fmt.Sprint("10.0.0.", i))
		}
		l.add(resolve.UniqueLabel(key("away")), "10.0.0.99")
		l.o.Bare = true
		l.expect(`
			orders.nacos -> 10.0.0.0
			ORDERS.G.Public.NACOS -> 10.0.0.0
			orders -> 10.0.0.0
			orders.shop -> foreign orders.shop.
			orders.shop.nacos -> 10.0.0.1
			orders.my-group.prod.nacos -> 10.0.0.2
			orders.MY_GROUP.prod.nacos -> 10.0.0.2
			orders.my-group.nacos -> NXDOMAIN
			my-group.prod.nacos -> NOERROR
			prod.nacos -> NOERROR
			hello.grpc.nacos -> 10.0.0.3
			hello.grpc.public.nacos -> 10.0.0.4
			a-b.nacos -> 10.0.0.5
			a_b.nacos -> 10.0.0.6
			twin.nacos -> NXDOMAIN
			providers-com.demo-1.0.nacos -> 10.0.0.10
			orders\.nacos -> foreign orders\.nacos.
			notnacos -> foreign notnacos.
			nacos -> NOERROR
			nacos NS -> ns.dns.nacos.
			nacos SOA -> ns.dns.nacos. hostmaster.ns.dns.nacos. 1 3600 600 86400 5`)
		for name, want := range map[string]string{"A:B": "10.0.0.7", "Twin": "10.0.0.8", "订单": "10.0.0.11", "away": "NXDOMAIN"} {
			l.expect(resolve.UniqueLabel(key(name)) + ".nacos -> " + want)
		}
		st.Equal(t, "the case of the question", l.query("oRdErS.nacos").Records[0].Header().Name, "oRdErS.nacos.")
	})
}

func TestQualifiedNamesStayInTheirNamespace(t *testing.T) {
	run(t, func(l *fixture) {
		l.add("hall##SHOP@@pay", "10.0.0.1")
		l.add("hall##SHOP@@other", "10.0.0.2")
		l.add("s", "10.0.0.3")
		unique := resolve.UniqueLabel(key("hall##SHOP@@pay"))
		for _, name := range []string{
			"pay.shop.hall", "hall@@pay.shop", "Hall##shop@@pay", "10-0-0-1.pay.shop.hall", "default.pay.shop.hall", "_80._tcp.pay.shop.hall",
			"10-0-0-1." + unique, unique + "@@10-0-0-1", "away.shop.hall", "shop.hall", "pay.default-group.empty", "10-0-0-3.s", "s@@10-0-0-3",
		} {
			l.add(name, "10.6.6.6")
		}
		l.expect(`
			pay.shop.hall.nacos -> 10.0.0.1
			10-0-0-1.pay.shop.hall.nacos -> 10.0.0.1
			default.pay.shop.hall.nacos -> 10.0.0.1
			_80._tcp.pay.shop.hall.nacos SRV -> 0 1 80 10-0-0-1.` + unique + `.nacos.
			10-0-0-1.` + unique + `.nacos -> 10.0.0.1
			10-0-0-3.s.nacos -> 10.0.0.3
			pay.shop.hall.g.public.nacos -> 10.6.6.6`)
		for _, name := range []string{"away.shop.hall", "pay.default-group.empty"} {
			st.Equal(t, name, values(l.query(name+".nacos").Records), "")
		}
		st.Equal(t, "names that are shown", l.o.Directory.Names(key("pay.shop.hall"))[0], "pay.shop.hall.g.nacos.")
	})
}

// For any set of service names, each service has a valid host name, and each listed name resolves
// to its own service.
func TestNoTwoServicesShareAName(t *testing.T) {
	run(t, func(l *fixture) {
		r, parts := rand.New(rand.NewPCG(1, 2)), []string{"a", "A", "G", "-", "_", ".", ":", "é", "public", strings.Repeat("x", 62)}
		word := func(most int) string {
			var s strings.Builder
			for range 1 + r.IntN(most) {
				s.WriteString(parts[r.IntN(len(parts))])
			}
			return s.String()
		}
		all := map[naming.Key]string{}
		for i := range 3000 {
			if k := (naming.Key{Namespace: word(1), Group: word(2), Service: word(4)}); all[k] == "" {
				all[k] = fmt.Sprintf("10.0.%d.%d", i/250, i%250)
				l.Register(k, all[k])
			}
		}
		time.Sleep(time.Second)
		host := regexp.MustCompile(`^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)+$`)
		for k, ip := range all {
			names := l.o.Directory.Names(k)
			st.Equal(t, "it has a name", len(names) > 0, true)
			for _, name := range names {
				st.Equal(t, name+" is a host name", host.MatchString(name), true)
				l.expect(name + " -> " + ip)
			}
		}
		for k := range all {
			l.o.Directory.Remove(k)
		}
		l.expect("public.nacos -> NXDOMAIN")
	})
}

func TestRecords(t *testing.T) {
	run(t, func(l *fixture) {
		l.o.TXT = []string{"v"}
		l.add("s", "10.0.0.1", func(r *naming.Registration) {
			r.Weight, r.Metadata = 0.25, `{"gRPC_port":"9000","v":"a\"b\\","secret":"x"}`
		})
		l.add("s", "10.0.0.1", func(r *naming.Registration) { r.Port, r.Cluster = 81, "HZ" })
		l.add("s", "10.0.0.2", func(r *naming.Registration) { r.Weight = 0 })
		l.add("s", "10.0.0.3", st.Disabled)
		l.add("down", "10.0.0.4", st.Unhealthy)
		l.add("six", "fd00::1")
		l.add("named", "s.nacos")
		l.add("far", "DB.example")
		l.add("loop", "loop.nacos")
		l.add("wide", "a.example", func(r *naming.Registration) { r.Weight = 0.01 })
		l.add("wide", "b.example", func(r *naming.Registration) { r.Weight = 10000 })
		six, _ := dns.ReverseAddr("fd00::1")
		l.expect(`
			s.nacos -> 10.0.0.1
			s.nacos ANY -> 10.0.0.1
			s.nacos AAAA -> NOERROR
			s.nacos MX -> NOERROR
			s.nacos SRV -> 0 100 81 10-0-0-1.s.nacos., 0 25 80 10-0-0-1.s.nacos.
			_grpc._tcp.default.s.nacos SRV -> 0 25 9000 10-0-0-1.s.nacos.
			_81._tcp.s.nacos SRV -> 0 1 81 10-0-0-1.s.nacos.
			_82._tcp.s.nacos SRV -> NXDOMAIN
			_tcp.s.nacos SRV -> NOERROR
			hz.s.nacos SRV -> 0 1 81 10-0-0-1.s.nacos.
			sh.s.nacos -> NXDOMAIN
			wide.nacos SRV -> 0 1 80 a.example., 0 65535 80 b.example.
			s.nacos TXT -> "instance=10.0.0.1:80" "v=a\"b\\"
			10-0-0-1.s.nacos -> 10.0.0.1
			10-0-0-3.s.nacos -> NXDOMAIN
			1.0.0.10.in-addr.arpa PTR -> 10-0-0-1.s.nacos.
			3.0.0.10.in-addr.arpa PTR -> foreign 3.0.0.10.in-addr.arpa.
			down.nacos -> NXDOMAIN
			named.nacos -> 10.0.0.1
			far.nacos -> foreign db.example.
			loop.nacos -> SERVFAIL
			fd00-0000-0000-0000-0000-0000-0000-0001.six.nacos AAAA -> fd00::1
			` + six + ` PTR -> fd00-0000-0000-0000-0000-0000-0000-0001.six.nacos.`)
		st.Equal(t, "glue", values(l.query("s.nacos SRV").Additional), "10.0.0.1")
	})
}

func TestHostNameInstanceKeepsItsWeight(t *testing.T) {
	run(t, func(l *fixture) {
		for _, ip := range []string{"10.0.0.1", "10.0.0.2", "10.0.0.3", "Legacy.example", "unknown.example"} {
			l.add("s", ip)
		}
		l.add("only", "legacy.example")
		l.add("only", "unknown.example")
		l.expect(`
			s.nacos -> 10.0.0.1, 10.0.0.2, 10.0.0.3, 10.7.0.1, 10.7.0.2
			s.nacos AAAA -> NOERROR
			s.nacos CNAME -> NOERROR
			only.nacos -> 10.7.0.1, 10.7.0.2
			only.nacos AAAA -> fd07::1
			only.nacos SRV -> 0 1 80 legacy.example., 0 1 80 unknown.example.`)
		first := 0
		for range 4000 {
			if strings.HasPrefix(values(l.query("s.nacos").Records[:1]), "10.7.") {
				first++
			}
		}
		if first < 800 || first > 1200 { // seven standard deviations
			t.Errorf("one instance of four is first in %d of 4000 answers", first)
		}
	})
}

func TestClientLabels(t *testing.T) {
	run(t, func(l *fixture) {
		l.o.ZoneLabel = "zone"
		l.o.Labels = func(ip string) map[string]string { return map[string]string{"zone": strings.Split(ip, ".")[1]} }
		l.add("s", "10.1.0.1")
		l.add("s", "10.2.0.1", func(r *naming.Registration) { r.Weight = 9999 })
		l.expect("s.nacos SRV 10.1.0.9 -> 0 1 80 10-1-0-1.s.nacos., 1 9999 80 10-2-0-1.s.nacos.")
		st.Must(t, l.Naming.UpdateService(l.t.Context(), &naming.Spec{Key: key("s"), Metadata: "dns.answers=1,dns.ttl=77"}))
		st.Equal(t, "one answer", fmt.Sprint(l.query("s.nacos A 10.1.0.9").Records), "[s.nacos.\t77\tIN\tA\t10.1.0.1]")
		st.Must(t, l.Naming.UpdateService(l.t.Context(), &naming.Spec{
			Key: key("s"), Metadata: "dns.answers=0", Selector: `{"type":"label","expression":"CONSUMER.label.zone = PROVIDER.label.zone"}`,
		}))
		l.expect(`
			s.nacos A 10.1.0.9 -> 10.1.0.1
			s.nacos A 10.2.0.9 -> 10.2.0.1
			s.nacos A 10.3.0.9 -> 10.1.0.1, 10.2.0.1`)
	})
}

func TestZones(t *testing.T) {
	run(t, func(l *fixture) {
		l.add("s", "10.0.0.1")
		_, err := l.o.Zones.Import(l.t.Context(), zones.Import{Name: "z", May: func(naming.Key) error { return nil }, File: []byte(`
www      A     192.0.2.1
www      AAAA  2001:db8::1
www      TXT   "all"
www      A     10.1.0.1    ; pharos: networks=10.1.0.0/16
www      CNAME s.nacos.    ; pharos: networks=10.1.1.0/24
inside   A     10.1.0.2    ; pharos: networks=10.1.0.0/16
off      A     192.0.2.2   ; pharos: weight=0
*.dev    A     192.0.2.3
a.b.dev  A     192.0.2.4
@        TXT   "-"         ; pharos: service=G@@s
@        TXT   "-"         ; pharos: service=G@@none weight=9999
ping     CNAME pong
pong     CNAME ping`)})
		st.Must(t, err)
		st.Must(t, l.o.Zones.Create(l.t.Context(), "closed.sub.z", zones.Settings{Networks: []string{"10.1.0.0/16"}}))
		l.expect(`
			WWW.z -> 192.0.2.1
			www.z AAAA -> 2001:db8::1
			www.z A 10.1.0.9 -> 10.1.0.1
			www.z AAAA 10.1.0.9 -> NOERROR
			www.z TXT 10.1.0.9 -> "all"
			www.z A 10.1.1.9 -> 10.0.0.1, s.nacos.
			inside.z -> NXDOMAIN
			off.z -> NOERROR
			x.y.dev.z -> 192.0.2.3
			dev.z -> NOERROR
			b.dev.z -> NOERROR
			x.b.dev.z -> NXDOMAIN
			z -> 10.0.0.1
			z SRV -> 0 1 80 10-0-0-1.s.nacos.
			z NS -> ns.dns.nacos.
			ping.z -> SERVFAIL
			ping.z CNAME -> pong.z.
			sub.z -> NOERROR
			closed.sub.z -> REFUSED
			closed.sub.z A 10.1.0.9 -> NOERROR`)
	})
}
