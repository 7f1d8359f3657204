package middleware

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/middleware/conn"
)

const (
	// headerEnvelope carries the envelope of a relayed request. It is read only on the peer port, and the
	// sender overwrites it, so a client cannot forge it.
	headerEnvelope = "Pharos-Relayed"
	// headerSpellings lists the response headers whose spelling is not canonical, such as Content-MD5.
	// HTTP/2 does not preserve it, and some SDKs compare names exactly.
	headerSpellings = "Pharos-Spellings"

	// headerTrace asks for headerServedBy, which marks a relayed response. Without it, the response is the
	// same as a direct one.
	headerTrace    = "Pharos-Trace-Relay"
	headerServedBy = "Pharos-Served-By"

	// headerFitness carries the Fitness of a node that declines a request.
	headerFitness = "Pharos-Fitness"

	// maxRelayedRequests limits the requests in progress on one connection. Most of them are long polls.
	maxRelayedRequests = 20_000
	// acceptedBodyTimeout limits the wait for the first byte of the body of an accepted request.
	acceptedBodyTimeout = 10 * time.Second
)

// relayReason says why a request is relayed.
type relayReason string

const (
	forHolder      relayReason = "holder"  // the receiver holds state that the request names
	forUnreadyNode relayReason = "unready" // the sender is unfit, and started with a Raft log
	forEmptyNode   relayReason = "empty"   // the sender is unfit, and started without a Raft log
	forAccessCheck relayReason = "access"  // the receiver only authorizes the request
)

// receipt is what the receiver knows about a relayed request.
type receipt struct {
	reason  relayReason
	needs   readiness.Fitness
	arrived time.Time // at the first node
}

// receiptKey is the context key of a relayed request's receipt.
type receiptKey struct{}

// receiptOf returns the receipt of the request with ctx, which is zero unless it was relayed to this node.
func receiptOf(ctx context.Context) receipt {
	r, _ := ctx.Value(receiptKey{}).(receipt)
	return r
}

// reasonOf returns why the request with ctx was relayed to this node, or "" if it was not.
func reasonOf(ctx context.Context) relayReason { return receiptOf(ctx).reason }

// clientConn describes how a client reached the first node. It holds everything that the guards
// inspect apart from the request's headers, so that both nodes make the same decisions.
type clientConn struct {
	remote      string // ip:port of the client
	host        string // may be empty, which net/http would not send
	proto       string // HTTP/1.0 marks a proxy; see package machine
	tls         bool
	consolePort bool
	owner       conn.Owner // who owns the client's socket. For 0.9.0: unknown, because its nodes do not send it
}

func clientConnOf(r *http.Request) clientConn {
	return clientConn{remote: r.RemoteAddr, host: r.Host, proto: r.Proto, tls: r.TLS != nil, consolePort: r.Context().Value(consolePortKey{}) != nil}
}

// envelope is what the sender adds to a relayed request.
type envelope struct {
	clientConn
	receipt
}

func newEnvelope(q *Request, g *Guard, reason relayReason) envelope {
	e := envelope{clientConnOf(q.HTTP()), receipt{reason: reason, arrived: q.Arrived}}
	e.owner = g.ownerToRelay(q)
	return e
}

func (e envelope) encode() string {
	return url.Values{
		"remote": {e.remote}, "host": {e.host}, "proto": {e.proto}, "reason": {string(e.reason)},
		"tls": {strconv.FormatBool(e.tls)}, "consolePort": {strconv.FormatBool(e.consolePort)}, "owner": {string(e.owner)},
		"needs": {strconv.Itoa(int(e.needs))}, "age": {time.Since(e.arrived).String()},
	}.Encode()
}

// openEnvelope returns a copy of the relayed request r as the first node received it. It returns false if
// r has no valid envelope.
func openEnvelope(r *http.Request) (*http.Request, bool) {
	e, err := url.ParseQuery(r.Header.Get(headerEnvelope))
	major, minor, ok := http.ParseHTTPVersion(e.Get("proto"))
	if err != nil || !ok || e.Get("remote") == "" || e.Get("reason") == "" {
		return nil, false
	}
	needs, _ := strconv.Atoi(e.Get("needs")) // Both are optional.
	age, _ := time.ParseDuration(e.Get("age"))
	ctx := conn.WithOwner(r.Context(), conn.Owner(e.Get("owner")))
	r = r.WithContext(context.WithValue(ctx, receiptKey{}, receipt{relayReason(e.Get("reason")), readiness.Fitness(needs), time.Now().Add(-age)}))
	r.Header.Del(headerEnvelope)
	r.RemoteAddr, r.Host = e.Get("remote"), e.Get("host")
	r.Proto, r.ProtoMajor, r.ProtoMinor = e.Get("proto"), major, minor
	r.TLS = nil // The encryption between the nodes says nothing about the client.
	if e.Get("tls") == "true" {
		r.TLS = &tls.ConnectionState{HandshakeComplete: true}
	}
	if e.Get("consolePort") == "true" {
		r = AtConsolePort(r)
	}
	return r, true
}

// senderKey is the context key of the peer.Ident that a relayed request came from.
type senderKey struct{}

// receive accepts or declines the offer r, and passes an accepted request to h.
func (rl *Relay) receive(w http.ResponseWriter, r *http.Request, h http.Handler) {
	rl.active.Add(1) // first, so that a shutdown either sees the request or makes CanSubstitute false
	defer rl.active.Add(-1)
	r, ok := openEnvelope(r)
	if !ok {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	sender, _ := r.Context().Value(senderKey{}).(peer.Ident)
	if offer := receiptOf(r.Context()); offer.reason != forHolder {
		fitness := readiness.Unready
		if rl.readiness.CanSubstitute(sender.ID, sender.Member, offer.reason != forEmptyNode) {
			fitness = rl.readiness.Fitness()
		}
		if fitness == readiness.Unready || fitness < offer.needs {
			w.Header().Set(headerFitness, strconv.Itoa(int(fitness)))
			w.WriteHeader(http.StatusMisdirectedRequest)
			return
		}
	}
	if accept(w, r) == nil {
		h.ServeHTTP(spellingWriter{w}, r)
	}
}

// accept reads the byte that precedes the client's body, and makes r describe the rest.
func accept(w http.ResponseWriter, r *http.Request) error {
	expiry := time.AfterFunc(acceptedBodyTimeout, func() { _ = r.Body.Close() })
	_, err := io.ReadFull(r.Body, make([]byte, 1))
	if !expiry.Stop() || err != nil {
		w.WriteHeader(http.StatusServiceUnavailable)
		return errNotRelayed
	}
	if r.ContentLength > 0 {
		r.ContentLength--
		r.Header.Set("Content-Length", strconv.FormatInt(r.ContentLength, 10))
	}
	if r.ContentLength == 0 {
		r.Body = http.NoBody
	}
	return nil
}

// spellingWriter adds headerSpellings to a response.
type spellingWriter struct{ http.ResponseWriter }

// WriteHeader implements http.ResponseWriter.
func (w spellingWriter) WriteHeader(status int) {
	var names []string
	for name := range w.Header() {
		if name != http.CanonicalHeaderKey(name) {
			names = append(names, name)
		}
	}
	if names != nil {
		w.Header().Set(headerSpellings, strings.Join(names, " "))
	}
	w.ResponseWriter.WriteHeader(status)
}

// Flush implements http.Flusher, which Gin requires.
func (w spellingWriter) Flush() { _ = http.NewResponseController(w.ResponseWriter).Flush() }

// Unwrap lets http.ResponseController set deadlines.
func (w spellingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// plainListener accepts peer connections as plainConn.
type plainListener struct{ net.Listener }

// Accept implements net.Listener.
func (l plainListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return plainConn{c}, nil
}

// Active returns the number of requests from other nodes that are in progress. If rl is nil, it returns 0.
func (rl *Relay) Active() int64 {
	if rl == nil {
		return 0
	}
	return rl.active.Load()
}

// Serve passes the requests that other nodes relay to h, until ctx is canceled. Requests in progress
// then have the duration drain to complete.
func (rl *Relay) Serve(ctx context.Context, h http.Handler, drain time.Duration) error {
	server := &http.Server{
		Handler:   http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { rl.receive(w, r, h) }), //nolint:contextcheck // r carries its context
		Protocols: relayProtocols(),
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: maxRelayedRequests, SendPingTimeout: relayPingTimeout, PingTimeout: relayPingTimeout,
			MaxReceiveBufferPerConnection: 4<<20 - 1, MaxReceiveBufferPerStream: 64 << 10, // Waiting uploads must not block other requests.
		},
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			plain, _ := c.(plainConn)
			sender, _ := peer.IdentOf(plain.Conn)
			return context.WithValue(ctx, senderKey{}, sender)
		},
		ReadHeaderTimeout: 10 * time.Second,
		MaxHeaderBytes:    2 << 20, // above any limit that the first node has applied
		ErrorLog:          slog.NewLogLogger(rl.log.Handler(), slog.LevelDebug),
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(plainListener{rl.stream}) }() // exits when the stream is closed
	select {
	case err := <-served:
		if errors.Is(err, net.ErrClosed) { // The peer transport has stopped, and reports its own error.
			return nil
		}
		return err
	case <-ctx.Done():
	}
	stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), drain)
	defer cancel()
	if server.Shutdown(stop) != nil {
		rl.log.Warn("graceful shutdown timed out; aborting relayed requests", "drain", drain)
		_ = server.Close() // The stream is already closed.
	}
	if err := <-served; !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}
