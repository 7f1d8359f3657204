package registry

import (
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// okV2 returns the response to a v2 write.
func okV2(err error) (any, error) { return "ok", err }

func (h *instanceHandlers) parseRegistrationV2(q *middleware.Request) (*naming.Registration, error) {
	f := form.Of(q)
	r := parseRegistrationV2(q, &f, h.Naming.Switches().DefaultEphemeral)
	return &r, f.Err
}

func (h *instanceHandlers) registerV2(q *middleware.Request) (any, error) {
	r, err := h.parseRegistrationV2(q)
	if err != nil {
		return nil, err
	}
	return okV2(h.Naming.Register(q.Context(), r))
}

func (h *instanceHandlers) deregisterV2(q *middleware.Request) (any, error) {
	r, err := h.parseRegistrationV2(q)
	if err != nil {
		return nil, err
	}
	return okV2(h.Naming.Deregister(q.Context(), r))
}

func (h *instanceHandlers) updateV2(q *middleware.Request) (any, error) {
	r, err := h.parseRegistrationV2(q)
	if err != nil {
		return nil, err
	}
	f := form.Of(q)
	return okV2(h.Naming.Update(q.Context(), r, specifiedFields(q, &f, "enabled")))
}

// patchV2 updates an instance. As in Nacos, metadata, weight and enabled are all required, and the
// response has no envelope.
func (h *instanceHandlers) patchV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	p := naming.Patch{IP: f.Declared("ip", "String")}
	meta := f.Declared("metadata", "String")
	cluster := f.Optional("cluster", naming.DefaultCluster)
	port := f.Declared("port", "Integer")
	f.Declared("weight", "Double") // these two calls only check that the parameters are present
	f.Declared("enabled", "Boolean")
	weight, enabled := f.Decimal("weight", 1), f.Flag("enabled", true)
	p.Key = f.GroupedServiceKey()
	p.Cluster = cluster
	p.Weight, p.Enabled = &weight, &enabled
	if f.Err == nil {
		p.Port = f.ParsePort(port)
	}
	if strings.TrimSpace(meta) != "" {
		p.Metadata = &meta
	}
	if f.Err == nil {
		f.Err = naming.CheckWeight(weight)
	}
	if f.Err != nil {
		return nil, f.Err
	}
	if err := h.Naming.Patch(q.Context(), &p); err != nil {
		return nil, err
	}
	return okResponse, nil
}

// instanceDetail is the response of GET /v2/ns/instance.
type instanceDetail struct {
	Service  string           `json:"serviceName"`
	IP       string           `json:"ip"`
	Port     uint16           `json:"port"`
	Cluster  string           `json:"clusterName"`
	Weight   service.Double   `json:"weight"`
	Healthy  bool             `json:"healthy"`
	ID       *string          `json:"instanceId"`
	Metadata *naming.Metadata `json:"metadata"`
}

func (h *instanceHandlers) instanceV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.BoundServiceKey()
	ip, port := f.Declared("ip", "String"), f.Declared("port", "Integer")
	cluster := f.Optional("clusterName", naming.DefaultCluster)
	var n uint16
	if f.Err == nil {
		n = f.ParsePort(port)
	}
	if f.Err != nil {
		return nil, f.Err
	}
	in, err := h.Naming.Find(k, ip, n, cluster)
	if err != nil {
		return nil, err
	}
	return instanceDetail{k.Grouped(), in.IP, in.Port, in.Cluster, service.Double(in.Weight), in.Healthy, dialect.InstanceID(in, k), dialect.Metadata(in.Metadata)}, nil
}

// The parts of the result envelope, for wrapping a pre-encoded response.
const (
	envelopeHead = `{"code":0,"message":"success","data":`
	envelopeTail = `}`
)

func (h *instanceHandlers) listV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	port, healthyOnly := f.Integer("port", 0), f.Flag("healthyOnly", false)
	l := naming.List{Key: f.BoundServiceKey(), Clusters: f.Optional("clusterName", ""), HealthyOnly: healthyOnly, Consumer: f.Optional("ip", "")}
	if f.Err != nil {
		return nil, f.Err
	}
	result, err := h.poll(q, &l, port, f.Optional("app", ""))
	if err != nil {
		return nil, err
	}
	head := append(q.Scratch(), envelopeHead...)
	return q.Reply(middleware.Raw{ContentType: middleware.JSON, Head: naming.AppendHead(head, result.At), Body: result.Body, Tail: []byte(envelopeTail)}), nil
}

func (h *instanceHandlers) statusesV2(q *middleware.Request) (any, error) {
	v, err := h.statusesOf(q, q.Gin.Param("key"))
	if err != nil {
		return nil, err
	}
	return rawJSON(v)
}

// rawJSON encodes v as a v2 response without an envelope.
func rawJSON(v any) (any, error) {
	b, err := dialect.JSON(v)
	return middleware.Raw{ContentType: middleware.JSON, Body: b}, err
}

func (h *instanceHandlers) batchMetadataV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	b := naming.Batch{Key: f.ServiceKeyV2(), Metadata: f.Field("metadata", "String")}
	return h.applyBatch(q, &f, &b)
}

func (h *instanceHandlers) forceHealthV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	healthy := f.Flag("healthy", false)
	f.Field("healthy", "Boolean") // only checks that the parameter is present
	k, ip := f.ServiceKeyV2(), f.Field("ip", "String")
	p := f.Field("port", "Integer")
	cluster := f.Optional("clusterName", naming.DefaultCluster)
	var port uint16
	if f.Err == nil {
		port = f.ParsePort(p)
	}
	if f.Err != nil {
		return nil, f.Err
	}
	return okV2(h.Naming.ForceHealth(q.Context(), k, ip, port, cluster, healthy, q.User))
}

func (h *instanceHandlers) forceHealth(q *middleware.Request) (any, error) {
	f := form.Of(q)
	healthy := f.Either("healthy", "valid", "")
	if healthy == "" {
		f.Keep(service.Errorf(service.ParamMissing, "Param 'healthy' is required.").Because("required").At("healthy"))
	}
	k, ip, port := f.ServiceKey(), f.Required("ip"), f.Port()
	cluster := f.Optional("clusterName", naming.DefaultCluster)
	if f.Err != nil {
		return nil, f.Err
	}
	return okV1(q, h.Naming.ForceHealth(q.Context(), k, ip, port, cluster, form.Yes(healthy), q.User))
}
