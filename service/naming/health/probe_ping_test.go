package health_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/naming/health"
	"github.com/pharos-registry/pharos/test/support/netns"
)

func TestPing(t *testing.T) {
	t.Parallel()
	if !netns.Enter(t) {
		return
	}
	p := health.Probes(onLoopback(t))[health.Ping]
	at := func(host string) health.Target {
		return health.Target{Type: health.Ping, Address: health.Address(host, 0)}
	}
	for _, host := range []string{"127.0.0.1", "::1"} {
		r := health.Echo(t.Context(), onLoopback(t), host)
		if r.Verdict != health.Unknown || !strings.Contains(fmt.Sprint(r.Err), "net.ipv4.ping_group_range") {
			t.Errorf("%s where it is forbidden: %+v", host, r)
		}
	}

	netns.AllowPing(t)
	for _, host := range []string{"127.0.0.1", "127.1.2.3", "::1", "[::1]", "::ffff:127.0.0.1", "localhost"} {
		checkVerdict(t, p, at(host), health.Pass)
	}
	checkVerdict(t, p, at("127.255.255.255"), health.Soft)                  // broadcasts are not sent
	checkVerdict(t, p, at(strings.Repeat("x", 64)+".invalid"), health.Soft) // fails to resolve without a query

	narrow, err := egress.New([]string{"127.0.0.0/8"}, []string{"127.0.0.0/24"})
	if err != nil {
		t.Fatal(err)
	}
	for _, host := range []string{"127.0.0.2", "::ffff:127.0.0.2", "::1", "localhost"} {
		if r := health.Echo(t.Context(), narrow, host); r.Verdict != health.Unknown || egress.Refused(r.Err) == nil {
			t.Errorf("%s outside the rule: %+v", host, r)
		}
	}

	netns.Set(t, "net.ipv4.icmp_echo_ignore_all", "1")
	checkVerdict(t, p, at("::1"), health.Pass)
	if r := p(t.Context(), new(at("127.0.0.1"))); r.Verdict != health.Soft || !isTimeout(r.Err) {
		t.Errorf("a silent host: %+v", r)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if r := health.Echo(ended, onLoopback(t), "127.0.0.1"); !errors.Is(r.Err, context.Canceled) {
		t.Errorf("after the end: %+v", r)
	}
}
