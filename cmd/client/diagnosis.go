package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	"github.com/pharos-registry/pharos/service/monitoring/explain"
)

// Operations provides the troubleshooting and maintenance calls.
type Operations struct{ c *Client }

// Operations returns the troubleshooting and maintenance API.
func (c *Client) Operations() Operations { return Operations{c} }

// HTTP returns the underlying HTTP client, for probes that need the same TLS settings.
func (o Operations) HTTP() *http.Client { return o.c.http }

// Doctor runs the diagnostic checks on all nodes.
func (o Operations) Doctor(ctx context.Context) (doctor.Report, error) {
	return call[doctor.Report](ctx, o.c, request{method: http.MethodGet, path: "/v3/admin/core/doctor"})
}

// Bundle returns a support bundle, a zip file.
func (o Operations) Bundle(ctx context.Context) ([]byte, error) {
	return o.c.do(ctx, &request{method: http.MethodGet, path: "/v3/admin/core/bundle"})
}

// DrainStatus is the progress of draining a node.
type DrainStatus struct {
	Node        string `json:"node"`
	Draining    bool   `json:"draining"`
	Leader      bool   `json:"leader"`
	Connections int    `json:"connections"` // gRPC connections from SDKs
	Done        bool   `json:"done"`
}

// Drain starts draining a node. Unless force is true, it fails if the remaining nodes would not
// form a quorum.
func (o Operations) Drain(ctx context.Context, node string, force bool) (DrainStatus, error) {
	return o.drain(ctx, http.MethodPut, url.Values{"node": {node}, "force": {strconv.FormatBool(force)}})
}

// DrainStatus returns a node's drain progress.
func (o Operations) DrainStatus(ctx context.Context, node string) (DrainStatus, error) {
	return o.drain(ctx, http.MethodGet, url.Values{"node": {node}})
}

// Undrain lets a drained node accept traffic again.
func (o Operations) Undrain(ctx context.Context, node string) (DrainStatus, error) {
	return o.drain(ctx, http.MethodDelete, url.Values{"node": {node}})
}

func (o Operations) drain(ctx context.Context, method string, params url.Values) (DrainStatus, error) {
	return call[DrainStatus](ctx, o.c, request{method: method, path: "/v3/admin/core/drain", params: params})
}

// Question describes a client's service or config lookup, for ExplainInstances and ExplainConfig.
// Only Group and Name are required.
type Question struct {
	Namespace, Group, Name string
	ClientIP, ClientUser   string

	// These fields apply to service lookups.
	Instance    string // instance to explain, as ip:port
	Clusters    string
	HealthyOnly bool

	// These fields apply to config lookups.
	MD5, Tag string
	Labels   string // key=value, separated by commas
}

// Explanation is the step-by-step evaluation of a Question.
type Explanation struct {
	Gets    bool           `json:"gets"` // whether the client receives the instances or config
	Summary string         `json:"summary"`
	Steps   []explain.Step `json:"steps"`
}

// ExplainInstances reports which instances a client receives, and why.
func (o Operations) ExplainInstances(ctx context.Context, q *Question) (Explanation, error) {
	return o.explain(ctx, "ns", q, url.Values{
		"serviceName": {q.Name}, "instance": {q.Instance}, "clusters": {q.Clusters}, "healthyOnly": {strconv.FormatBool(q.HealthyOnly)},
	})
}

// ExplainConfig reports which config version a client receives, and why.
func (o Operations) ExplainConfig(ctx context.Context, q *Question) (Explanation, error) {
	return o.explain(ctx, "cs", q, url.Values{"dataId": {q.Name}, "md5": {q.MD5}, "tag": {q.Tag}, "labels": {q.Labels}})
}

func (o Operations) explain(ctx context.Context, module string, q *Question, params url.Values) (Explanation, error) {
	params.Set("namespaceId", q.Namespace)
	params.Set("groupName", q.Group)
	params.Set("clientIp", q.ClientIP)
	params.Set("clientUser", q.ClientUser)
	return call[Explanation](ctx, o.c, request{method: http.MethodGet, path: "/v3/admin/" + module + "/explain", params: params})
}
