package doctor

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/service/base/egress"
)

// portOffset is the distance from the HTTP port up to the gRPC port, and down to the peer port.
const portOffset = 1000

// linkProbe is the result of probing another member from one node.
type linkProbe struct {
	To      string        `json:"to"`
	Answers bool          `json:"answers"` // the member responded on its peer port
	Fault   string        `json:"fault"`   // ID of the failed check; "" if none
	Ahead   time.Duration `json:"ahead"`   // minimum offset of the member's clock from the local clock; negative if behind
}

// probeMembers probes all other members. It includes members that are known to be down, to
// determine why they are down.
func (s *Service) probeMembers(ctx context.Context) []linkProbe {
	v := s.o.Members.View()
	others := slices.DeleteFunc(slices.Clone(v.Members), func(m cluster.Member) bool { return m.Addr == v.Self })
	links := make([]linkProbe, len(others))
	var wg sync.WaitGroup
	for i := range others {
		wg.Go(func() { links[i] = s.probeMember(ctx, &others[i]) })
	}
	wg.Wait()
	return links
}

// probeMember reads a member's clock through its peer port. If the member responds, probeMember
// checks that the link is direct and that the gRPC port is open. Otherwise it identifies the fault
// from the error or by connecting to the member's ports.
func (s *Service) probeMember(ctx context.Context, m *cluster.Member) linkProbe {
	ahead, err := s.readClock(ctx, m)
	l := linkProbe{To: m.Addr, Answers: err == nil, Ahead: ahead}
	switch {
	case l.Answers && s.o.Peer.Via(m.PeerAddr()) != "":
		l.Fault = "link_broken"
	case l.Answers:
		if err := probePort(ctx, s.o.Dial, offsetAddress(m.Addr, portOffset)); err != nil && egress.Refused(err) == nil {
			l.Fault = "grpc_port_closed"
		}
	case hasErrorType[*net.DNSError](err):
		l.Fault = "member_name"
	case errors.Is(err, peer.ErrIncompatible):
		l.Fault = "versions_differ"
	case errors.Is(err, peer.ErrUnauthenticated):
		l.Fault = "secret_mismatch"
	case probePort(ctx, s.o.Dial, m.Addr) != nil:
		l.Fault = "node_down"
	case probePort(ctx, s.o.Dial, m.PeerAddr()) != nil:
		l.Fault = "peer_port_closed"
	default:
		l.Fault = "node_hangs"
	}
	return l
}

// offsetFromInterval returns how far t lies after the interval [start, end], a negative duration if
// it lies before, or 0 if it lies within. A remote clock reading may have been taken at any time
// during the RPC, so a slow response never looks like clock skew.
func offsetFromInterval(t, start, end time.Time) time.Duration {
	return min(t.Sub(start), 0) + max(t.Sub(end), 0)
}

// probePort returns an error unless a TCP port accepts a connection. It sends no data.
func probePort(ctx context.Context, dial Dial, address string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	c, err := dial(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return c.Close()
}

func hasErrorType[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}

// splitAddress returns the host and port of an address, which must be valid.
func splitAddress(address string) (host string, port int) {
	host, text, _ := net.SplitHostPort(address)
	port, _ = strconv.Atoi(text)
	return host, port
}

func offsetPort(address string, offset int) string {
	_, port := splitAddress(address)
	return strconv.Itoa(port + offset)
}

func offsetAddress(address string, offset int) string {
	host, _ := splitAddress(address)
	return net.JoinHostPort(host, offsetPort(address, offset))
}
