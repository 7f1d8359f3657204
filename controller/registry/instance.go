package registry

import (
	"net/http"
	"strconv"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/naming"
)

// instanceHandlers serves instance registration and queries.
type instanceHandlers struct{ Deps }

func (h *instanceHandlers) register(q *middleware.Request) (any, error) {
	f := form.Of(q)
	r := parseRegistration(q, &f, h.Naming.Switches().DefaultEphemeral)
	if f.Err != nil {
		return nil, f.Err
	}
	return okV1(q, h.Naming.Register(q.Context(), &r))
}

func (h *instanceHandlers) deregister(q *middleware.Request) (any, error) {
	f := form.Of(q)
	r := parseRegistration(q, &f, h.Naming.Switches().DefaultEphemeral)
	if f.Err != nil {
		return nil, f.Err
	}
	return okV1(q, h.Naming.Deregister(q.Context(), &r))
}

func (h *instanceHandlers) update(q *middleware.Request) (any, error) {
	f := form.Of(q)
	r := parseRegistration(q, &f, h.Naming.Switches().DefaultEphemeral)
	if f.Err != nil {
		return nil, f.Err
	}
	err := h.Naming.Update(q.Context(), &r, specifiedFields(q, &f, "enabled", "enable"))
	if err != nil && !h.Naming.View(r.Key).Exists {
		q.Advise("PUT changes an instance that is already registered. To register an instance, use POST.")
	}
	return okV1(q, err)
}

func (h *instanceHandlers) patch(q *middleware.Request) (any, error) {
	f := form.Of(q)
	p := naming.Patch{Key: f.ServiceKey(), IP: f.Required("ip"), Port: f.Port()}
	p.Cluster = f.Either("clusterName", "cluster", naming.DefaultCluster)
	if v := f.Optional("metadata", ""); v != "" {
		p.Metadata = &v
	}
	if f.Optional("weight", "") != "" {
		w := f.Double("weight", 1)
		p.Weight = &w
	}
	if f.Optional("enabled", "") != "" {
		e := f.Bool("enabled", true)
		p.Enabled = &e
	}
	if f.Err != nil {
		return nil, f.Err
	}
	return okV1(q, h.Naming.Patch(q.Context(), &p))
}

// instanceV1 is the response of GET /v1/ns/instance.
type instanceV1 struct {
	Service  string           `json:"service"`
	IP       string           `json:"ip"`
	Port     uint16           `json:"port"`
	Cluster  string           `json:"clusterName"`
	Weight   service.Double   `json:"weight"`
	Healthy  bool             `json:"healthy"`
	ID       *string          `json:"instanceId"`
	Metadata *naming.Metadata `json:"metadata"`
}

func (h *instanceHandlers) instance(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, ip, port := f.ServiceKey(), f.Required("ip"), f.Port()
	cluster := f.Optional("clusterName", naming.DefaultCluster)
	if f.Err != nil {
		return nil, f.Err
	}
	in, err := h.Naming.Find(k, ip, port, cluster)
	if err != nil {
		return nil, err
	}
	return instanceV1{k.Grouped(), in.IP, in.Port, in.Cluster, service.Double(in.Weight), in.Healthy, dialect.InstanceID(in, k), dialect.Metadata(in.Metadata)}, nil
}

func (h *instanceHandlers) list(q *middleware.Request) (any, error) {
	f := form.Of(q)
	l := naming.List{
		Key:         f.ServiceKey(),
		Clusters:    f.Optional("clusters", ""),
		HealthyOnly: f.IsTrue("healthyOnly", false),
		Consumer:    f.Optional("clientIP", ""),
	}
	port := f.Int("udpPort", 0)
	if f.Err != nil {
		return nil, f.Err
	}
	result, err := h.poll(q, &l, port, f.Optional("app", ""))
	if err != nil {
		return nil, err
	}
	return h.listResponse(q, naming.AppendHead(q.Scratch(), result.At), result.Answer), nil
}

// recordQuery records a service query for dependency tracking. If ip is empty, the client's address
// is used.
func (d *Deps) recordQuery(q *middleware.Request, k naming.Key, ip, app string) {
	if ip == "" {
		ip = form.ClientIP(q)
	}
	d.Queries.Service(k, ip, app, q.User)
}

// poll records a list query and returns its result. It subscribes the caller to UDP pushes if the
// caller supplied an address and a port.
func (h *instanceHandlers) poll(q *middleware.Request, l *naming.List, port int, app string) (naming.DatedList, error) {
	h.recordQuery(q, l.Key, l.Consumer, app)
	if port <= 0 || port > 65535 || l.Consumer == "" {
		return h.Naming.Poll(*l, nil)
	}
	return h.Naming.Poll(*l, &naming.Subscriber{
		Key: l.Key, IP: l.Consumer, Port: uint16(port), Clusters: l.Clusters, App: app, Agent: form.Agent(q), By: q.Caller(),
	})
}

func (h *instanceHandlers) statuses(q *middleware.Request) (any, error) {
	f := form.Of(q)
	key := f.Declared("key", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	return h.statusesOf(q, key)
}

func (h *instanceHandlers) statusesOf(q *middleware.Request, key string) (any, error) {
	k, err := naming.ParseKey(key)
	if err == nil {
		err = q.MayRequested(k.Resource(), auth.Read)
	}
	if err != nil {
		return nil, err
	}
	ips := []string{}
	for _, in := range h.Naming.View(k).Instances {
		ips = append(ips, naming.Address(in.IP, in.Port)+"_"+strconv.FormatBool(in.Healthy))
	}
	return map[string]any{"ips": ips}, nil
}

func (h *instanceHandlers) batchMetadata(q *middleware.Request) (any, error) {
	f := form.Of(q)
	b := naming.Batch{Key: f.ServiceKey(), Metadata: f.Required("metadata")}
	return h.applyBatch(q, &f, &b)
}

// applyBatch sets b's metadata on the requested instances, or removes it for a DELETE request. It
// responds with the instances that were updated.
func (h *instanceHandlers) applyBatch(q *middleware.Request, f *form.Form, b *naming.Batch) (any, error) {
	b.Remove = q.HTTP().Method == http.MethodDelete
	refs, err := parseInstanceRefs(f.Optional("instances", ""))
	if err != nil {
		f.Keep(err)
	}
	for _, r := range refs {
		at := naming.At{IP: r.IP, Port: f.ParsePort(r.Port.String()), Cluster: r.Cluster}
		if at.Cluster == "" {
			at.Cluster = naming.DefaultCluster
		}
		b.Instances = append(b.Instances, at)
	}
	if f.Err != nil {
		return nil, f.Err
	}
	found, err := h.Naming.Batch(q.Context(), b)
	if err != nil {
		return nil, err
	}
	updated := []string{}
	for _, in := range found {
		kind := "persist"
		if in.Ephemeral {
			kind = "ephemeral"
		}
		updated = append(updated, naming.Address(in.IP, in.Port)+":unknown:"+in.Cluster+":"+kind)
	}
	return map[string]any{"updated": updated}, nil
}

// okResponse is the response to most v1 writes.
//
//nolint:gochecknoglobals // never modified
var okResponse = any(&middleware.Raw{ContentType: middleware.TextPlain, Body: []byte("ok")})

// okV1 returns the response to a v1 write: err, or "ok" as plain text.
func okV1(q *middleware.Request, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	if dialect.WantsHTML(q) {
		return "ok", nil
	}
	return okResponse, nil
}
