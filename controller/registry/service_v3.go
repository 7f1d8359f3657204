package registry

import (
	"encoding/json"
	"math"
	"net/http"
	"strconv"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// quotedService formats a service as Nacos does in error messages.
func quotedService(k naming.Key, ephemeral bool) string {
	return "Service{namespace='" + naming.Quote(k.Namespace) + "', group='" + naming.Quote(k.Group) + "', name='" + naming.Quote(k.Service) +
		"', ephemeral=" + strconv.FormatBool(ephemeral) + ", revision=0}"
}

func (h *serviceHandlers) updateV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	s := parseSpecV2(q, &f)
	if f.Err != nil {
		return nil, f.Err
	}
	err := h.Naming.UpdateService(q.Context(), &s)
	if service.Is(err, service.ServiceMissing) {
		missing := dialect.WireOf(service.ServiceMissing)
		missing.Status = http.StatusNotFound
		return nil, dialect.Recoded(missing, service.Errorf(service.NotFound, "service %s is not exist.", quotedService(s.Key, true)).Because("service_missing"))
	}
	return okV2(err)
}

// serviceDetailV3 is a service in the v3 API.
type serviceDetailV3 struct {
	Namespace string                     `json:"namespaceId"`
	Name      string                     `json:"serviceName"`
	Group     string                     `json:"groupName"`
	Clusters  map[string]clusterDetailV3 `json:"clusterMap"`
	Metadata  *naming.Metadata           `json:"metadata"`
	Threshold service.Float              `json:"protectThreshold"`
	Selector  naming.Selector            `json:"selector"`
	Ephemeral bool                       `json:"ephemeral"`
}

type clusterDetailV3 struct {
	Name            string           `json:"clusterName"`
	Checker         naming.Checker   `json:"healthChecker"`
	CheckPort       int              `json:"healthyCheckPort"`
	UseInstancePort bool             `json:"useInstancePortForCheck"`
	Metadata        *naming.Metadata `json:"metadata"`
	Hosts           *string          `json:"hosts"` // always null
}

// requireServiceV3 returns the view of a service, or the v3 error if it does not exist.
func requireServiceV3(n *naming.Service, k naming.Key) (*naming.View, error) {
	v := n.View(k)
	if !v.Exists {
		return nil, dialect.NotFoundV3("service " + naming.Quote(v.Grouped) + " is not found!")
	}
	return v, nil
}

// serviceV3 returns a handler that describes a service. The find function looks up the service and
// determines the not-found error.
func (h *serviceHandlers) serviceV3(find func(naming.Key) (*naming.View, error)) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		f := form.Of(q)
		k := f.ServiceKeyV2()
		if f.Err != nil {
			return nil, f.Err
		}
		v, err := find(k)
		if err != nil {
			return nil, err
		}
		out := serviceDetailV3{
			k.Namespace, k.Service, k.Group, map[string]clusterDetailV3{}, dialect.Metadata(v.Metadata()), service.Float(v.Threshold()), v.Selector(), v.Ephemeral,
		}
		for _, name := range v.Clusters() {
			c := shownCluster(q, v, name)
			out.Clusters[name] = clusterDetailV3{Name: name, Checker: c.Checker, CheckPort: c.CheckPort, UseInstancePort: c.UseInstancePort, Metadata: dialect.Metadata(c.Metadata)}
		}
		return out, nil
	}
}

func (h *serviceHandlers) removeV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.ServiceKeyV2()
	if f.Err != nil {
		return nil, f.Err
	}
	return okV2(h.Naming.DeleteService(q.Context(), k))
}

// listV3 returns a handler that lists services. If withInstances=true, it formats each service with
// detailView.
func (h *serviceHandlers) listV3(detailView func(*naming.View) any) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		f := form.Of(q)
		pageNo, size := f.Page()
		full := f.Flag("withInstances", false)
		_, end := dialect.Window(math.MaxInt32, pageNo, size)
		all, total := h.findServices(q, &f, "ignoreEmptyService", end)
		if f.Err != nil {
			return nil, f.Err
		}
		from, to := dialect.Window(len(all), pageNo, size)
		return dialect.PageOf(int64(total), pageNo, size, h.views(all[from:to]), func(v **naming.View) any {
			if full {
				return detailView(*v)
			}
			return newServiceRow(*v)
		}), nil
	}
}

// newAdminServiceView formats a service with its instances as the Nacos admin API does, leaving most other
// fields at their defaults.
func newAdminServiceView(v *naming.View) any {
	hosts := map[string][]json.RawMessage{}
	for _, in := range v.Instances {
		hosts[in.Cluster] = append(hosts[in.Cluster], v.JSON(in))
	}
	clusters := map[string]any{}
	for name, all := range hosts {
		clusters[name] = map[string]any{"clusterName": nil, "healthChecker": nil, "healthyCheckPort": 80, "useInstancePortForCheck": true, "metadata": nil, "hosts": all}
	}
	return map[string]any{
		"namespaceId": nil, "serviceName": v.Key.Service, "groupName": v.Key.Group, "clusterMap": clusters, "metadata": dialect.Metadata(v.Metadata()),
		"protectThreshold": service.Float(0), "selector": nil, "ephemeral": nil,
	}
}

// subscriberV3 is a subscriber of a service.
type subscriberV3 struct {
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	Service   string `json:"serviceName"`
	IP        string `json:"ip"`
	Port      uint16 `json:"port"`
	Agent     string `json:"agent"`
	App       string `json:"appName"`
	Address   string `json:"address"`
	Account   string `json:"account,omitempty"` // only for the console, because Nacos has no such field
}

func (h *serviceHandlers) listSubscribersV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.ServiceKeyV2()
	pageNo, size := f.Page()
	allNodes := f.IsTrue("aggregation", true)
	if f.Err != nil {
		return nil, f.Err
	}
	all, nodes := h.Naming.SubscribersOf(q.Context(), k, allNodes)
	dialect.WarnIfPartial(q, nodes)
	from, to := dialect.Window(len(all), pageNo, size)
	rows := []subscriberV3{}
	for _, s := range all[from:to] {
		if !middleware.FromConsole(q) {
			s.Account = ""
		}
		rows = append(rows, subscriberV3{k.Namespace, k.Group, k.Service, s.IP, s.Port, s.Agent, s.App, naming.Address(s.IP, s.Port), s.Account})
	}
	return dialect.NewPage(len(all), pageNo, size, rows), nil
}

func selectorTypesV3(*middleware.Request) (any, error) { return []string{"label", "none"}, nil }

func (h *serviceHandlers) updateClusterV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	r := naming.ClusterSpec{Key: f.ServiceKeyV2(), Cluster: f.Field("clusterName", "String")}
	f.Field("checkPort", "Integer")
	f.Field("useInstancePort4Check", "Boolean")
	r.CheckPort, r.UseInstancePort = f.Integer("checkPort", 0), f.Flag("useInstancePort4Check", false)
	r.Checker, r.Metadata = f.Field("healthChecker", "String"), f.Optional("metadata", "")
	if f.Err != nil {
		return nil, f.Err
	}
	return okV2(h.Naming.UpdateCluster(q.Context(), &r))
}
