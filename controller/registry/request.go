package registry

import (
	"slices"
	"strconv"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// parseRegistration parses the instance in a v1 request. defaultEphemeral applies if the request
// omits the ephemeral parameter.
func parseRegistration(q *middleware.Request, f *form.Form, defaultEphemeral bool) naming.Registration {
	r := naming.Registration{ShowID: true, By: q.User, App: q.Params.Get("app")}
	r.Key = f.ServiceKey()
	r.IP = f.Required("ip")
	r.Port = f.Port()
	r.Weight = f.Double("weight", 1)
	r.Healthy = f.Bool("healthy", true)
	r.Enabled = form.Yes(f.Either("enabled", "enable", "true"))
	r.Ephemeral = f.Bool("ephemeral", defaultEphemeral)
	r.Cluster = f.Either("clusterName", "cluster", naming.DefaultCluster)
	r.Metadata = f.Optional("metadata", "")
	return r
}

// parseRegistrationV2 parses the instance in a v2 request. Malformed values are reported before
// missing ones.
func parseRegistrationV2(q *middleware.Request, f *form.Form, defaultEphemeral bool) naming.Registration {
	r := naming.Registration{
		Weight: f.Decimal("weight", 1), Healthy: f.Flag("healthy", true), Enabled: f.Flag("enabled", true),
		Ephemeral: f.Flag("ephemeral", defaultEphemeral),
		Cluster:   f.Optional("clusterName", naming.DefaultCluster), Metadata: q.Params.Get("metadata"), By: q.User, App: q.Params.Get("app"),
	}
	r.Key, r.IP = f.ServiceKeyV2(), f.Field("ip", "String")
	if p := f.Field("port", "Integer"); f.Err == nil {
		r.Port = f.ParsePort(p)
	}
	return r
}

// specifiedFields reports which fields an instance update specifies. enabledParams lists the
// parameter names accepted for the enabled field.
func specifiedFields(q *middleware.Request, f *form.Form, enabledParams ...string) naming.Said {
	filled := func(name string) bool { return f.Optional(name, "") != "" }
	_, metadata := q.Params.Lookup("metadata") // an empty value counts as specified
	return naming.Said{Weight: filled("weight"), Enabled: slices.ContainsFunc(enabledParams, filled), Metadata: metadata}
}

// parseSpecV2 parses the service in a v2 create or update request.
func parseSpecV2(q *middleware.Request, f *form.Form) naming.Spec {
	s := naming.Spec{
		Ephemeral: f.Flag("ephemeral", false), Threshold: float32(f.Decimal("protectThreshold", 0)),
		Metadata: q.Params.Get("metadata"), Selector: f.Optional("selector", ""),
	}
	if s.Threshold != s.Threshold || s.Threshold > 1e9 || s.Threshold < -1e9 { // JSON cannot encode NaN or infinity
		f.Keep(service.Errorf(service.BadParam, "protectThreshold is not a number").Because("not_number").At("protectThreshold"))
	}
	s.Key = f.ServiceKeyV2()
	return s
}

// distroTagV1 returns the Distro tag of a v1 write: the instance's address, or "" if the instance
// is persistent.
func (h *instanceHandlers) distroTagV1(q *middleware.Request) string {
	f := form.Of(q)
	if !f.Bool("ephemeral", h.Naming.Switches().DefaultEphemeral) {
		return ""
	}
	return distroTag(&f)
}

// distroTagV2 returns the Distro tag of a v2 or v3 write: the instance's address, or "" if the
// instance is persistent.
func (h *instanceHandlers) distroTagV2(q *middleware.Request) string {
	f := form.Of(q)
	if !f.Flag("ephemeral", h.Naming.Switches().DefaultEphemeral) {
		return ""
	}
	return distroTag(&f)
}

// distroTag returns the Distro tag of a request: the client address that determines its owner node,
// or "null:0" if the request has no ip parameter. For a persistent instance, callers use an empty
// tag instead, because any node may write such an instance.
func distroTag(f *form.Form) string {
	ip := f.Optional("ip", "")
	if ip == "" {
		return "null:0"
	}
	port := f.Optional("port", "0")
	if n, err := strconv.ParseUint(port, 10, 16); err == nil {
		return naming.Address(ip, uint16(n)) // canonical form, as in the client ID
	}
	return ip + ":" + port
}
