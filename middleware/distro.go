package middleware

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/textproto"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/service"
)

// Limits and protocol details for forwarding a request to its owner.
const (
	// ownerTimeout limits one attempt to forward a request, as in Nacos.
	ownerTimeout = 2 * time.Second
	// forwardTimeout limits forwarding as a whole, including the wait for a new owner if the first
	// one has failed. It is just under three seconds, the shortest SDK timeout.
	forwardTimeout = 2900 * time.Millisecond
	// maxResponseBytes limits the owner's response. Responses to writes are short.
	maxResponseBytes = 1 << 20
	// statusOwnerLeaving means that the owner is shutting down and did not complete the request.
	statusOwnerLeaving = http.StatusMisdirectedRequest
	// headerRevision carries the sender's latest Distro revision, in base 36, in both the forwarded
	// request and its response. It ensures that the client's next write gets a higher revision on
	// either node.
	headerRevision = "Pharos-Revision"
)

// errResponseTooLarge replaces a response that exceeds maxResponseBytes. The owner has handled the
// request, so it is not retried.
var errResponseTooLarge = service.Errorf(service.Internal, "the response from the node that owns this instance is larger than %d bytes", maxResponseBytes)

// DistroOptions configures a Distro.
type DistroOptions struct {
	Members *cluster.Membership
	Peer    *peer.Node
	Clock   *distro.Clock // issues the record revisions
	On      func() bool   // the distroEnabled switch; if false, nothing is forwarded
	Leaving func() bool   // reports whether this node is shutting down
	Skipped func() bool   // reports whether the process was recently paused
	Reg     prometheus.Registerer
}

// Distro forwards writes of ephemeral data to the node that owns the data.
type Distro struct {
	opts           DistroOptions
	forwardedTotal prometheus.Counter
	failedTotal    prometheus.Counter
	servedTotal    prometheus.Counter
}

// NewDistro returns a Distro and registers its counters.
func NewDistro(o DistroOptions) *Distro {
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		o.Reg.MustRegister(c)
		return c
	}
	return &Distro{
		opts:           o,
		forwardedTotal: counter("pharos_distro_forwarded_total", "Requests forwarded to the node that owns the instance."),
		failedTotal:    counter("pharos_distro_forward_failures_total", "Forwarded requests that failed with 503 because the node that owns the instance did not respond."),
		servedTotal:    counter("pharos_distro_served_total", "Requests that other nodes forwarded to this node."),
	}
}

// Arrive returns the middleware for the receiving side of forwarding. It marks a request from a
// peer, and restores the original caller and client address. Peers may call only routes that have a
// Tag.
func (d *Distro) Arrive() Middleware {
	return func(r *Route, next Handler) Handler {
		return func(q *Request) (any, error) {
			f, ok := peer.ForwardedFrom(q.Context())
			if !ok {
				return next(q)
			}
			if r.Tag == nil {
				return nil, service.Errorf(service.Forbidden, "this endpoint does not accept requests forwarded by other nodes")
			}
			if d.opts.Leaving() {
				return Raw{Status: statusOwnerLeaving, ContentType: TextPlain}, nil
			}
			d.servedTotal.Inc()
			d.observeRevision(q.Gin.Request.Header)
			q.FromPeer, q.User, q.Gin.Request.RemoteAddr = true, string(f.Caller), f.Remote
			out, err := next(q)
			q.Gin.Writer.Header()[headerRevision] = []string{d.lastRevision()}
			if service.Is(err, service.Unavailable) && d.opts.Leaving() { // the shutdown began during the request
				return Raw{Status: statusOwnerLeaving, ContentType: TextPlain}, nil
			}
			return out, err
		}
	}
}

func (d *Distro) lastRevision() string { return strconv.FormatUint(d.opts.Clock.Last(), 36) }

// observeRevision advances the clock to the revision in h.
func (d *Distro) observeRevision(h http.Header) {
	if rev, err := strconv.ParseUint(h.Get(headerRevision), 36, 64); err == nil {
		d.opts.Clock.See(rev)
	}
}

// Forward returns the middleware that forwards a request to its owner and relays the response. It
// must run after authorization and parameter validation. A request from a peer is never forwarded
// again: if two nodes disagree about the owner, either may serve it.
func (d *Distro) Forward() Middleware {
	return func(r *Route, next Handler) Handler {
		if r.Tag == nil {
			return next
		}
		return func(q *Request) (any, error) {
			if err := d.Outdated(q.Context()); err != nil {
				return nil, err
			}
			if q.FromPeer || !d.opts.On() {
				return next(q)
			}
			tag := r.Tag(q)
			if tag == "" {
				return next(q)
			}
			v := d.opts.Members.View()
			if distro.Responsible(v, tag) {
				return next(q)
			}
			if replicaSuffices := r.Copy != nil && r.Copy(q); replicaSuffices {
				return next(q)
			}
			return d.forward(q, next, strings.Clone(tag), v)
		}
	}
}

// Outdated returns an error if the caller of a write is no longer waiting for it: a forwarded
// request is past its deadline, or a client disconnected around a recent pause of this process.
// Executing the write could undo a later write that the caller has since sent to another node.
func (d *Distro) Outdated(ctx context.Context) error {
	if f, ok := peer.ForwardedFrom(ctx); ok {
		if f.Late() {
			return service.Errorf(service.Unavailable, "the forwarded request expired: nothing was written")
		}
		return nil
	}
	if d.opts.Skipped() && conn.HungUp(ctx) {
		return errHungUp
	}
	return nil
}

var errHungUp = service.Errorf(service.Unavailable, "the client disconnected, so the request was not processed")

// forward sends a request to the owner of tag. If the connection breaks, it retries once. If the
// owner is unreachable or leaving, it waits for a new owner, which may be this node. A timeout is
// not retried. Forwarded requests are idempotent, so retrying is safe.
func (d *Distro) forward(q *Request, next Handler, tag string, v *cluster.View) (any, error) {
	d.forwardedTotal.Inc()
	deadline := time.Now().Add(forwardTimeout)
	owner := distro.Owner(v, tag)
	for retried := false; ; {
		if err := d.Outdated(q.Context()); err != nil {
			return nil, err
		}
		raw, timedOut, err := d.sendToOwner(q, v, owner, deadline)
		if err == nil {
			return raw, nil
		}
		if errors.Is(err, errResponseTooLarge) {
			return nil, err
		}
		if timedOut {
			return d.failForward(err)
		}
		if !retried && !peer.NotSent(err) {
			retried = true
			continue
		}
		if v, err = d.awaitNewOwner(q.Context(), tag, owner, deadline); err != nil {
			return d.failForward(err)
		}
		owner, retried = distro.Owner(v, tag), true
		if owner == v.Self {
			if err := d.Outdated(q.Context()); err != nil {
				return nil, err
			}
			return next(q)
		}
	}
}

// awaitNewOwner waits for a view in which owner no longer owns tag.
func (d *Distro) awaitNewOwner(ctx context.Context, tag, owner string, deadline time.Time) (*cluster.View, error) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return d.opts.Members.Wait(ctx, func(v *cluster.View) bool { return distro.Owner(v, tag) != owner })
}

func (d *Distro) failForward(err error) (any, error) {
	d.failedTotal.Inc()
	return nil, service.Wrap(service.Unavailable, err, "the node that owns this instance is not responding; try again")
}

// sendToOwner forwards q once and returns the response. timedOut reports whether the owner failed
// to respond in time.
func (d *Distro) sendToOwner(q *Request, v *cluster.View, owner string, deadline time.Time) (raw Raw, timedOut bool, err error) {
	m, ok := v.Member(owner)
	if !ok {
		return raw, false, peer.ErrUnreachable
	}
	ctx, cancel := context.WithTimeout(q.Context(), min(ownerTimeout, time.Until(deadline)))
	defer cancel()
	ctx = peer.WithForwarded(ctx, peer.Forwarded{Caller: []byte(q.User), Remote: q.Gin.Request.RemoteAddr})
	r := q.cloneForPeer(ctx, m.PeerAddr())
	r.Header[headerRevision] = []string{d.lastRevision()} // Overwrite any value from the client.
	resp, err := d.opts.Peer.HTTP().RoundTrip(r)
	if errors.Is(err, peer.ErrTooLarge) {
		return raw, false, errResponseTooLarge
	}
	if err != nil { // The owner enforces the deadline too, and may reach it first.
		return raw, ctx.Err() != nil || errors.Is(err, peer.ErrTimeout), err
	}
	defer func() { _ = resp.Body.Close() }()
	d.observeRevision(resp.Header)
	body, err := readResponse(resp)
	if err != nil {
		return raw, ctx.Err() != nil, err
	}
	if len(body) > maxResponseBytes {
		return raw, false, errResponseTooLarge
	}
	if resp.StatusCode == statusOwnerLeaving {
		return raw, false, peer.ErrBusy
	}
	raw = Raw{Status: resp.StatusCode, ContentType: resp.Header["Content-Type"], Body: body}
	for name, value := range resp.Header {
		if !hopByHopHeaders[name] {
			raw.Header = append(raw.Header, Field{name, value})
		}
	}
	return raw, false, nil
}

// readResponse reads the body of resp, up to one byte more than maxResponseBytes.
func readResponse(resp *http.Response) ([]byte, error) {
	if resp.ContentLength < 0 {
		return io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes+1))
	}
	body := make([]byte, min(resp.ContentLength, maxResponseBytes+1))
	_, err := io.ReadFull(resp.Body, body)
	return body, err
}

// cloneForPeer builds the request to forward to addr. It has the same method, path, parameters and
// headers, but no credential headers, because the caller is already authenticated.
func (q *Request) cloneForPeer(ctx context.Context, addr string) *http.Request {
	from := q.Gin.Request
	u := url.URL{Scheme: "http", Host: addr, Path: from.URL.Path, RawPath: from.URL.RawPath, RawQuery: from.URL.RawQuery}
	body := q.Params.Body
	isMultipart := body == nil && strings.HasPrefix(q.Header("Content-Type"), "multipart/form-data")
	sendsForm := body != nil || isMultipart
	if isMultipart { // Send the query and body parameters as one form.
		body = []byte(q.Params.Encode())
		u.RawQuery = ""
	}
	r := http.Request{Method: from.Method, URL: &u, Host: from.Host, Header: make(http.Header, len(from.Header)), ContentLength: int64(len(body))}
	if len(body) > 0 {
		r.Body = io.NopCloser(bytes.NewReader(body))
		r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
	}
	for name, value := range from.Header {
		if !hopByHopHeaders[name] && !credentialHeaders[name] {
			r.Header[name] = value
		}
	}
	if sendsForm {
		r.Header["Content-Type"] = []string{"application/x-www-form-urlencoded"}
		if ct := q.Header("Content-Type"); isForm(ct) {
			r.Header["Content-Type"] = []string{ct} // Preserve the charset.
		}
	}
	return r.WithContext(ctx)
}

// hopByHopHeaders are specific to one connection or message, and are not copied when forwarding.
var hopByHopHeaders = headerSet( //nolint:gochecknoglobals // read-only table
	"Content-Length", "Content-Type", "Date", "Connection", "Keep-Alive", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade", "Expect",
	headerRevision,
)

// credentialHeaders are removed from forwarded requests.
var credentialHeaders = headerSet("Authorization", "Accesstoken", "Username", "Password", "Cookie") //nolint:gochecknoglobals // read-only table

func headerSet(names ...string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, n := range names {
		set[textproto.CanonicalMIMEHeaderKey(n)] = true
	}
	return set
}
