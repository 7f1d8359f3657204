package dns

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/dns/forward"
	"github.com/pharos-registry/pharos/service/dns/resolve"
	"github.com/pharos-registry/pharos/service/naming"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// staticSource is a resolve.Source with a fixed set of services.
type staticSource map[naming.Key]*naming.View

func (s staticSource) View(k naming.Key) (*naming.View, error) { return s[k], nil }
func (staticSource) Complete() error                           { return nil }

// newServer returns a server with services n10, n50 and n5000, named after their instance counts.
func newServer(rate int) *Server {
	d, source := resolve.NewDirectory(resolve.Scheme{Suffix: "nacos.", Namespace: "p", Group: "g"}), staticSource{}
	for _, n := range []int{10, 50, 5000} {
		v := &naming.View{Key: naming.Key{Namespace: "p", Group: "g", Service: fmt.Sprint("n", n)}}
		for i := range n {
			v.Instances = append(v.Instances, &naming.Instance{IP: fmt.Sprintf("10.0.%d.%d", i/250, i%250), Weight: 1, Healthy: true, Enabled: true})
		}
		source[v.Key] = v
		d.Put(v.Key, v.Instances)
	}
	allow, _ := egress.Parse([]string{egress.Private})
	return New(Options{
		Resolver: resolve.New(resolve.Options{Directory: d, Source: source}), Allow: allow, RateLimit: rate, Log: slog.New(slog.DiscardHandler),
	})
}

var allowedClient, deniedClient = netip.MustParseAddr("10.9.0.1"), netip.MustParseAddr("198.51.100.1")

func query(name string, kind uint16, changes ...func(*dns.Msg)) []byte {
	m := new(dns.Msg).SetQuestion(name, kind)
	for _, change := range changes {
		change(m)
	}
	b, _ := m.Pack()
	return b
}

func edns(m *dns.Msg) { m.SetEdns0(4096, false) }

func cookie(text string) func(*dns.Msg) {
	return func(m *dns.Msg) {
		m.SetEdns0(4096, false).IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: text}}
	}
}

// roundTrip returns the response to message b and its size, or nil if there is no response.
func roundTrip(t *testing.T, s *Server, b []byte, from netip.Addr, tcp bool) (*dns.Msg, int) {
	t.Helper()
	x := s.startExchange(b, from, tcp)
	if x == nil {
		return nil, 0
	}
	out, m := s.finishExchange(x, nil), new(dns.Msg)
	st.Must(t, m.Unpack(out))
	st.Equal(t, "id", out[:2], b[:2])
	return m, len(out)
}

func summarize(m *dns.Msg, _ int) string {
	if m == nil {
		return "silence"
	}
	return fmt.Sprint(dns.RcodeToString[m.Rcode], " ", len(m.Answer), map[bool]string{true: " truncated"}[m.Truncated])
}

type message struct {
	bytes []byte
	want  string
}

func messages() map[string]message {
	a := func(changes ...func(*dns.Msg)) []byte { return query("n10.nacos.", dns.TypeA, changes...) }
	return map[string]message{
		"plain":                {a(), "NOERROR 10"},
		"over 512 bytes":       {query("n50.nacos.", dns.TypeA), "NOERROR 30 truncated"},
		"with EDNS":            {query("n50.nacos.", dns.TypeA, edns), "NOERROR 50"},
		"over 1232 bytes":      {query("n5000.nacos.", dns.TypeA, edns), "NOERROR 74 truncated"},
		"only glue is cut":     {query("_a._tcp.n10.nacos.", dns.TypeSRV), "NOERROR 10"},
		"reverse":              {query("1.0.0.10.in-addr.arpa.", dns.TypePTR), "NOERROR 3"},
		"not ours":             {query(".", dns.TypeNS), "REFUSED 0"},
		"zone transfer":        {query("nacos.", dns.TypeAXFR), "REFUSED 0"},
		"another class":        {a(func(m *dns.Msg) { m.Question[0].Qclass = dns.ClassCHAOS }), "REFUSED 0"},
		"update":               {a(func(m *dns.Msg) { m.Opcode = dns.OpcodeUpdate }), "NOTIMP 0"},
		"a reply":              {a(func(m *dns.Msg) { m.Response = true }), "silence"},
		"half a header":        {a()[:7], "silence"},
		"a header alone":       {a()[:12], "FORMERR 0"},
		"without a class":      {a()[:25], "FORMERR 0"},
		"two questions":        {a(func(m *dns.Msg) { m.Question = append(m.Question, m.Question...) }), "FORMERR 0"},
		"a pointer to itself":  {append(a()[:12], 0xc0, 12, 0, 1, 0, 1), "FORMERR 0"},
		"a name of 400 bytes":  {append(a()[:12], strings.Repeat("\x01a", 200)+"\x00\x00\x01\x00\x01"...), "FORMERR 0"},
		"oversized":            {append(a(), make([]byte, maxQuerySize)...), "FORMERR 0"},
		"two OPT records":      {a(edns, edns), "FORMERR 0"},
		"a short cookie":       {a(cookie("0102")), "FORMERR 0"},
		"another EDNS version": {a(edns, func(m *dns.Msg) { m.IsEdns0().SetVersion(1) }), dns.RcodeToString[dns.RcodeBadVers] + " 0"},
	}
}

func TestMessages(t *testing.T) {
	s := newServer(0)
	for name, m := range messages() {
		st.Equal(t, name, summarize(roundTrip(t, s, m.bytes, allowedClient, false)), m.want)
	}
	st.Equal(t, "all that TCP takes", summarize(roundTrip(t, s, query("n5000.nacos.", dns.TypeA), allowedClient, true)), "NOERROR 4094")
}

// No input may cause SERVFAIL, and a client outside the allow list must not receive more bytes than
// it sent.
func FuzzMessage(f *testing.F) {
	for _, m := range messages() {
		f.Add(m.bytes)
	}
	s := newServer(0)
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, size := roundTrip(t, s, b, allowedClient, false); size > forward.Payload || (m != nil && m.Rcode == dns.RcodeServerFailure) {
			t.Errorf("%d bytes: %v", size, m)
		}
		if m, size := roundTrip(t, s, b, deniedClient, false); size > len(b) || (m != nil && m.Rcode != dns.RcodeRefused) {
			t.Errorf("%d bytes for %d of a stranger: %v", size, len(b), m)
		}
	})
}

func TestRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const answered, limited = "NOERROR 10", "NOERROR 0 truncated"
		s, plain := newServer(1), query("n10.nacos.", dns.TypeA, cookie("0102030405060708"))
		first, _ := roundTrip(t, s, plain, allowedClient, false)
		verified := query("n10.nacos.", dns.TypeA, cookie(first.IsEdns0().Option[0].String()))
		m, size := roundTrip(t, s, plain, allowedClient, false)
		st.Equal(t, "the second", summarize(m, size), limited)
		st.Equal(t, "it amplifies", size > len(plain), false)
		st.Equal(t, "over TCP", summarize(roundTrip(t, s, plain, allowedClient, true)), answered)
		st.Equal(t, "with its cookie", summarize(roundTrip(t, s, verified, allowedClient, false)), answered)
		st.Equal(t, "a neighbour with that cookie", summarize(roundTrip(t, s, verified, allowedClient.Next(), false)), limited)
		time.Sleep(2 * time.Hour)
		st.Equal(t, "later", summarize(roundTrip(t, s, plain, allowedClient, false)), answered)
		st.Equal(t, "an old cookie", summarize(roundTrip(t, s, verified, allowedClient, false)), limited)
	})
}

func TestSlowConnectionTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		go func() { _, _ = theirs.Write([]byte{0, 30, 1}) }()
		began := time.Now()
		st.Equal(t, "it goes on", newServer(0).serveTCPQuery(t.Context(), ours, allowedClient), false)
		st.Equal(t, "after", time.Since(began), tcpTimeout)
	})
}
