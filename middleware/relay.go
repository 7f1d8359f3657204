package middleware

import (
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/backlog"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/service"
)

const (
	// relayStream is the peer stream that carries relayed requests.
	relayStream = "request"
	// holderAcceptTimeout limits the wait for the holder of a request's state to accept the request.
	holderAcceptTimeout = 5 * time.Second
)

// Relay passes whole HTTP requests to other nodes, and streams their responses back. Unlike a write
// that Distro forwards, a relayed request keeps its credentials and is not trusted: the receiver
// serves it as if the client had connected directly.
type Relay struct {
	members   *cluster.Membership
	stream    *peer.Stream
	readiness *readiness.Tracker
	backlog   *backlog.Backlog
	log       *slog.Logger

	active atomic.Int64 // requests from other nodes that are in progress

	mu    sync.Mutex            // guards links
	links map[string]*relayLink // by member address
}

// NewRelay returns a Relay. Call it before p runs.
func NewRelay(members *cluster.Membership, p *peer.Node, ready *readiness.Tracker, b *backlog.Backlog, log *slog.Logger) *Relay {
	return &Relay{members: members, stream: p.Stream(relayStream), readiness: ready, backlog: b, log: log, links: map[string]*relayLink{}}
}

// ToHolder returns the middleware that relays a request to the node that its route's Holder names.
// It must run after Authorize, so that a denied caller causes no peer requests. The holder never relays
// the request again. If rl is nil, the middleware does nothing.
func (rl *Relay) ToHolder() Middleware {
	return func(r *Route, next Handler) Handler {
		if rl == nil || r.Holder == nil {
			return next
		}
		return func(q *Request) (any, error) {
			if reasonOf(q.Context()) == forHolder {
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
	err := rl.send(q.Gin.Writer, q.cloneWithCredentials(), newEnvelope(q, q.guard, forHolder), holder, holderAcceptTimeout)
	q.relayed = !errors.Is(err, errNotRelayed)
	if err == nil {
		return Answered{}, nil
	}
	if q.relayed && isAttributable(q.Route) {
		return nil, rl.unconfirmed(q, holder, err)
	}
	rl.logFailure(q, holder, err)
	return nil, service.Wrap(service.Unavailable, err, "node "+holder+" must serve this request, but did not respond; try again").
		Keyed("holder_unreachable", "nodes", holder)
}

// cloneWithCredentials returns a copy of a request whose body has already been parsed.
func (q *Request) cloneWithCredentials() *http.Request {
	out := q.cloneForPeer(q.Context(), "")
	for name := range credentialHeaders {
		if value, ok := q.HTTP().Header[name]; ok {
			out.Header[name] = value
		}
	}
	return out
}

// unconfirmed logs and returns the error for a write that may have reached a node.
func (rl *Relay) unconfirmed(q *Request, node string, cause error) error {
	rl.logFailure(q, node, cause)
	return service.Wrap(service.Unavailable, errors.Join(service.ErrUnconfirmed, cause),
		"node "+node+" did not respond, so the request may still take effect; check the result before you try again",
	).Keyed("relay_unconfirmed", "nodes", node)
}

func (rl *Relay) logFailure(q *Request, node string, err error) {
	if q.Context().Err() == nil {
		rl.log.Warn("failed to relay request", "node", node, "route", q.Route.Method+" "+q.Route.Path, "error", err)
	}
}

// relayProtocols returns the protocol between the nodes. HTTP/2 lets thousands of long polls share one
// peer connection, which is already encrypted.
func relayProtocols() *http.Protocols {
	p := new(http.Protocols)
	p.SetUnencryptedHTTP2(true)
	return p
}
