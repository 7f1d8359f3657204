package client

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

const drainAddressPath = "/v3/client/ns/instance/drain"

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
	if t.Ports != "" && t.Port != 0 { // one list, because Pharos 0.4.0 would ignore a repeated parameter
		ports += "," + strconv.Itoa(t.Port)
	}
	return url.Values{"ip": {t.IP}, "port": {ports}, "namespaceId": {t.Namespace}, "all": {strconv.FormatBool(t.AllNamespaces)}}
}

// DrainOptions configures [Client.DrainAddress]. Durations are rounded up to seconds.
type DrainOptions struct {
	Grace   time.Duration // the wait after the acknowledgments, for callers that cache or poll
	Timeout time.Duration // the limit for the whole drain; it must exceed Grace
	Force   bool          // also drain the last serving instance of a service or a subscribed cluster
}

// DrainResult lists the services in which an address was drained or restored.
type DrainResult struct {
	Services []DrainedService `json:"services"`
	Warnings []Warning        `json:"warnings,omitempty"`
}

// DrainedService identifies a service in a DrainResult.
type DrainedService struct {
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	Name      string `json:"serviceName"`
}

// DrainAddress disables the ephemeral instances of a process that is about to stop, and returns
// when callers have stopped using them. If the drain times out, the error matches [ErrConflict].
func (c *Client) DrainAddress(ctx context.Context, t DrainTarget, o DrainOptions) (DrainResult, error) {
	seconds := func(d time.Duration) string { return strconv.Itoa(int(math.Ceil(d.Seconds()))) }
	params := t.params()
	params.Set("grace", seconds(o.Grace))
	params.Set("timeout", seconds(o.Timeout))
	params.Set("force", strconv.FormatBool(o.Force))
	return call[DrainResult](ctx, c, request{method: http.MethodPost, path: drainAddressPath, params: params, idempotent: true, wait: o.Timeout})
}

// UndrainAddress restores the instances that DrainAddress has disabled.
func (c *Client) UndrainAddress(ctx context.Context, t DrainTarget) (DrainResult, error) {
	return call[DrainResult](ctx, c, request{method: http.MethodDelete, path: drainAddressPath, params: t.params(), idempotent: true})
}
