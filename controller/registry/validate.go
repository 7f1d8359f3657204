package registry

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/naming"
)

// validateWith returns middleware that validates names and lengths after authorization. Its errors
// are the same in every dialect.
func (d Deps) validateWith(v1 bool, check func(*validator) error) middleware.Middleware {
	return func(_ *middleware.Route, next middleware.Handler) middleware.Handler {
		if d.NoParamCheck {
			return next
		}
		return func(q *middleware.Request) (any, error) {
			if err := check(&validator{d, v1, &q.Params}); err != nil {
				return nil, err
			}
			return next(q)
		}
	}
}

// skipValidation is the Validate middleware for handlers that validate their own parameters while
// parsing them.
func skipValidation(_ *middleware.Route, next middleware.Handler) middleware.Handler { return next }

// validator validates the parameters of one request.
type validator struct {
	Deps

	v1 bool
	p  *middleware.Params
}

// paramOrAlias returns the value of the named parameter if it is present, and otherwise the value
// of its alias.
func (c *validator) either(name, other string) string {
	if v, ok := c.p.Lookup(name); ok {
		return v
	}
	return c.p.Get(other)
}

// checkNames validates the namespace, service name and group.
func (c *validator) checkNames() error {
	if err := legal.NamespaceID(c.p.Get("namespaceId")); err != nil {
		return err
	}
	name, group := c.either("serviceName", "serviceNameParam"), c.either("groupName", "groupNameParam")
	if c.v1 {
		name = strings.TrimSpace(name)
	}
	if g, s, ok := strings.Cut(name, "@@"); ok {
		group, name = g, s
	}
	if err := legal.ServiceName(name); err != nil {
		return err
	}
	return legal.Group(group)
}

// checkStandard validates the parameters that most routes share.
func (c *validator) checkStandard() error {
	if err := c.checkNames(); err != nil {
		return err
	}
	if err := legal.Cluster(c.either("clusterName", "cluster")); err != nil {
		return err
	}
	if err := legal.IP(c.p.Get("ip")); err != nil {
		return err
	}
	if err := legal.Port(c.either("port", "checkPort")); err != nil {
		return err
	}
	return c.checkMetadata()
}

// checkList validates a list request, which has a comma-separated list of clusters and no instance.
func (c *validator) checkList() error {
	if err := c.checkNames(); err != nil {
		return err
	}
	clusters := c.p.Get("clusters")
	if clusters == "" {
		return nil
	}
	for name := range strings.SplitSeq(clusters, ",") {
		if err := legal.Cluster(name); err != nil {
			return err
		}
	}
	return nil
}

// instanceRef is an element of the instances parameter. The port may be a JSON number or string.
type instanceRef struct {
	IP      string      `json:"ip"`
	Port    json.Number `json:"port"`
	Cluster string      `json:"clusterName"`
}

func parseInstanceRefs(raw string) (refs []instanceRef, err error) {
	if strings.TrimSpace(raw) == "" {
		return nil, nil
	}
	err = json.Unmarshal([]byte(raw), &refs)
	return refs, err
}

// checkBatch validates a batch request, which lists its instances as JSON.
func (c *validator) checkBatch() error {
	if err := c.checkNames(); err != nil {
		return err
	}
	if err := c.checkMetadata(); err != nil {
		return err
	}
	refs, err := parseInstanceRefs(c.p.Get("instances"))
	if err != nil {
		return c.internalError("errCode: 101, errMsg: Nacos deserialize for class [Instance] failed, cause error[instances must be a JSON array of instances]")
	}
	for _, r := range refs {
		if err := cmp.Or(legal.IP(r.IP), legal.Port(r.Port.String()), legal.Cluster(r.Cluster)); err != nil {
			return err
		}
	}
	return nil
}

func (c *validator) checkMetadata() error {
	raw := strings.TrimSpace(c.p.Get("metadata"))
	if raw == "" {
		return nil
	}
	n, err := c.Naming.MetadataLength(raw)
	switch {
	case err != nil:
		reason := "metadata format incorrect:" + naming.Quote(raw)
		if c.v1 {
			return c.internalError("ErrCode:400, ErrMsg:" + reason + ";caused: " + reason)
		}
		return c.internalError("ErrCode:400, ErrMsg:" + reason)
	case n > c.MaxMetadata:
		return legal.Illegal("Metadata", legal.TooLong(c.MaxMetadata))
	}
	return nil
}

// internalError returns the HTTP 500 response that Nacos sends when its parameter check fails with
// an unhandled exception.
func (c *validator) internalError(reason string) error {
	if c.v1 {
		reason = "Server failed, caused: " + reason + ";"
	}
	return &middleware.PageError{Status: http.StatusInternalServerError, Msg: reason}
}
