package egress_test

import (
	"net"
	"net/netip"
	"testing"

	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func rule(tb testing.TB, allow, deny string) egress.Rule {
	tb.Helper()
	r, err := egress.New([]string{allow}, []string{deny})
	if err != nil {
		tb.Fatal(err)
	}
	return r
}

// TestJudge only evaluates addresses and opens no connections.
func TestJudge(t *testing.T) {
	standard, err := egress.New([]string{egress.Any}, []string{egress.LinkLocal, egress.Metadata})
	if err != nil {
		t.Fatal(err)
	}
	loopback := rule(t, egress.Loopback, egress.None)
	for _, c := range []struct {
		name    string
		rule    egress.Rule
		allowed []string
		refused []string
	}{
		{
			"by default", standard,
			[]string{"127.0.0.1", "::1", "0.0.0.0", "10.0.0.1", "192.168.1.1", "100.100.100.201", "203.0.113.9", "fd00::1", "2001:db8::1", "::ffff:10.0.0.1", "64:ff9b::10.0.0.1", "2002:a00:1::1"},
			[]string{
				"169.254.169.254", "169.254.0.1", "::ffff:169.254.169.254", "::ffff:169.254.169.254%eth0", "fe80::1", "fe80::1%eth0", "febf::1",
				"fd00:ec2::254", "fd20:ce::254", "100.100.100.200", "::ffff:100.100.100.200", "168.63.129.16",
				"64:ff9b::a9fe:a9fe", "64:ff9b:1::a9fe:a9fe", "2002:a9fe:a9fe::1", "::169.254.169.254",
				"255.255.255.255", "224.0.0.1", "239.1.2.3", "ff02::1",
			},
		},
		{
			"loopback", loopback,
			[]string{"127.0.0.1", "127.8.9.10", "::1", "::ffff:127.0.0.1", "0.0.0.0", "::"},
			[]string{"10.0.0.1", "169.254.169.254", "128.0.0.1", "::2", "64:ff9b::127.0.0.1", "fe80::1%lo"},
		},
		{
			"no loopback", rule(t, egress.Any, egress.Loopback),
			[]string{"10.0.0.1", "169.254.169.254"},
			[]string{"127.0.0.1", "::1", "0.0.0.0", "::", "::ffff:127.0.0.1", "::ffff:0.0.0.0", "64:ff9b::7f00:1"},
		},
		{"a network", rule(t, "10.1.0.0/16", "10.1.2.0/24"), []string{"10.1.1.1", "::ffff:10.1.1.1"}, []string{"10.1.2.3", "10.2.0.1", "127.0.0.1"}},
		{"an address", rule(t, "::ffff:10.1.0.9", "none"), []string{"10.1.0.9"}, []string{"10.1.0.8"}},
		{"a mapped network", rule(t, "::ffff:10.1.0.0/112", "none"), []string{"10.1.0.9"}, []string{"10.2.0.8"}},
		{"private", rule(t, "Private", "none"), []string{"10.1.0.9", "172.31.0.1", "fd12::1"}, []string{"172.32.0.1", "9.9.9.9"}},
		{"nothing", egress.Rule{}, nil, []string{"127.0.0.1", "::1", "10.0.0.1"}},
	} {
		for _, a := range c.allowed {
			if err := c.rule.Judge(netip.MustParseAddr(a)); err != nil {
				t.Errorf("%s: %v", c.name, err)
			}
		}
		for _, a := range c.refused {
			if err := c.rule.Judge(netip.MustParseAddr(a)); egress.Refused(err) == nil {
				t.Errorf("%s: %s is allowed", c.name, a)
			}
		}
	}
	if err := loopback.Judge(netip.Addr{}); err == nil {
		t.Error("no address is allowed")
	}
}

func TestRejectsMalformedNetworks(t *testing.T) {
	for _, bad := range []string{"", "10.0.0.0/33", "10.0.0", "localhost", "all", "10.0.0.1-10.0.0.9", "*", "!10.0.0.1"} {
		if _, err := egress.New([]string{bad}, nil); err == nil {
			t.Errorf("%q is accepted", bad)
		}
		if _, err := egress.New(nil, []string{bad}); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}

// TestDialer verifies that resolved addresses are checked and that blocked addresses are never
// dialed. It uses only the loopback interface.
func TestDialer(t *testing.T) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	accepted := make(chan struct{}, 10)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			accepted <- struct{}{}
			_ = c.Close()
		}
	}()
	dial := func(r egress.Rule, host string) error {
		c, err := r.Dialer(wait.Limit).DialContext(t.Context(), "tcp", net.JoinHostPort(host, port))
		if err == nil {
			_ = c.Close()
		}
		return err
	}
	for _, host := range []string{"127.0.0.1", "localhost", "::ffff:127.0.0.1", "0.0.0.0"} {
		if err := dial(rule(t, egress.Any, egress.Loopback), host); egress.Refused(err) == nil {
			t.Errorf("%s, refused: %v", host, err)
		}
	}
	if len(accepted) != 0 {
		t.Fatal("a refused address was connected to")
	}
	if err := dial(rule(t, egress.Loopback, egress.None), "localhost"); err != nil {
		t.Errorf("allowed: %v", err)
	}
	wait.Receive(t, "the allowed connection", accepted)
}
