package registry

import (
	"slices"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

func (h *serviceHandlers) createV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	s := parseSpecV2(q, &f)
	if f.Err != nil {
		return nil, f.Err
	}
	return okV2(h.Naming.CreateService(q.Context(), &s))
}

func (h *serviceHandlers) updateV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	s := parseSpecV2(q, &f)
	if f.Err != nil {
		return nil, f.Err
	}
	return okV2(h.Naming.UpdateService(q.Context(), &s))
}

func (h *serviceHandlers) removeV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.BoundServiceKey()
	if f.Err != nil {
		return nil, f.Err
	}
	return okV2(h.Naming.DeleteService(q.Context(), k))
}

// serviceDetail is a service in the v2 API.
type serviceDetail struct {
	Namespace string                   `json:"namespace"`
	Name      string                   `json:"serviceName"`
	Group     string                   `json:"groupName"`
	Clusters  map[string]clusterDetail `json:"clusterMap"`
	Metadata  *naming.Metadata         `json:"metadata"`
	Threshold service.Float            `json:"protectThreshold"`
	Selector  naming.Selector          `json:"selector"`
	Ephemeral bool                     `json:"ephemeral"`
}

type clusterDetail struct {
	Name     string           `json:"clusterName"`
	Checker  naming.Checker   `json:"healthChecker"`
	Metadata *naming.Metadata `json:"metadata"`
	Hosts    *string          `json:"hosts"` // always null
}

func (h *serviceHandlers) serviceV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.BoundServiceKey()
	if f.Err != nil {
		return nil, f.Err
	}
	v, err := h.requireService(k)
	if err != nil {
		return nil, err
	}
	out := serviceDetail{
		k.Namespace, k.Service, k.Group,
		map[string]clusterDetail{},
		dialect.Metadata(v.Metadata()),
		service.Float(v.Threshold()), v.Selector(), v.Ephemeral,
	}
	for _, name := range v.Clusters() {
		c := shownCluster(q, v, name)
		out.Clusters[name] = clusterDetail{Name: name, Checker: c.Checker, Metadata: dialect.Metadata(c.Metadata)}
	}
	return out, nil
}

// maxNamesPerPage is the maximum page size of the v2 service list.
const maxNamesPerPage = 500

func (h *serviceHandlers) listV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	pageNo, size := f.Integer("pageNo", 1), min(f.Integer("pageSize", 20), maxNamesPerPage)
	namespace, group := f.Namespace(), f.Optional("groupName", naming.DefaultGroup)
	if f.Err != nil {
		return nil, f.Err
	}
	count, names, err := h.namesPage(q, namespace, group, pageNo, size)
	if err != nil {
		return nil, err
	}
	return struct {
		Count    int      `json:"count"`
		Services []string `json:"services"`
	}{count, slices.Clip(names)}, nil
}
