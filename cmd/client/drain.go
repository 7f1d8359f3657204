package client

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/pharos-registry/pharos/service/governance/rollout"
)

const (
	drainAddressPath = "/v3/client/ns/instance/drain"
	keptDrainPath    = "/v3/admin/governance/drain"
)

// DrainTarget selects the instances of one process, in all services that the user may write.
type DrainTarget struct {
	IP            string
	Port          int    // 0 selects all ports, unless Ports is set
	Ports         string // more ports, comma-separated, such as "8080,20880"
	Namespace     string // empty means the public namespace
	AllNamespaces bool
}

func (t DrainTarget) params() url.Values {
	ports := cmp.Or(t.Ports, strconv.Itoa(t.Port))
	if t.Ports != "" && t.Port != 0 {
		ports += "," + strconv.Itoa(t.Port)
	}
	return url.Values{"ip": {t.IP}, "port": {ports}, "namespaceId": {t.Namespace}, "all": {strconv.FormatBool(t.AllNamespaces)}}
}

// DrainOptions configures [Client.DrainAddress]. Durations are rounded up to seconds.
type DrainOptions struct {
	Grace   time.Duration // the wait after the acknowledgments, for callers that cache or poll
	Timeout time.Duration // the limit for the whole drain; it must exceed Grace
	Force   bool          // also drain the last serving instance of a service or a subscribed cluster
	Keep    bool          // drain all instances at the address, including later ones, until [Client.EndKeptDrain]
}

// DrainAddress disables the ephemeral instances of a process that is about to stop, and returns
// when callers have stopped using them. If the drain times out, the error matches [ErrConflict].
func (c *Client) DrainAddress(ctx context.Context, t DrainTarget, o DrainOptions) (rollout.DrainResult, error) {
	seconds := func(d time.Duration) string { return strconv.Itoa(int(math.Ceil(d.Seconds()))) }
	params := t.params()
	params.Set("grace", seconds(o.Grace))
	params.Set("timeout", seconds(o.Timeout))
	params.Set("force", strconv.FormatBool(o.Force))
	path := drainAddressPath
	if o.Keep {
		path = keptDrainPath
	}
	return call[rollout.DrainResult](ctx, c, request{method: http.MethodPost, path: path, params: params, idempotent: true, wait: o.Timeout})
}

// UndrainAddress restores the instances that DrainAddress has disabled. A kept drain stays in
// effect, and causes the warning "drain_kept".
func (c *Client) UndrainAddress(ctx context.Context, t DrainTarget) (rollout.DrainResult, error) {
	return call[rollout.DrainResult](ctx, c, request{method: http.MethodDelete, path: drainAddressPath, params: t.params(), idempotent: true})
}

// PreviewDrain returns the services that an ordinary drain would cover. The warning "drain_last"
// means that the drain would wait for a replacement.
func (c *Client) PreviewDrain(ctx context.Context, t DrainTarget) (rollout.DrainResult, error) {
	return call[rollout.DrainResult](ctx, c, request{method: http.MethodGet, path: drainAddressPath + "/preview", params: t.params()})
}

// EndKeptDrain ends the kept and ordinary drains at an address. It returns [ErrNotFound] if the
// address has no kept drain.
func (c *Client) EndKeptDrain(ctx context.Context, t DrainTarget) (rollout.DrainResult, error) {
	return call[rollout.DrainResult](ctx, c, request{method: http.MethodDelete, path: keptDrainPath, params: t.params()})
}

// KeptDrains lists the kept drains of a namespace, or of all namespaces.
func (c *Client) KeptDrains(ctx context.Context, namespace string, allNamespaces bool) ([]rollout.KeptDrain, error) {
	params := url.Values{"namespaceId": {namespace}, "all": {strconv.FormatBool(allNamespaces)}}
	return call[[]rollout.KeptDrain](ctx, c, request{method: http.MethodGet, path: keptDrainPath + "/list", params: params})
}
