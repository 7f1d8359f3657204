package dns

import (
	"context"
	"encoding/binary"
	"errors"
	"net/netip"
	"runtime/debug"
	"slices"
	"time"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/service/dns/forward"
	"github.com/pharos-registry/pharos/service/dns/resolve"
)

// Message sizes, in bytes.
const (
	headerSize    = 12
	maxQuerySize  = 4096
	minRecordSize = 13 // a compressed name and one byte of data
)

// resolveTimeout is how long a query waits for the registry. It is shorter than the five seconds
// that stub resolvers wait.
const resolveTimeout = 3 * time.Second

// exchange holds the state of one query. startExchange parses it and resolves it locally,
// awaitRemote adds data from other servers, and finishExchange encodes the response.
type exchange struct {
	query, response dns.Msg
	client          netip.Addr
	start           time.Time
	tcp             bool
	maxSize         int      // response size limit, in bytes
	opt             *dns.OPT // the response's OPT record; nil without EDNS
	hasValidCookie  bool     // a valid cookie proves the client's address

	isBehind    bool            // this node is behind, and has not resolved the query yet
	pending     <-chan struct{} // if not nil, the query is resolved again after this channel is closed
	forwardName string          // the name to query upstream; "" if none
	hasFallback bool            // keep the local reply if upstream has no records

	scratch *resolve.Scratch // resolver buffers, reused across queries
}

func (e *exchange) needsRemote() bool { return e.isBehind || e.pending != nil || e.forwardName != "" }

// startExchange parses the message b and resolves it as far as possible without other servers. It
// returns nil if the message gets no response. It does not retain b.
func (s *Server) startExchange(b []byte, client netip.Addr, tcp bool) (x *exchange) {
	const responseBit = 0x80 // the QR flag; replying to a response could cause a loop
	if len(b) < headerSize || b[2]&responseBit != 0 {
		s.Metrics.countRejected(reasonMalformed)
		return nil
	}
	x, _ = s.exchangePool.Get().(*exchange)
	if x == nil {
		x = &exchange{scratch: new(resolve.Scratch)}
	}
	*x = exchange{client: client.Unmap().WithZone(""), tcp: tcp, start: time.Now(), maxSize: dns.MinMsgSize, scratch: x.scratch}
	defer s.recoverPanic(x)
	rcode := s.parseQuery(x, b)
	addressProven := tcp || x.hasValidCookie // only an address that may be spoofed is rate limited
	switch {
	case !s.o.Allow.Contains(x.client):
		x.opt = nil // keep the response no larger than the query
		s.reject(x, dns.RcodeRefused, reasonNotAllowed)
	case rcode != dns.RcodeSuccess:
		s.reject(x, rcode, reasonMalformed)
	case !addressProven && !s.o.Unlimited.Contains(x.client) && !s.limiter.allow(x.client, x.start):
		// A real client retries over TCP. The victim of a spoofed address receives no more bytes
		// than the query had.
		x.response.Truncated = true
		x.opt = nil
		s.reject(x, dns.RcodeSuccess, reasonRateLimited)
	case s.o.Substitute != nil && s.o.Substitute.IsNeeded():
		x.isBehind = true
	default:
		s.resolve(x)
	}
	return x
}

// recoverPanic turns a panic into a SERVFAIL response, so that one query cannot crash the process.
func (s *Server) recoverPanic(x *exchange) {
	if p := recover(); p != nil {
		s.o.Log.Error("panic while handling DNS query", "panic", p, "stack", string(debug.Stack()))
		x.fail(dns.RcodeServerFailure)
	}
}

// fail empties the response and sets its code. The query then waits for no other server.
func (e *exchange) fail(rcode int) {
	m := &e.response
	m.Rcode = rcode
	m.Authoritative = false
	m.Answer, m.Ns, m.Extra = nil, nil, nil
	e.isBehind, e.pending, e.forwardName = false, nil, ""
}

func (s *Server) reject(x *exchange, rcode int, reason string) {
	s.Metrics.countRejected(reason)
	x.fail(rcode)
}

// parseQuery parses b and initializes the response. It returns RcodeSuccess, or the code with which
// to reject the query.
func (s *Server) parseQuery(x *exchange, b []byte) int {
	const question, answer, authority, additional = 0, 1, 2, 3 // the order of the counts in the header
	count := func(section int) uint16 { return binary.BigEndian.Uint16(b[4+2*section:]) }
	// Checking the section counts limits the parsing work. The two additional records allowed are
	// OPT and a signature.
	valid := len(b) <= maxQuerySize &&
		count(question) == 1 && count(answer) <= 1 && count(authority) <= 1 && count(additional) <= 2 &&
		hasValidQuestion(b) && x.query.Unpack(b) == nil
	if !valid {
		x.query = dns.Msg{}
		_ = x.query.Unpack(b[:headerSize]) // a bare header always parses
	}
	x.response.SetReply(&x.query)
	switch {
	case x.query.Opcode != dns.OpcodeQuery:
		return dns.RcodeNotImplemented
	case !valid:
		return dns.RcodeFormatError
	}
	if rcode := s.readEDNS(x); rcode != dns.RcodeSuccess {
		return rcode
	}
	if x.tcp {
		x.maxSize = dns.MaxMsgSize
	}
	if q := x.query.Question[0]; q.Qclass != dns.ClassINET || q.Qtype == dns.TypeAXFR || q.Qtype == dns.TypeIXFR {
		return dns.RcodeRefused
	}
	return dns.RcodeSuccess
}

// hasValidQuestion reports whether the question section is complete and has no compression pointer,
// which would have no earlier name to refer to. The DNS library accepts both defects.
func hasValidQuestion(b []byte) bool {
	const typeAndClass, maxLabel = 4, 63
	// Each label starts with its length, and length 0 ends the name. A pointer starts with a larger value.
	for i := headerSize; i < len(b) && b[i] <= maxLabel; i += 1 + int(b[i]) {
		if b[i] == 0 {
			return i+typeAndClass < len(b)
		}
	}
	return false
}

// readEDNS processes the query's OPT record (RFC 6891, section 6.1), and returns a response code.
func (s *Server) readEDNS(x *exchange) int {
	opt := x.query.IsEdns0() // returns the last OPT record
	if opt == nil {
		return dns.RcodeSuccess
	}
	x.opt = &dns.OPT{Hdr: dns.RR_Header{Name: ".", Rrtype: dns.TypeOPT, Class: forward.Payload}}
	x.opt.SetDo(opt.Do())
	x.maxSize = min(max(int(opt.UDPSize()), dns.MinMsgSize), forward.Payload)
	// A query may have only one OPT record, whose name must be the root. parseQuery allows at most two
	// additional records, so a second OPT record would be the first of them.
	if first, ok := x.query.Extra[0].(*dns.OPT); (ok && first != opt) || opt.Hdr.Name != "." {
		return dns.RcodeFormatError
	}
	if opt.Version() != 0 {
		return dns.RcodeBadVers
	}
	for _, o := range opt.Option {
		if c, ok := o.(*dns.EDNS0_COOKIE); ok {
			next, verified, ok := s.cookies.renew(c.Cookie, x.client, x.start)
			if !ok {
				return dns.RcodeFormatError
			}
			x.hasValidCookie = verified
			x.opt.Option = []dns.EDNS0{&dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: next}}
			break
		}
	}
	return dns.RcodeSuccess
}

// resolve fills in the response from local data, and decides whether the query must wait or be
// forwarded.
func (s *Server) resolve(x *exchange) {
	q, m := x.query.Question[0], &x.response
	a := s.o.Resolver.Resolve(resolve.Question{
		Name: q.Name, Type: q.Qtype, Client: x.client, Room: x.maxSize/minRecordSize + 1, Scratch: x.scratch, Hosts: s.hosts,
	})
	m.Rcode, m.Answer, m.Ns, m.Extra = a.Rcode, a.Records, a.Authority, a.Additional
	// a.Foreign is a name that only an upstream server can resolve: the query name, or a CNAME target.
	local := a.Foreign == "" || len(a.Records) > 0
	m.Authoritative = local && (a.Rcode == dns.RcodeSuccess || a.Rcode == dns.RcodeNameError)
	m.RecursionAvailable = len(s.o.Forward.Rules) > 0 && s.o.ForwardAllow.Contains(x.client)
	x.pending = nil
	mayForward := func(name string) bool { return m.RecursionAvailable && m.RecursionDesired && s.forwarder.Covers(name) }
	switch p, pending := errors.AsType[*resolve.PendingError](a.Err); {
	case pending:
		x.pending = p.Done
	case a.Err != nil:
		x.addExtendedError(dns.ExtendedErrorCodeOther, a.Err.Error())
	case a.Borrowed != "" && mayForward(a.Borrowed):
		// This reverse name resolves only because an instance has the address. Upstream records win.
		x.forwardName, x.hasFallback = a.Borrowed, true
	case a.Foreign == "": // the local response is complete
	case mayForward(a.Foreign):
		x.forwardName = a.Foreign
	case !local:
		m.Rcode = dns.RcodeRefused
		x.addExtendedError(dns.ExtendedErrorCodeNotAuthoritative, "")
	}
}

// addExtendedError adds an extended DNS error (RFC 8914), which dig displays. It does nothing
// without EDNS.
func (e *exchange) addExtendedError(code uint16, text string) {
	const maxTextBytes = 150 // fits in 512 bytes with the longest question and a cookie
	if e.opt != nil {
		e.opt.Option = append(e.opt.Option, &dns.EDNS0_EDE{InfoCode: code, ExtraText: text[:min(len(text), maxTextBytes)]})
	}
}

// awaitRemote completes a response that must wait for the registry or an upstream server.
func (s *Server) awaitRemote(ctx context.Context, x *exchange) {
	defer s.recoverPanic(x)
	if x.isBehind && !s.relay(ctx, x) {
		s.resolve(x)
	}
	for x.pending != nil && time.Since(x.start) < resolveTimeout {
		select {
		case <-x.pending:
			s.resolve(x)
		case <-time.After(resolveTimeout - time.Since(x.start)):
		case <-ctx.Done():
			return
		}
	}
	if x.forwardName == "" {
		return
	}
	m := &x.response
	up, err := s.forwarder.Ask(ctx, forward.Question{
		Name: x.forwardName, Type: m.Question[0].Qtype, DNSSEC: x.opt != nil && x.opt.Do(), CheckingDisabled: m.CheckingDisabled,
	})
	s.Metrics.countForward(err)
	if err != nil {
		s.o.Log.Debug("failed to forward DNS query", "name", x.forwardName, "error", err)
		x.fail(dns.RcodeServerFailure)
		x.addExtendedError(dns.ExtendedErrorCodeNoReachableAuthority, "no upstream server responded")
		return
	}
	if x.hasFallback {
		if len(up.Answer) == 0 {
			return
		}
		// The upstream records replace the local ones, except for the CNAME records.
		m.Answer = slices.DeleteFunc(slices.Clone(m.Answer), func(rr dns.RR) bool { return rr.Header().Rrtype != dns.TypeCNAME })
		m.Authoritative = len(m.Answer) > 0
	}
	m.Rcode = up.Rcode
	m.Answer = slices.Concat(m.Answer, up.Answer)
	m.Ns, m.Extra = up.Ns, up.Extra
}

// finishExchange encodes the response, into buf if it fits, and records metrics. x must not be used
// afterward.
func (s *Server) finishExchange(x *exchange, buf []byte) []byte {
	defer s.exchangePool.Put(x)
	b, err := x.pack(buf)
	if err != nil {
		s.o.Log.Debug("failed to encode DNS response", "question", x.response.Question, "error", err)
		x.fail(dns.RcodeServerFailure)
		b, _ = x.pack(buf)
	}
	var q dns.Question
	if len(x.response.Question) > 0 {
		q = x.response.Question[0]
	}
	took := time.Since(x.start)
	s.Metrics.observeResponse(x, q.Qtype, took)
	if n := int64(s.o.LogEvery); n > 0 && s.queryCount.Add(1)%n == 0 {
		s.o.Log.Info("DNS query", "client", x.client, "name", q.Name, "type", dns.Type(q.Qtype).String(), "tcp", x.tcp,
			"rcode", dns.RcodeToString[x.response.Rcode], "answers", len(x.response.Answer), "forwarded", x.forwardName != "", "took", took)
	}
	return b
}

// pack encodes the response, truncating it to the size limit.
func (e *exchange) pack(buf []byte) ([]byte, error) {
	m := &e.response
	if e.opt != nil {
		m.Extra = append(slices.Clip(m.Extra), e.opt)
	}
	m.Compress = true
	b, err := m.PackBuffer(buf)
	if err != nil || len(b) <= e.maxSize {
		return b, err
	}
	needed := len(m.Answer) + len(m.Ns)
	m.Truncate(e.maxSize)
	// Set TC only if required records were dropped (RFC 2181, section 9), and never over TCP, where
	// a retry cannot help.
	m.Truncated = !e.tcp && len(m.Answer)+len(m.Ns) < needed
	return m.PackBuffer(buf)
}
