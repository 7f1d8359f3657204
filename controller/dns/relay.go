package dns

import (
	"context"
	"net/netip"
	"slices"

	"github.com/miekg/dns"
)

// Substitute lets another node of the cluster answer the queries of a node that is starting or behind.
type Substitute interface {
	// IsNeeded reports whether this node's data may be old. It must be cheap.
	IsNeeded() bool
	// Answer returns the result of [Server.Answer] on another node, or nil if this node must answer.
	Answer(ctx context.Context, query []byte, client netip.Addr) []byte
}

// Answer returns the response to a query that another node has received from client. It returns nil if
// the message gets no response.
func (s *Server) Answer(ctx context.Context, query []byte, client netip.Addr) []byte {
	const tcp = true // the first node applies the size and rate limits
	x := s.startExchange(query, client, tcp)
	if x == nil {
		return nil
	}
	if x.isBehind { // A query is relayed only once.
		x.isBehind = false
		s.resolve(x)
	}
	s.awaitRemote(ctx, x)
	return s.finishExchange(x, nil)
}

// relay fills in the response from another node, and reports whether it has.
func (s *Server) relay(ctx context.Context, x *exchange) bool {
	query, err := x.query.Pack()
	var got dns.Msg
	if err != nil || got.Unpack(s.o.Substitute.Answer(ctx, query, x.client)) != nil {
		return false
	}
	m := &x.response
	m.MsgHdr, m.Answer, m.Ns = got.MsgHdr, got.Answer, got.Ns
	m.Extra = slices.DeleteFunc(got.Extra, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeOPT })
	return true
}
