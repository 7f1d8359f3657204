package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
)

// Diagnosis is what the doctor of a server finds.
type Diagnosis struct {
	At       int64    `json:"at"`       // unix ms
	Examined []string `json:"examined"` // nodes
	Skipped  []string `json:"skipped"`  // checks
	Findings []Fault  `json:"findings"`
}

// Fault is a finding of the doctor.
type Fault struct {
	Check    string            `json:"check"`
	Severity string            `json:"severity"`       // error, warning or note
	Node     string            `json:"node,omitempty"` // "" is the whole cluster
	Text     string            `json:"text"`
	Cure     string            `json:"cure"`
	Params   map[string]string `json:"params"`

	Condition string `json:"condition,omitempty"` // of the alarm that it is, or that it explains
	Alarm     string `json:"alarm,omitempty"`     // the condition of the firing alarm that it repeats
}

// Operations are the calls for troubleshooting and maintenance.
type Operations struct{ c *Client }

// Operations returns the calls for troubleshooting and maintenance.
func (c *Client) Operations() Operations { return Operations{c} }

// HTTP returns what makes the requests, for probes with the same TLS settings.
func (o Operations) HTTP() *http.Client { return o.c.http }

// Doctor has the server examine all nodes.
func (o Operations) Doctor(ctx context.Context) (Diagnosis, error) {
	return call[Diagnosis](ctx, o.c, request{method: http.MethodGet, path: "/v3/admin/core/doctor"})
}

// Bundle returns a support bundle, a zip file.
func (o Operations) Bundle(ctx context.Context) ([]byte, error) {
	return o.c.do(ctx, &request{method: http.MethodGet, path: "/v3/admin/core/bundle"})
}

// DrainStatus is how far a node is drained.
type DrainStatus struct {
	Node        string `json:"node"`
	Draining    bool   `json:"draining"`
	Leader      bool   `json:"leader"`
	Connections int    `json:"connections"` // of SDKs over gRPC
	Done        bool   `json:"done"`
}

// Drain begins to drain a node. Without force it fails if no majority would be left.
func (o Operations) Drain(ctx context.Context, node string, force bool) (DrainStatus, error) {
	return o.drain(ctx, http.MethodPut, url.Values{"node": {node}, "force": {strconv.FormatBool(force)}})
}

// DrainStatus returns that of a node.
func (o Operations) DrainStatus(ctx context.Context, node string) (DrainStatus, error) {
	return o.drain(ctx, http.MethodGet, url.Values{"node": {node}})
}

// Undrain puts a node back into traffic.
func (o Operations) Undrain(ctx context.Context, node string) (DrainStatus, error) {
	return o.drain(ctx, http.MethodDelete, url.Values{"node": {node}})
}

func (o Operations) drain(ctx context.Context, method string, params url.Values) (DrainStatus, error) {
	return call[DrainStatus](ctx, o.c, request{method: method, path: "/v3/admin/core/drain", params: params})
}

// Question asks what a client gets of a service or a config. Only Group and Name are required.
type Question struct {
	Namespace, Group, Name string
	ClientIP, ClientUser   string

	// Of a service.
	Instance    string // ip:port
	Clusters    string
	HealthyOnly bool

	// Of a config.
	MD5, Tag string
	Labels   string // key=value, separated by commas
}

// Explanation is the answer to a Question.
type Explanation struct {
	Gets    bool   `json:"gets"`
	Summary string `json:"summary"`
	Steps   []struct {
		Outcome string `json:"outcome"` // yes, no or note
		Reason  string `json:"reason"`
		Subject string `json:"subject"`
		Text    string `json:"text"`
	} `json:"steps"`
}

// ExplainInstances says which instances a client gets, and why.
func (o Operations) ExplainInstances(ctx context.Context, q *Question) (Explanation, error) {
	return o.explain(ctx, "ns", q, url.Values{
		"serviceName": {q.Name}, "instance": {q.Instance}, "clusters": {q.Clusters}, "healthyOnly": {strconv.FormatBool(q.HealthyOnly)},
	})
}

// ExplainConfig says which version of a config a client gets, and why.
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
