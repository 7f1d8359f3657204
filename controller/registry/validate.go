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

// validateWith returns middleware that validates names and lengths with check, unless NoParamCheck
// is set. It runs after authorization. v1 selects the v1 wording of errors.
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

	v1     bool
	params *middleware.Params
}

// paramOrAlias returns the value of the named parameter if it is present, and otherwise the value
// of its alias.
func (v *validator) paramOrAlias(name, alias string) string {
	if value, ok := v.params.Lookup(name); ok {
		return value
	}
	return v.params.Get(alias)
}

// checkNames validates the namespace, service name and group.
func (v *validator) checkNames() error {
	if err := legal.NamespaceID(v.params.Get("namespaceId")); err != nil {
		return err
	}
	name, group := v.paramOrAlias("serviceName", "serviceNameParam"), v.paramOrAlias("groupName", "groupNameParam")
	if v.v1 {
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
func (v *validator) checkStandard() error {
	if err := v.checkNames(); err != nil {
		return err
	}
	if err := legal.Cluster(v.paramOrAlias("clusterName", "cluster")); err != nil {
		return err
	}
	if err := legal.IP(v.params.Get("ip")); err != nil {
		return err
	}
	if err := legal.Port(v.paramOrAlias("port", "checkPort")); err != nil {
		return err
	}
	return v.checkMetadata()
}

// checkList validates a list request, which has a comma-separated list of clusters and no instance.
func (v *validator) checkList() error {
	if err := v.checkNames(); err != nil {
		return err
	}
	clusters := v.params.Get("clusters")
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
func (v *validator) checkBatch() error {
	if err := v.checkNames(); err != nil {
		return err
	}
	if err := v.checkMetadata(); err != nil {
		return err
	}
	refs, err := parseInstanceRefs(v.params.Get("instances"))
	if err != nil {
		return v.internalError("errCode: 101, errMsg: Nacos deserialize for class [Instance] failed, cause error[instances must be a JSON array of instances]")
	}
	for _, r := range refs {
		if err := cmp.Or(legal.IP(r.IP), legal.Port(r.Port.String()), legal.Cluster(r.Cluster)); err != nil {
			return err
		}
	}
	return nil
}

func (v *validator) checkMetadata() error {
	raw := strings.TrimSpace(v.params.Get("metadata"))
	if raw == "" {
		return nil
	}
	n, err := v.Naming.MetadataLength(raw)
	switch {
	case err != nil:
		reason := "metadata format incorrect:" + naming.Quote(raw)
		if v.v1 {
			return v.internalError("ErrCode:400, ErrMsg:" + reason + ";caused: " + reason)
		}
		return v.internalError("ErrCode:400, ErrMsg:" + reason)
	case n > v.MaxMetadata:
		return legal.TooLong("Metadata", v.MaxMetadata)
	}
	return nil
}

// internalError returns the HTTP 500 response that Nacos sends when its parameter check fails with
// an unhandled exception.
func (v *validator) internalError(reason string) error {
	if v.v1 {
		reason = "Server failed, caused: " + reason + ";"
	}
	return &middleware.PageError{Status: http.StatusInternalServerError, Msg: reason}
}
