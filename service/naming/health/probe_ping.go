package health

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"github.com/pharos-registry/pharos/service/base/egress"
)

const (
	// pingResendInterval is the wait before an echo request is repeated, because ICMP does not
	// retransmit.
	pingResendInterval = 250 * time.Millisecond
	// maxPingAddresses limits how many addresses of one host name are pinged.
	maxPingAddresses = 4
)

// errPingForbidden means that the operating system does not allow unprivileged ICMP sockets.
var errPingForbidden = errors.New("PING is not permitted")

// newPingProbe returns a probe that passes if the host replies to an ICMP echo request.
func newPingProbe(rule egress.Rule) Probe {
	return func(ctx context.Context, t *Target) Result {
		host, _, err := net.SplitHostPort(t.Address)
		if err != nil {
			return softFailure(err)
		}
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		return Echo(ctx, rule, host)
	}
}

// Echo sends ICMP or ICMPv6 echo requests to host until the host replies or ctx is done. For a host
// name, Echo pings up to maxPingAddresses addresses, and passes if any of them replies. The verdict
// is Unknown if rule or the operating system forbids every request.
func Echo(ctx context.Context, rule egress.Rule, host string) Result {
	addrs, err := net.DefaultResolver.LookupIPAddr(ctx, host)
	if err != nil {
		return softFailure(err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var best Result
	results, started := make(chan Result, maxPingAddresses), 0
	for _, a := range addrs {
		ip, _ := netip.AddrFromSlice(a.IP) // the rule rejects an invalid address
		if err := rule.Judge(ip.Unmap()); err != nil {
			best.Err = err
		} else if started < maxPingAddresses {
			started++
			var ping Probe = func(ctx context.Context, _ *Target) Result {
				return pingAddress(ctx, &net.UDPAddr{IP: a.IP, Zone: a.Zone})
			}
			go func() { results <- ping.Run(ctx, nil) }() // Run recovers only in its own goroutine
		}
	}
	for range started {
		r := <-results
		if r.Verdict == Pass {
			cancel()
		}
		if r.Verdict == Pass || best.Verdict == Unknown {
			best = r
		}
	}
	return best
}

// pingAddress pings one address over an unprivileged ICMP socket.
func pingAddress(ctx context.Context, to *net.UDPAddr) Result {
	network, local := "udp4", "0.0.0.0"
	var request, reply icmp.Type = ipv4.ICMPTypeEcho, ipv4.ICMPTypeEchoReply
	if to.IP.To4() == nil {
		network, local, request, reply = "udp6", "::", ipv6.ICMPTypeEchoRequest, ipv6.ICMPTypeEchoReply
	}
	c, err := icmp.ListenPacket(network, local)
	if err != nil {
		return Result{Unknown, explainSocketError(runtime.GOOS, err)}
	}
	defer func() { _ = c.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	defer stop()
	// Match replies by a random payload: Linux rewrites the identifier, and macOS also delivers the
	// replies meant for other sockets.
	body := &icmp.Echo{Data: []byte(rand.Text())}
	for {
		body.Seq++
		switch err := exchangeEcho(c, to, &icmp.Message{Type: request, Body: body}, reply, body.Data); {
		case err == nil:
			return pass()
		case ctx.Err() != nil:
			return softFailure(fmt.Errorf("no reply to PING: %w", ctx.Err()))
		case !errors.Is(err, os.ErrDeadlineExceeded):
			return softFailure(err)
		}
	}
}

// exchangeEcho sends one echo request and waits up to pingResendInterval for a reply that carries
// data.
func exchangeEcho(c net.PacketConn, to net.Addr, request *icmp.Message, reply icmp.Type, data []byte) error {
	packet, err := request.Marshal(nil)
	if err != nil {
		return err
	}
	if err := c.SetDeadline(time.Now().Add(pingResendInterval)); err != nil {
		return err
	}
	if _, err := c.WriteTo(packet, to); err != nil {
		return err
	}
	for buf := make([]byte, 256); ; {
		n, _, err := c.ReadFrom(buf)
		if err != nil {
			return err
		}
		if m, err := icmp.ParseMessage(reply.Protocol(), buf[:n]); err == nil && m.Type == reply {
			if e, ok := m.Body.(*icmp.Echo); ok && bytes.Equal(e.Data, data) {
				return nil
			}
		}
	}
}

// explainSocketError converts a failure to open an ICMP socket into an error that suggests a fix.
func explainSocketError(system string, err error) error {
	switch {
	case system != "linux" && system != "darwin":
		return fmt.Errorf("%w for unprivileged processes on this operating system (only Linux and macOS allow it); use another check type", errPingForbidden)
	case system == "linux" && errors.Is(err, os.ErrPermission):
		return fmt.Errorf("%w for group ID %d; add the group to the sysctl net.ipv4.ping_group_range, which also applies to IPv6", errPingForbidden, os.Getegid())
	default:
		return errors.New("failed to open ICMP socket: " + errorReason(err)) // not wrapped, or Cause would strip the prefix
	}
}

// warnIfPingForbidden logs a warning the first time that a result shows that the system forbids
// PING checks. A forbidden check does not change any health status, so without the warning nothing
// would be logged.
func (s *Scheduler) warnIfPingForbidden(r Result) {
	if errors.Is(r.Err, errPingForbidden) && !s.pingWarned.Swap(true) {
		s.o.Log.Warn("cannot run PING health checks; affected instances keep their current health status", "reason", r.Err)
	}
}
