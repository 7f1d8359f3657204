package registry

import (
	"math"
	"slices"
	"strconv"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/naming"
)

// serviceHandlers serves service management and queries.
type serviceHandlers struct{ Deps }

// parseThreshold parses a protection threshold, and reports whether it is a finite number.
func parseThreshold(s string) (float32, bool) {
	n, err := strconv.ParseFloat(s, 32)
	return float32(n), err == nil && !math.IsNaN(n) && !math.IsInf(n, 0)
}

func (h *serviceHandlers) create(q *middleware.Request) (any, error) {
	f := form.Of(q)
	s := naming.Spec{Key: f.DeclaredServiceKey(), Metadata: f.Optional("metadata", ""), Selector: f.Optional("selector", "")}
	var ok bool
	if s.Threshold, ok = parseThreshold(f.Optional("protectThreshold", "0")); !ok {
		f.Keep(service.Errorf(service.BadParam, "For input string: \"%s\"", f.Optional("protectThreshold", "")).Because("not_number").At("protectThreshold"))
	}
	if f.Err != nil {
		return nil, f.Err
	}
	return okV1(q, h.Naming.CreateService(q.Context(), &s))
}

func (h *serviceHandlers) update(q *middleware.Request) (any, error) {
	f := form.Of(q)
	s := naming.Spec{Key: f.ServiceKey(), Metadata: f.Optional("metadata", ""), Selector: f.Optional("selector", "")}
	if n, ok := parseThreshold(f.Required("protectThreshold")); ok { // an invalid number is treated as 0
		s.Threshold = n
	}
	if f.Err != nil {
		return nil, f.Err
	}
	return okV1(q, h.Naming.UpdateService(q.Context(), &s))
}

func (h *serviceHandlers) remove(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.DeclaredServiceKey()
	if f.Err != nil {
		return nil, f.Err
	}
	return okV1(q, h.Naming.DeleteService(q.Context(), k))
}

// serviceV1 is the response of GET /v1/ns/service.
type serviceV1 struct {
	Namespace string           `json:"namespaceId"`
	Group     string           `json:"groupName"`
	Name      string           `json:"name"`
	Threshold service.Float    `json:"protectThreshold"`
	Metadata  *naming.Metadata `json:"metadata"`
	Selector  naming.Selector  `json:"selector"`
	Clusters  []clusterV1      `json:"clusters"`
}

type clusterV1 struct {
	Name     string           `json:"name"`
	Checker  naming.Checker   `json:"healthChecker"`
	Metadata *naming.Metadata `json:"metadata"`
}

// requireService returns the view of a service, or an error if it does not exist.
func (h *serviceHandlers) requireService(k naming.Key) (*naming.View, error) {
	v := h.Naming.View(k)
	if !v.Exists {
		return nil, service.Errorf(service.ServiceMissing, "service not found, namespace: %s, serviceName: %s", k.Namespace, v.Grouped).
			Because("service_missing")
	}
	return v, nil
}

// shownCluster returns a cluster's settings for a response. The health check's secrets are masked
// unless the caller may change the check.
func shownCluster(q *middleware.Request, v *naming.View, name string) naming.Cluster {
	c, _ := v.Meta.Cluster(name)
	if !q.MayManage(v.Key.Resource(), auth.Write) {
		c.Checker = c.Checker.Masked()
	}
	return c
}

func (h *serviceHandlers) service(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.DeclaredServiceKey()
	if f.Err != nil {
		return nil, f.Err
	}
	v, err := h.requireService(k)
	if err != nil {
		return nil, err
	}
	out := serviceV1{k.Namespace, k.Group, k.Service, service.Float(v.Threshold()), dialect.Metadata(v.Metadata()), v.Selector(), []clusterV1{}}
	for _, name := range v.Clusters() {
		c := shownCluster(q, v, name)
		out.Clusters = append(out.Clusters, clusterV1{name, c.Checker, dialect.Metadata(c.Metadata)})
	}
	return out, nil
}

// pageBounds returns the slice bounds of a page, following the Nacos pagination rules for service
// names. A page number under 1 selects the first page, a page past the end is empty, and a negative size
// is an error.
func pageBounds(total, pageNo, size int) (from, to int, err error) {
	start := max(int64(pageNo)-1, 0) * int64(size)
	if size < 0 {
		start = 0
	}
	end := min(start+int64(size), int64(total))
	if start >= int64(total) && size >= 0 {
		return 0, 0, nil
	}
	if start > end {
		return 0, 0, service.Errorf(service.BadParam, "fromIndex(%d) > toIndex(%d)", start, end)
	}
	return int(start), int(end), nil
}

// namesPage returns one page of the service names in a group, and their total number.
func (h *serviceHandlers) namesPage(q *middleware.Request, namespace, group string, pageNo, size int) (int, []string, error) {
	// Fetch the names only up to the end of the page, which is computed as if the list had no end.
	_, end, _ := pageBounds(math.MaxInt32, pageNo, size) // the second call reports any error
	names, total := h.Naming.FirstNames(namespace, group, end, h.Intentions.Hidden(namespace, group, q.Caller()))
	from, to, err := pageBounds(len(names), pageNo, size)
	if err != nil {
		return 0, nil, err
	}
	return total, names[from:to], nil
}

func (h *serviceHandlers) list(q *middleware.Request) (any, error) {
	f := form.Of(q)
	pageNo, size := form.Number(f.Required("pageNo")), form.Number(f.Required("pageSize"))
	namespace, group := f.Namespace(), f.Optional("groupName", naming.DefaultGroup)
	if f.Err != nil {
		return nil, f.Err
	}
	count, names, err := h.namesPage(q, namespace, group, pageNo, size)
	return struct {
		Count int      `json:"count"`
		Doms  []string `json:"doms"`
	}{count, names}, err
}

func (h *serviceHandlers) searchNames(q *middleware.Request) (any, error) {
	f := form.Of(q)
	namespace, re := f.Optional("namespaceId", ""), f.Pattern("expr")
	if f.Err != nil {
		return nil, f.Err
	}
	names := map[string][]string{}
	if namespace != "" {
		names[namespace] = []string{}
	}
	count := 0
	for _, k := range h.Naming.Names(namespace) {
		if g := k.Grouped(); re.MatchString(g) && q.Sees(k.Resource()) && !h.isHidden(q, k) {
			names[k.Namespace] = append(names[k.Namespace], g)
			count++
		}
	}
	return map[string]any{"META-INF/services": names, "count": count}, nil
}

// subscriberV1 is a subscriber in the v1 API.
type subscriberV1 struct {
	Address   string `json:"addrStr"`
	Agent     string `json:"agent"`
	App       string `json:"app"`
	IP        string `json:"ip"`
	Port      uint16 `json:"port"`
	Namespace string `json:"namespaceId"`
	Service   string `json:"serviceName"`
	Cluster   string `json:"cluster"`
}

// listSubscribers lists the subscribers of services whose group and name contain the requested
// group and name.
func (h *serviceHandlers) listSubscribers(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.ServiceKey()
	pageNo, size := f.Int("pageNo", 1), f.Int("pageSize", 1000)
	allNodes := f.IsTrue("aggregation", true)
	if f.Err != nil {
		return nil, f.Err
	}
	all, nodes := h.Naming.SubscribersLike(q.Context(), k, allNodes)
	dialect.WarnIfPartial(q, nodes)
	found := slices.DeleteFunc(all, func(s naming.Subscriber) bool { return !q.Sees(s.Key.Resource()) })
	out := []subscriberV1{}
	if from, to, err := pageBounds(len(found), pageNo, size); err == nil {
		for _, s := range found[from:to] {
			addr := s.IP
			if s.Port != 0 {
				addr = naming.Address(s.IP, s.Port)
			}
			out = append(out, subscriberV1{addr, s.Agent, s.App, s.IP, s.Port, s.Key.Namespace, s.Key.Grouped(), s.Clusters})
		}
	}
	return map[string]any{"subscribers": out, "count": len(found)}, nil
}

func selectorTypes(*middleware.Request) (any, error) {
	return dialect.RestOK([]string{"none", "label"}), nil
}
