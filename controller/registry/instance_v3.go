package registry

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/naming"
)

// codeInstanceNotFound is the result code that makes a client register again.
const codeInstanceNotFound = 21003

// registerOrRenew registers an instance, or handles its heartbeat if heartBeat=true.
func (h *instanceHandlers) registerOrRenew(q *middleware.Request) (any, error) {
	f := form.Of(q)
	renews := f.Flag("heartBeat", false)
	r := parseRegistrationV2(q, &f, h.Naming.Switches().DefaultEphemeral)
	switch {
	case f.Err != nil:
		return nil, f.Err
	case !renews:
		return okV2(h.Naming.Register(q.Context(), &r))
	case h.Naming.Renew(r.Key, r.IP, r.Port):
		return "ok", nil
	}
	return dialect.NewResult(codeInstanceNotFound, "instance not found", nil), nil
}

// isRenewal reports whether a request to registerOrRenew is a heartbeat.
func isRenewal(q *middleware.Request) bool {
	f := form.Of(q)
	return f.Flag("heartBeat", false)
}

// canRenewLocally reports whether the request is a heartbeat that this node may handle even though
// another node owns the client. It returns true for a malformed heartbeat, which any node can
// reject.
func (h *instanceHandlers) canRenewLocally(q *middleware.Request) bool {
	f := form.Of(q)
	if !f.Flag("heartBeat", false) {
		return false
	}
	r := parseRegistrationV2(q, &f, true)
	return f.Err != nil || h.Naming.Answers(r.Key, r.IP, r.Port)
}

// parseClusterFilter returns the cluster filter of a v3 list request. If clusterName is absent, it returns
// the default cluster, as Nacos 3.0 does. Later SDKs send an empty value, which selects all
// clusters.
func parseClusterFilter(f *form.Form) string {
	if name := f.OrNil("clusterName"); name != nil {
		return strings.TrimSpace(*name)
	}
	return naming.DefaultCluster
}

// listForConsumer lists the instances that a consumer may call.
func (h *instanceHandlers) listForConsumer(q *middleware.Request) (any, error) {
	f := form.Of(q)
	l := naming.List{Key: f.ServiceKeyV2(), Clusters: parseClusterFilter(&f)}
	if f.Err != nil {
		return nil, f.Err
	}
	if err := h.Naming.Known(l.Key); err != nil {
		return nil, err
	}
	h.recordQuery(q, l.Key, "", f.Optional("app", ""))
	head := append(q.Scratch(), envelopeHead...)
	return q.Reply(middleware.Raw{ContentType: middleware.JSON, Head: head, Body: h.Naming.List(l).Hosts, Tail: []byte(envelopeTail)}), nil
}

// adminInstances returns the instances in cluster, or in all clusters if cluster is "". Unlike a
// client's list, the result includes disabled instances and reports actual health. It is an error
// if the service does not exist or the named cluster has no instances.
func (h *instanceHandlers) adminInstances(f *form.Form, cluster string) (*naming.View, []*naming.Instance, error) {
	k, healthy := f.ServiceKeyV2(), f.Flag("healthyOnly", false)
	if f.Err != nil {
		return nil, nil, f.Err
	}
	v, err := requireServiceV3(h.Naming, k)
	if err != nil {
		return nil, nil, err
	}
	all := slices.DeleteFunc(slices.Clone(v.Instances), func(in *naming.Instance) bool { return cluster != "" && in.Cluster != cluster })
	if len(all) == 0 && cluster != "" {
		return nil, nil, dialect.NotFoundV3("cluster " + naming.Quote(cluster) + " is not found!")
	}
	return v, slices.DeleteFunc(all, func(in *naming.Instance) bool { return healthy && !in.Healthy }), nil
}

func (h *instanceHandlers) listAll(q *middleware.Request) (any, error) {
	f := form.Of(q)
	v, all, err := h.adminInstances(&f, parseClusterFilter(&f))
	if err != nil {
		return nil, err
	}
	return v.List(all), nil
}

// listV3 returns one page of the instances in a cluster, including disabled ones.
func (h *instanceHandlers) listV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	pageNo, size := f.Integer("pageNo", 1), min(max(f.Integer("pageSize", form.DefaultRows), 1), form.MaxRows)
	v, all, err := h.adminInstances(&f, f.Optional("clusterName", naming.DefaultCluster))
	if err != nil {
		return nil, err
	}
	from, to := dialect.Window(len(all), pageNo, size)
	return dialect.NewPage(len(all), pageNo, size, v.List(all[from:to])), nil
}

func (h *instanceHandlers) instanceV3(q *middleware.Request) (any, error) {
	r, err := h.parseRegistrationV2(q)
	if err != nil {
		return nil, err
	}
	in, err := h.Naming.Find(r.Key, r.IP, r.Port, r.Cluster)
	if err != nil {
		return nil, err
	}
	return h.Naming.View(r.Key).JSON(in), nil
}

// updateV3 updates an instance for the Nacos 3 console API, in which ephemeral defaults to false.
func (h *instanceHandlers) updateV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	r := parseRegistrationV2(q, &f, false)
	if f.Err != nil {
		return nil, f.Err
	}
	return okV2(h.Naming.Update(q.Context(), &r, specifiedFields(q, &f, "enabled")))
}

// patchV3 changes only the fields that the request specifies. Nacos instead resets weight and
// enabled if they are omitted.
func (h *instanceHandlers) patchV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	r := parseRegistrationV2(q, &f, true)
	if err := cmp.Or(f.Err, naming.CheckWeight(r.Weight)); err != nil {
		return nil, err
	}
	p := naming.Patch{Key: r.Key, IP: r.IP, Port: r.Port, Cluster: r.Cluster, Enabled: f.FlagOrNil("enabled")}
	if specifiedFields(q, &f).Weight {
		p.Weight = &r.Weight
	}
	if strings.TrimSpace(r.Metadata) != "" {
		p.Metadata = &r.Metadata
	}
	return okV2(h.Naming.Patch(q.Context(), &p))
}
