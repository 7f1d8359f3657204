package middleware

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/egress"
)

const (
	// relayStream is the peer stream that carries relayed requests. Versions up to 0.7.0 lack it.
	relayStream = "request"
	// maxRelays limits the requests that a node relays at a time, so that they cannot use up the
	// peer connections that Raft needs.
	maxRelays = 64
	// relayQueueTimeout limits the wait of a request that exceeds maxRelays.
	relayQueueTimeout = 5 * time.Second
	// relayStallTimeout limits how long a receiver that still responds to pings may send nothing. It
	// is long because a restore responds only when it is complete.
	relayStallTimeout = time.Hour
	// relayWriteTimeout is how long a client has to receive each part of a relayed response.
	relayWriteTimeout = time.Minute
)

// errNotRelayed marks a failure after which the receiver cannot have seen the request.
var errNotRelayed = errors.New("the request was not sent")

// Relay passes whole HTTP requests to other nodes, and streams their responses back. Unlike a write
// that Distro forwards, a relayed request keeps its credentials and is not trusted: the receiver
// serves it as if the client had connected directly.
type Relay struct {
	members   *cluster.Membership
	stream    *peer.Stream
	transport http.RoundTripper
	slots     chan struct{} // holds one value for each request in progress
	log       *slog.Logger
}

// NewRelay returns a Relay. Call it before p runs.
func NewRelay(members *cluster.Membership, p *peer.Node, log *slog.Logger) *Relay {
	rl := &Relay{members: members, stream: p.Stream(relayStream), slots: make(chan struct{}, maxRelays), log: log}
	rl.transport = egress.LimitStalls(&http.Transport{
		DialContext:        rl.dial,
		DisableKeepAlives:  true, // net/http may resend a request if a reused connection breaks.
		DisableCompression: true, // Preserve the client's Accept-Encoding.
	}, relayStallTimeout)
	return rl
}

func (rl *Relay) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	c, err := rl.stream.DialContext(ctx, addr)
	if err != nil {
		return nil, errors.Join(errNotRelayed, err)
	}
	return c, nil
}

// ToHolder returns the middleware that relays a request to the node that its route's Holder names.
// It must run after Authorize, so that a denied caller causes no peer requests. A relayed request is
// never relayed again. If rl is nil, the middleware does nothing.
func (rl *Relay) ToHolder() Middleware {
	return func(r *Route, next Handler) Handler {
		if rl == nil || r.Holder == nil {
			return next
		}
		return func(q *Request) (any, error) {
			if wasRelayed(q.Context()) {
				return next(q)
			}
			holder, err := r.Holder(q)
			if err != nil {
				return nil, err
			}
			if holder == "" {
				return next(q)
			}
			return rl.relayParsed(q, holder)
		}
	}
}

// relayParsed relays a request whose body has already been parsed. Unless the request provably did
// not leave this node, the holder writes its audit record.
func (rl *Relay) relayParsed(q *Request, holder string) (any, error) {
	out := q.cloneForPeer(q.Context(), "")
	for name := range credentialHeaders {
		if value, ok := q.HTTP().Header[name]; ok {
			out.Header[name] = value
		}
	}
	err := rl.send(q.Gin.Writer, out, clientConnOf(q.HTTP()), holder)
	q.relayed = !errors.Is(err, errNotRelayed)
	if err == nil {
		return Answered{}, nil
	}
	if q.Context().Err() == nil {
		rl.log.Warn("failed to relay request", "node", holder, "route", q.Route.Method+" "+q.Route.Path, "error", err)
	}
	if q.relayed && isAttributable(q.Route) {
		return nil, service.Wrap(service.Unavailable, errors.Join(service.ErrUnconfirmed, err),
			"node "+holder+" did not respond, so the request may still take effect; check the result before you try again",
		).Keyed("relay_unconfirmed", "nodes", holder)
	}
	return nil, service.Wrap(service.Unavailable, err, "node "+holder+" must serve this request, but did not respond; try again").
		Keyed("holder_unreachable", "nodes", holder)
}

// send sends r to a node exactly once, and copies the response to w. It modifies r. If it returns an
// error, it has written nothing to w.
func (rl *Relay) send(w http.ResponseWriter, r *http.Request, from clientConn, node string) error {
	member, ok := rl.members.View().Member(node)
	if !ok {
		return errors.Join(errNotRelayed, peer.ErrUnreachable)
	}
	select {
	case rl.slots <- struct{}{}:
		defer func() { <-rl.slots }()
	case <-time.After(relayQueueTimeout):
		return errors.Join(errNotRelayed, errors.New("too many requests are being relayed"))
	case <-r.Context().Done():
		return errors.Join(errNotRelayed, r.Context().Err())
	}

	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	go func() { // exits when send returns
		_, _ = rl.members.Wait(ctx, func(v *cluster.View) bool { return hasFailed(v, node) })
		cancel(peer.ErrInterrupted)
	}()

	r.URL.Scheme, r.URL.Host, r.Host = "http", member.PeerAddr(), "" // from carries the client's Host.
	r.Header[headerClientConn] = []string{from.encode()}             // Overwrite any value from the client.
	if _, ok := r.Header["User-Agent"]; !ok {
		r.Header["User-Agent"] = []string{""} // Suppress the default of net/http.
	}
	resp, err := rl.transport.RoundTrip(r.WithContext(ctx))
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	copyResponse(w, resp)
	return nil
}

// hasFailed reports whether a node can no longer be expected to respond. A node that has announced
// its shutdown still completes its requests.
func hasFailed(v *cluster.View, node string) bool {
	m, ok := v.Member(node)
	return !ok || m.State == cluster.Down && !m.Stopped
}

// copyResponse streams resp to w. If the body ends early, it breaks the client's connection, so
// that the client does not mistake a partial response for a complete one.
func copyResponse(w http.ResponseWriter, resp *http.Response) {
	header := w.Header()
	for name, value := range resp.Header {
		if !hopByHopHeaders[name] {
			header[name] = value
		}
	}
	header["Content-Type"] = resp.Header["Content-Type"] // If it is nil, net/http does not guess a type.
	if length, ok := resp.Header["Content-Length"]; ok {
		header["Content-Length"] = length
	}
	w.WriteHeader(resp.StatusCode)
	client := flushingWriter{w, http.NewResponseController(w)}
	if _, err := io.Copy(client, resp.Body); err != nil {
		_ = client.control.SetWriteDeadline(time.Unix(1, 0))
	}
}

// flushingWriter sends each write to the client immediately, within relayWriteTimeout.
type flushingWriter struct {
	w       io.Writer
	control *http.ResponseController
}

// Write implements io.Writer.
func (f flushingWriter) Write(p []byte) (int, error) {
	_ = f.control.SetWriteDeadline(time.Now().Add(relayWriteTimeout)) // Test writers do not support deadlines.
	n, err := f.w.Write(p)
	if err == nil {
		err = f.control.Flush()
	}
	if err == nil {
		_ = f.control.SetWriteDeadline(time.Time{}) // The next part may take longer than the timeout.
	}
	return n, err
}
