package registry

import (
	"net/http"
	"slices"
	"strconv"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

func (a *services) createV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	s := specV2Of(q, &f)
	if f.Err != nil {
		return nil, f.Err
	}
	return okV2(a.Naming.CreateService(q.Context(), &s))
}

func (a *services) updateV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	s := specV2Of(q, &f)
	if f.Err != nil {
		return nil, f.Err
	}
	return okV2(a.Naming.UpdateService(q.Context(), &s))
}

func (a *services) removeV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.BoundServiceKey()
	if f.Err != nil {
		return nil, f.Err
	}
	return okV2(a.Naming.DeleteService(q.Context(), k))
}

// serviceDetail is a service as v2 shows it.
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

func (a *services) serviceV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.BoundServiceKey()
	if f.Err != nil {
		return nil, f.Err
	}
	v, err := a.existing(k)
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
		c, _ := v.Meta.Cluster(name)
		out.Clusters[name] = clusterDetail{Name: name, Checker: c.Checker, Metadata: dialect.Metadata(c.Metadata)}
	}
	return out, nil
}

// maxNames bounds a page of names of services.
const maxNames = 500

func (a *services) listV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	pageNo, size := f.Integer("pageNo", 1), min(f.Integer("pageSize", 20), maxNames)
	namespace, group := f.Namespace(), f.Optional("groupName", naming.DefaultGroup)
	if f.Err != nil {
		return nil, f.Err
	}
	count, names, err := a.namesPage(namespace, group, pageNo, size)
	if err != nil {
		return nil, err
	}
	return struct {
		Count    int      `json:"count"`
		Services []string `json:"services"`
	}{count, slices.Clip(names)}, nil
}

// quotedService returns a service as the reference writes it in its errors.
func quotedService(k naming.Key, ephemeral bool) string {
	return "Service{namespace='" + naming.Quote(k.Namespace) + "', group='" + naming.Quote(k.Group) + "', name='" + naming.Quote(k.Service) +
		"', ephemeral=" + strconv.FormatBool(ephemeral) + ", revision=0}"
}

func (a *services) updateV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	s := specV2Of(q, &f)
	if f.Err != nil {
		return nil, f.Err
	}
	err := a.Naming.UpdateService(q.Context(), &s)
	if service.Is(err, service.ServiceMissing) {
		missing := dialect.WireOf(service.ServiceMissing)
		missing.Status = http.StatusNotFound
		return nil, dialect.Coded(missing, "service "+quotedService(s.Key, true)+" is not exist.")
	}
	return okV2(err)
}

// serviceDetailV3 is a service as v3 shows it.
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

// existingV3 returns the view of a service, or the error of v3 if it does not exist.
func existingV3(n *naming.Service, k naming.Key) (*naming.View, error) {
	v := n.View(k)
	if !v.Exists {
		return nil, dialect.NotFoundV3("service " + naming.Quote(v.Grouped) + " is not found!")
	}
	return v, nil
}

func (a *services) serviceV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.ServiceKeyV2()
	if f.Err != nil {
		return nil, f.Err
	}
	v, err := existingV3(a.Naming, k)
	if err != nil {
		return nil, err
	}
	out := serviceDetailV3{
		k.Namespace, k.Service, k.Group, map[string]clusterDetailV3{}, dialect.Metadata(v.Metadata()), service.Float(v.Threshold()), v.Selector(), v.Ephemeral,
	}
	for _, name := range v.Clusters() {
		c, _ := v.Meta.Cluster(name)
		out.Clusters[name] = clusterDetailV3{Name: name, Checker: c.Checker, CheckPort: c.CheckPort, UseInstancePort: c.UseInstancePort, Metadata: dialect.Metadata(c.Metadata)}
	}
	return out, nil
}

func (a *services) listV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	pageNo, size := f.Page()
	namespace, filled, full := f.Namespace(), f.Flag("ignoreEmptyService", false), f.Flag("withInstances", false)
	group, name := f.Pattern("groupNameParam"), f.Pattern("serviceNameParam")
	if f.Err != nil {
		return nil, f.Err
	}
	all := a.Naming.Views(func(k naming.Key) bool {
		return k.Namespace == namespace && group.MatchString(k.Group) && name.MatchString(k.Service)
	})
	if filled {
		all = slices.DeleteFunc(all, func(v *naming.View) bool { return len(v.Instances) == 0 })
	}
	from, to := dialect.Window(len(all), pageNo, size)
	if full {
		rows := []serviceWithInstances{}
		for _, v := range all[from:to] {
			rows = append(rows, withInstances(v))
		}
		return dialect.NewPage(len(all), pageNo, size, rows), nil
	}
	rows := []serviceRow{}
	for _, v := range all[from:to] {
		rows = append(rows, rowOf(v))
	}
	return dialect.NewPage(len(all), pageNo, size, rows), nil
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
}

func (a *services) subscribersV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.ServiceKeyV2()
	pageNo, size := f.Page()
	everywhere := f.IsTrue("aggregation", true)
	if f.Err != nil {
		return nil, f.Err
	}
	all := slices.DeleteFunc(a.Naming.SubscribersLike(q.Context(), k, everywhere), func(s naming.Subscriber) bool { return s.Key != k })
	from, to := dialect.Window(len(all), pageNo, size)
	rows := []subscriberV3{}
	for _, s := range all[from:to] {
		rows = append(rows, subscriberV3{k.Namespace, k.Group, k.Service, s.IP, s.Port, s.Agent, s.App, naming.Address(s.IP, s.Port)})
	}
	return dialect.NewPage(len(all), pageNo, size, rows), nil
}

func selectorTypesV3(*middleware.Request) (any, error) { return []string{"label", "none"}, nil }

func (a *services) updateClusterV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	r := naming.ClusterSpec{Key: f.ServiceKeyV2(), Cluster: f.Field("clusterName", "String")}
	f.Field("checkPort", "Integer")
	f.Field("useInstancePort4Check", "Boolean")
	r.CheckPort, r.UseInstancePort = f.Integer("checkPort", 0), f.Flag("useInstancePort4Check", false)
	r.Checker, r.Metadata = f.Field("healthChecker", "String"), f.Optional("metadata", "")
	if f.Err != nil {
		return nil, f.Err
	}
	return okV2(a.Naming.UpdateCluster(q.Context(), &r))
}
