package registry

import (
	"encoding/json"
	"math"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/naming"
)

// catalogCluster is a cluster in the Nacos catalog API.
type catalogCluster struct {
	Service         string           `json:"serviceName"`
	Name            string           `json:"name"`
	Checker         naming.Checker   `json:"healthChecker"`
	Port            int              `json:"defaultPort"` // always 80
	CheckPort       int              `json:"defaultCheckPort"`
	UseInstancePort bool             `json:"useIPPort4Check"`
	Metadata        *naming.Metadata `json:"metadata"`
}

type catalogServiceInfo struct {
	Name      string           `json:"name"`
	Group     string           `json:"groupName"`
	Threshold service.Float    `json:"protectThreshold"`
	Selector  naming.Selector  `json:"selector"`
	Metadata  *naming.Metadata `json:"metadata"`
}

// catalogView returns the view of a service, or the catalog API's error if it does not exist.
func (h *serviceHandlers) catalogView(k naming.Key) (*naming.View, error) {
	v := h.Naming.View(k)
	if !v.Exists {
		return nil, service.Errorf(service.NotFound, "service %s is not found!", v.Grouped).Because("service_missing")
	}
	return v, nil
}

func (h *serviceHandlers) catalogService(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.DeclaredServiceKey()
	if f.Err != nil {
		return nil, f.Err
	}
	v, err := h.catalogView(k)
	if err != nil {
		return nil, err
	}
	clusters := []catalogCluster{}
	for _, name := range v.Clusters() {
		c := shownCluster(q, v, name)
		clusters = append(clusters, catalogCluster{v.Grouped, name, c.Checker, 80, c.CheckPort, c.UseInstancePort, dialect.Metadata(c.Metadata)})
	}
	return map[string]any{
		"service":  catalogServiceInfo{k.Service, k.Group, service.Float(v.Threshold()), v.Selector(), dialect.Metadata(v.Metadata())},
		"clusters": clusters,
	}, nil
}

func (h *serviceHandlers) catalogInstances(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, cluster := f.DeclaredServiceKey(), f.Declared("clusterName", "String")
	pageNo, size := int(f.DeclaredInt("pageNo", "int")), int(f.DeclaredInt("pageSize", "int"))
	if f.Err != nil {
		return nil, f.Err
	}
	v, err := h.catalogView(k)
	if err != nil {
		return nil, err
	}
	var all []*naming.Instance
	for _, in := range v.Instances {
		if in.Cluster == cluster {
			all = append(all, in)
		}
	}
	if len(all) == 0 {
		return nil, service.Errorf(service.NotFound, "cluster %s is not found!", cluster).Because("missing")
	}
	from, to := dialect.Window(len(all), pageNo, size)
	return map[string]any{"list": v.List(all[from:to]), "count": len(all)}, nil
}

// serviceRow is a row in the Nacos console's service table.
type serviceRow struct {
	Name     string `json:"name"`
	Group    string `json:"groupName"`
	Clusters int    `json:"clusterCount"`
	IPs      int    `json:"ipCount"`
	Healthy  int    `json:"healthyInstanceCount"`
	Trigger  string `json:"triggerFlag"` // "true" if the protection threshold is reached
}

func newServiceRow(v *naming.View) serviceRow {
	return serviceRow{
		v.Key.Service, v.Key.Group, len(v.Clusters()), len(v.Instances), v.Healthy(), strconv.FormatBool(v.Protected()),
	}
}

// serviceWithInstances is a service and all its instances in the Nacos catalog API.
type serviceWithInstances struct {
	Namespace *string                   `json:"namespace"`
	Name      string                    `json:"serviceName"`
	Group     string                    `json:"groupName"`
	Clusters  map[string]clusterOfHosts `json:"clusterMap"`
	Metadata  *naming.Metadata          `json:"metadata"`
	Threshold service.Float             `json:"protectThreshold"` // always 0 in this response
	Selector  *string                   `json:"selector"`
	Ephemeral *bool                     `json:"ephemeral"`
}

// clusterOfHosts is a cluster and its instances in a serviceWithInstances.
type clusterOfHosts struct {
	Name     *string        `json:"clusterName"`
	Checker  *string        `json:"healthChecker"`
	Metadata *string        `json:"metadata"`
	Hosts    []hostOfTables `json:"hosts"`
}

// hostOfTables is an instance in a clusterOfHosts.
type hostOfTables struct {
	Valid    bool             `json:"valid"`
	Metadata *naming.Metadata `json:"metadata"`
	Port     uint16           `json:"port"`
	IP       string           `json:"ip"`
	Weight   service.Double   `json:"weight"`
	Enabled  bool             `json:"enabled"`
}

func newServiceWithInstances(v *naming.View) serviceWithInstances {
	out := serviceWithInstances{
		Name: v.Key.Service, Group: v.Key.Group, Clusters: map[string]clusterOfHosts{},
		Metadata: dialect.Metadata(v.Metadata()),
	}
	for _, in := range v.Instances {
		c := out.Clusters[in.Cluster]
		c.Hosts = append(c.Hosts, hostOfTables{in.Healthy, dialect.Metadata(in.Metadata), in.Port, in.IP, service.Double(in.Weight), in.Enabled})
		out.Clusters[in.Cluster] = c
	}
	return out
}

// findServices returns up to limit services that match the request and that the caller may read,
// and the total number of matches. nonEmptyParam names the flag that excludes empty services.
//
// The route's own permission check uses groupName, which a search ignores. findServices therefore
// checks each service, unless the caller may read the whole namespace and sets no pattern.
func (h *serviceHandlers) findServices(q *middleware.Request, f *form.Form, nonEmptyParam string, limit int) (first []naming.Key, total int) {
	namespace, onlyNonEmpty := f.Namespace(), f.Flag(nonEmptyParam, false)
	group, name := f.Pattern("groupNameParam"), f.Pattern("serviceNameParam")
	if f.Err != nil {
		return nil, 0
	}
	_, seesWholeNamespace := q.Viewer().SeesIn(namespace, auth.Naming)
	unfiltered := seesWholeNamespace && f.Optional("groupNameParam", "") == "" && f.Optional("serviceNameParam", "") == ""
	var all []*naming.Brief
	h.Naming.EachGrouped(namespace, func(b *naming.Brief) bool {
		if !onlyNonEmpty || b.Len() > 0 {
			all = append(all, b)
		}
		return !unfiltered || len(all) < limit // a filtered search never stops early, as it counts all matches
	})
	for _, b := range all { // match outside the lock, because the caller supplies the patterns
		if k := b.Key(); unfiltered || (name.MatchString(k.Service) && group.MatchString(k.Group) && q.Sees(k.Resource())) {
			total++
			if len(first) < limit {
				first = append(first, k)
			}
		}
	}
	if unfiltered { // the iteration stopped early, so use the totals
		sums := h.Naming.Sum(naming.Scope{Namespace: namespace})
		total = sums.Services
		if onlyNonEmpty {
			total -= sums.Empty
		}
	}
	return first, total
}

// views returns the view of each service in keys.
func (h *serviceHandlers) views(keys []naming.Key) []*naming.View {
	out := make([]*naming.View, len(keys))
	for i, k := range keys {
		out[i] = h.Naming.View(k)
	}
	return out
}

func (h *serviceHandlers) catalogServices(q *middleware.Request) (any, error) {
	f := form.Of(q)
	full := f.Flag("withInstances", false)
	pageNo, size := f.PrimitiveInt("pageNo"), f.PrimitiveInt("pageSize")
	_, end := dialect.Window(math.MaxInt32, pageNo, size)
	all, total := h.findServices(q, &f, "hasIpCount", max(end, size))
	if f.Err != nil {
		return nil, f.Err
	}
	from, to := 0, len(all)
	if total >= size { // a list shorter than one page is returned for every pageNo
		from, to = dialect.Window(len(all), pageNo, size)
	}
	if full {
		out := []serviceWithInstances{}
		for _, v := range h.views(all[from:to]) {
			out = append(out, newServiceWithInstances(v))
		}
		return out, nil
	}
	rows := []serviceRow{}
	for _, v := range h.views(all[from:to]) {
		rows = append(rows, newServiceRow(v))
	}
	return map[string]any{"count": total, "serviceList": rows}, nil
}

// catalogInstancesV2 lists the instances of all clusters. healthyOnly and enabledOnly are
// three-state filters: true, false or absent.
func (h *serviceHandlers) catalogInstancesV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.DeclaredServiceKey()
	k.Group = groupOf(q.Params.Get("serviceName"))
	pageNo, size := int(f.DeclaredInt("pageNo", "int")), int(f.DeclaredInt("pageSize", "int"))
	healthy, enabled := f.FlagOrNil("healthyOnly"), f.FlagOrNil("enabledOnly")
	if f.Err != nil {
		return nil, f.Err
	}
	v := h.Naming.View(k)
	var all []*naming.Instance
	for _, in := range v.Instances {
		if (healthy == nil || *healthy == in.Healthy) && (enabled == nil || *enabled == in.Enabled) {
			all = append(all, in)
		}
	}
	from, to := dialect.Window(len(all), pageNo, size)
	out := struct {
		Instances []json.RawMessage `json:"instances,omitempty"`
		Count     int               `json:"count"`
	}{v.List(all[from:to]), len(all)}
	return out, nil
}

// groupOf returns the group in a GROUP@@NAME service name, or the default group. The v2 catalog
// ignores the groupName parameter.
func groupOf(name string) string {
	if g, _, ok := strings.Cut(name, "@@"); ok {
		return strings.TrimSpace(g)
	}
	return naming.DefaultGroup
}

// updateCluster updates the settings of a cluster.
func (h *serviceHandlers) updateCluster(q *middleware.Request) (any, error) {
	f := form.Of(q)
	r := naming.ClusterSpec{Cluster: f.Required("clusterName")}
	r.Key = f.ServiceKey()
	r.CheckPort = form.Number(f.Required("checkPort"))
	r.UseInstancePort = form.Yes(f.Required("useInstancePort4Check"))
	r.Checker, r.Metadata = f.Required("healthChecker"), f.Optional("metadata", "")
	if f.Err != nil {
		return nil, f.Err
	}
	return okV1(q, h.Naming.UpdateCluster(q.Context(), &r))
}
