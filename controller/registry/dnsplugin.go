package registry

import (
	"net/http"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/naming"
)

// PluginRoutes returns the two Nacos 1.x routes that the original CoreDNS plugin calls. A "dom" is
// a service in the default group.
func PluginRoutes(d Deps) []middleware.Route {
	access := clientRead
	access.Each = true
	p, closed := &pluginHandlers{d}, v1Precheck(d.Naming)
	return middleware.DeclareSafe(safeParams, d.withDefaults(dialect.V1, []middleware.Route{
		{Method: http.MethodGet, Path: "/v1/ns/api/allDomNames", Access: access, Gate: closed, Do: p.listNames},
		{Method: http.MethodGet, Path: "/v1/ns/api/srvIPXT", Access: access, Gate: closed, Lookup: pluginLookup, Do: p.listHosts},
	}))
}

type pluginHandlers struct{ Deps }

// pluginPollMillis is the polling interval sent to the plugin. The plugin receives no pushes,
// because it cannot parse the 2.x format.
const pluginPollMillis = 1000

// isFromPlugin reports whether the request comes from the CoreDNS plugin. It also checks
// Client-Version, because the plugin sends Go's default User-Agent.
func isFromPlugin(q *middleware.Request) bool {
	return strings.HasPrefix(q.Header("Client-Version"), "Nacos-DNS") || strings.HasPrefix(form.Agent(q), "Nacos-DNS")
}

func (p *pluginHandlers) listNames(q *middleware.Request) (any, error) {
	doms, count := map[string][]string{}, 0
	for _, k := range p.Naming.Names("") {
		if k.Group == naming.DefaultGroup && q.Sees(k.Resource()) && !p.isHidden(q, k) {
			doms[k.Namespace] = append(doms[k.Namespace], k.Service)
			count++
		}
	}
	if public := doms[naming.DefaultNamespace]; isFromPlugin(q) { // the plugin does not support namespaces
		return map[string]any{"count": len(public), "doms": dialect.NotNull(public)}, nil
	}
	return map[string]any{"count": count, "doms": doms}, nil
}

// pluginHost is an instance in the Nacos 1.x list format.
type pluginHost struct {
	IP        string            `json:"ip"`
	Port      uint16            `json:"port"`
	Valid     bool              `json:"valid"`
	Healthy   bool              `json:"healthy"`
	Marked    bool              `json:"marked"`
	ID        string            `json:"instanceId"`
	Metadata  map[string]string `json:"metadata"`
	Enabled   bool              `json:"enabled"`
	Weight    float64           `json:"weight"`
	Cluster   string            `json:"clusterName"`
	Service   string            `json:"serviceName"`
	Ephemeral bool              `json:"ephemeral"`
}

func pluginKey(f *form.Form) naming.Key {
	return naming.Key{Namespace: f.Namespace(), Group: naming.DefaultGroup, Service: f.Required("dom")}
}

// pluginLookup is the Route.Lookup of the plugin's instance list. It skips callers without read
// permission, whom the handler denies anyway, so that they learn nothing about intentions.
func pluginLookup(q *middleware.Request) (naming.Key, bool) {
	k, ok := newLookup(pluginKey)(q)
	return k, ok && q.Sees(k.Resource())
}

func (p *pluginHandlers) listHosts(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := pluginKey(&f)
	clusters, healthyOnly := f.Optional("clusters", ""), f.IsTrue("healthyOnly", false)
	f.Keep(q.MayRequested(k.Resource(), auth.Read))
	f.Keep(p.Naming.Known(k))
	if f.Err != nil {
		return nil, f.Err
	}
	p.recordQuery(q, k, f.Optional("clientIP", ""), "")
	v := p.Naming.View(k)
	selected, _ := v.Select(clusters, healthyOnly, f.Optional("clientIP", ""), p.Naming.Labels())
	hosts := []pluginHost{}
	for _, in := range selected {
		// The plugin panics on a list that has only unusable hosts, but keeps its previous list if
		// the new one is empty.
		if isFromPlugin(q) && !in.Serving() {
			continue
		}
		hosts = append(hosts, pluginHost{
			IP: in.IP, Port: in.Port, Valid: in.Healthy, Healthy: in.Healthy, ID: in.ID(v.Grouped), Metadata: in.Metadata.Map(),
			Enabled: in.Enabled, Weight: in.Weight, Cluster: in.Cluster, Service: k.Service, Ephemeral: in.Ephemeral,
		})
	}
	return map[string]any{
		"dom": k.Service, "name": v.Grouped, "hosts": hosts, "clusters": clusters, "metadata": v.Metadata().Map(),
		"cacheMillis": pluginPollMillis, "lastRefTime": q.Arrived.UnixMilli(), "checksum": "", "useSpecifiedURL": false, "env": f.Optional("env", ""),
	}, nil
}
