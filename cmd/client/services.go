package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	servicePath  = "/v3/console/ns/service"
	instancePath = "/v3/console/ns/instance"
)

// ServiceKey identifies a service.
type ServiceKey struct {
	Namespace string // empty means the public namespace
	Group     string // empty means DEFAULT_GROUP
	Name      string
}

func (k ServiceKey) params() url.Values {
	return url.Values{"namespaceId": {k.Namespace}, "groupName": {k.Group}, "serviceName": {k.Name}}
}

// Service is the service summary returned by [Client.Services].
type Service struct {
	Name      string `json:"name"`
	Group     string `json:"groupName"`
	Clusters  int    `json:"clusterCount"`
	Instances int    `json:"ipCount"`
	Healthy   int    `json:"healthyInstanceCount"`
}

// Services lists the services in filter.Namespace whose group and name contain filter.Group and
// filter.Name.
func (c *Client) Services(ctx context.Context, filter ServiceKey) ([]Service, error) {
	return listAll[Service](ctx, c, servicePath+"/list", url.Values{
		"namespaceId": {filter.Namespace}, "groupNameParam": {regexp.QuoteMeta(filter.Group)}, "serviceNameParam": {regexp.QuoteMeta(filter.Name)},
	})
}

// Instance is an instance of a service.
type Instance struct {
	IP        string            `json:"ip"`
	Port      int               `json:"port"`
	Cluster   string            `json:"clusterName"`
	Weight    float64           `json:"weight"`
	Healthy   bool              `json:"healthy"`
	Enabled   bool              `json:"enabled"`
	Ephemeral bool              `json:"ephemeral"`
	Metadata  map[string]string `json:"metadata"`
}

// Instances lists a service's instances in a cluster, or in all clusters if cluster is empty. It
// returns ErrNotFound if the service does not exist or the named cluster has no instances.
func (c *Client) Instances(ctx context.Context, k ServiceKey, cluster string) ([]Instance, error) {
	if cluster != "" {
		return c.clusterInstances(ctx, k, cluster)
	}
	type detail struct {
		Clusters map[string]struct{} `json:"clusterMap"`
	}
	d, err := call[detail](ctx, c, request{method: http.MethodGet, path: servicePath, params: k.params()})
	if err != nil {
		return nil, err
	}
	out := []Instance{}
	for _, name := range slices.Sorted(maps.Keys(d.Clusters)) {
		rows, err := c.clusterInstances(ctx, k, name)
		if err != nil && !errors.Is(err, ErrNotFound) { // the cluster may have become empty
			return nil, err
		}
		out = append(out, rows...)
	}
	return out, nil
}

func (c *Client) clusterInstances(ctx context.Context, k ServiceKey, cluster string) ([]Instance, error) {
	params := k.params()
	params.Set("clusterName", cluster)
	return listAll[Instance](ctx, c, instancePath+"/list", params)
}

// InstanceChange is a partial update of an instance. Nil fields are left unchanged.
type InstanceChange struct {
	Enabled  *bool
	Weight   *float64
	Metadata *map[string]string
}

// SetInstance updates an instance returned by Instances. It sends only the changed fields, to avoid
// undoing a concurrent update. This requires a Pharos server, which preserves the other fields.
func (c *Client) SetInstance(ctx context.Context, k ServiceKey, in Instance, change InstanceChange) error {
	if change == (InstanceChange{}) {
		return nil // an update with no fields would reset every field
	}
	_, err := call[string](ctx, c, request{method: http.MethodPut, path: instancePath, params: change.params(k, in)})
	return err
}

// DryRunInstance previews [Client.SetInstance], or [Client.RemoveInstance] if change is nil. It
// returns a *DryRunError with the preview, or nil if change is empty.
func (c *Client) DryRunInstance(ctx context.Context, k ServiceKey, in Instance, change *InstanceChange) error {
	switch {
	case change == nil:
		return dryRun(ctx, c, request{method: http.MethodDelete, path: instancePath, params: InstanceChange{}.params(k, in)})
	case *change == InstanceChange{}:
		return nil
	}
	return dryRun(ctx, c, request{method: http.MethodPut, path: instancePath, params: change.params(k, in)})
}

func (change InstanceChange) params(k ServiceKey, in Instance) url.Values {
	params := k.params()
	params.Set("ip", in.IP)
	params.Set("port", strconv.Itoa(in.Port))
	params.Set("clusterName", in.Cluster)
	params.Set("ephemeral", strconv.FormatBool(in.Ephemeral))
	if change.Enabled != nil {
		params.Set("enabled", strconv.FormatBool(*change.Enabled))
	}
	if change.Metadata != nil {
		params.Set("metadata", encodeStringMap(*change.Metadata))
	}
	if change.Weight != nil {
		params.Set("weight", strconv.FormatFloat(*change.Weight, 'g', -1, 64))
	}
	return params
}

// AddInstance registers a persistent instance.
func (c *Client) AddInstance(ctx context.Context, k ServiceKey, in Instance) error {
	params := instanceParams(k, in)
	params.Set("ephemeral", "false")
	params.Set("enabled", strconv.FormatBool(in.Enabled))
	params.Set("weight", strconv.FormatFloat(in.Weight, 'g', -1, 64))
	params.Set("metadata", encodeStringMap(in.Metadata))
	return c.write(ctx, http.MethodPost, "/v3/admin/ns/instance", params)
}

// RemoveInstance removes an instance returned by Instances.
func (c *Client) RemoveInstance(ctx context.Context, k ServiceKey, in Instance) error {
	params := instanceParams(k, in)
	params.Set("ephemeral", strconv.FormatBool(in.Ephemeral))
	return c.write(ctx, http.MethodDelete, instancePath, params)
}

// ServiceSpec holds a service's settings.
type ServiceSpec struct {
	Ephemeral bool              `json:"ephemeral" yaml:"ephemeral"` // cannot change after creation
	Threshold float64           `json:"protectThreshold" yaml:"protectThreshold"`
	Metadata  map[string]string `json:"metadata" yaml:"metadata"`
	Selector  Selector          `json:"selector" yaml:"selector"`
}

// Selector filters the instances that a caller receives.
type Selector struct {
	Type       string `json:"type"` // none or label
	Expression string `json:"expression,omitempty"`
}

// Service reads the settings of a service.
func (c *Client) Service(ctx context.Context, k ServiceKey) (ServiceSpec, error) {
	return Do[ServiceSpec](ctx, c, http.MethodGet, servicePath, k.params())
}

// PutService creates a service if create is true, and otherwise replaces its settings.
func (c *Client) PutService(ctx context.Context, k ServiceKey, s ServiceSpec, create bool) error {
	params, method := k.params(), http.MethodPut
	if create {
		method = http.MethodPost
	}
	params.Set("ephemeral", strconv.FormatBool(s.Ephemeral))
	params.Set("protectThreshold", strconv.FormatFloat(s.Threshold, 'g', -1, 64))
	params.Set("metadata", encodeStringMap(s.Metadata))
	params.Set("selector", encodeStringMap(map[string]string{"type": cmp.Or(s.Selector.Type, "none"), "expression": s.Selector.Expression}))
	return c.write(ctx, method, servicePath, params)
}

// RemoveService removes a service that has no instances.
func (c *Client) RemoveService(ctx context.Context, k ServiceKey) error {
	return c.write(ctx, http.MethodDelete, servicePath, k.params())
}

func encodeStringMap(m map[string]string) string {
	if m == nil {
		return "{}"
	}
	b, _ := json.Marshal(m) // marshaling strings cannot fail
	return string(b)
}

// ServiceHealth is the state of a service, as the console's service list shows it.
type ServiceHealth struct {
	Name     string `json:"serviceName"`
	Group    string `json:"groupName"`
	Serving  int    `json:"serving"`
	Expected int    `json:"expected"` // the number of instances that should be serving
	Level    string `json:"level"`    // ok, warn, bad or idle
}

// ServicesHealth returns the state of the services that match filter, as in [Client.Services]. It
// includes the services that are down and were removed as empty. It requires a Pharos server.
func (c *Client) ServicesHealth(ctx context.Context, filter ServiceKey) ([]ServiceHealth, error) {
	all, err := listAll[ServiceHealth](ctx, c, extPath+"/services", url.Values{"namespaceId": {filter.Namespace}, "groupName": {filter.Group}, "q": {filter.Name}})
	return slices.DeleteFunc(all, func(s ServiceHealth) bool { // the server's search ignores case, and q also matches groups
		return !strings.Contains(s.Name, filter.Name) || !strings.Contains(s.Group, filter.Group)
	}), err
}
