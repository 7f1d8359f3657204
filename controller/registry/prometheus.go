package registry

import (
	"net"
	"net/http"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/naming"
)

// PrometheusRoutes returns the routes that expose instances to Prometheus HTTP service discovery.
func PrometheusRoutes(d Deps) []middleware.Route {
	read := middleware.Access{Class: middleware.Client, Action: middleware.Read, Resource: middleware.NamingResource, Discovery: true, Each: true, Basic: true}
	rows := []middleware.Route{
		{Method: http.MethodGet, Path: "/prometheus", Do: prometheusTargets(d, func(*middleware.Request, naming.Key) bool { return true })},
		{Method: http.MethodGet, Path: "/prometheus/namespaceId/:ns", Do: prometheusTargets(d, func(q *middleware.Request, k naming.Key) bool {
			return k.Namespace == q.Gin.Param("ns")
		})},
		{Method: http.MethodGet, Path: "/prometheus/namespaceId/:ns/service/:svc", Do: prometheusTargets(d, func(q *middleware.Request, k naming.Key) bool {
			return k.Namespace == q.Gin.Param("ns") && k.Service == q.Gin.Param("svc")
		})},
	}
	for i := range rows {
		rows[i].Access = read
	}
	return middleware.DeclareSafe(safeParams, d.withDefaults(dialect.V1, rows))
}

// target is an instance in the format of Prometheus HTTP service discovery.
type target struct {
	Targets []string          `json:"targets"`
	Labels  map[string]string `json:"labels"`
}

// prometheusTargets lists the instances of the services that match and that the caller may read.
func prometheusTargets(d Deps, match func(*middleware.Request, naming.Key) bool) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		all := []target{}
		for _, v := range d.Naming.Views(func(k naming.Key) bool { return match(q, k) && q.Sees(k.Resource()) && !d.isHidden(q, k) }) {
			for _, i := range v.Instances {
				all = append(all, targetOf(v.Key, i))
			}
		}
		b, err := dialect.JSON(all)
		return middleware.Raw{ContentType: middleware.JSONUTF8, Body: b}, err
	}
}

func targetOf(k naming.Key, i *naming.Instance) target {
	labels := map[string]string{"__meta_clusterName": i.Cluster}
	for p := range i.Metadata.All {
		labels[labelName(p.Name)] = p.Value
	}
	// These come last, so that an instance cannot pose as another service through its metadata.
	labels["__meta_namespaceId"] = k.Namespace
	labels["__meta_groupName"] = k.Group
	labels["__meta_serviceName"] = k.Service
	return target{[]string{net.JoinHostPort(i.IP, strconv.Itoa(int(i.Port)))}, labels}
}

// labelName converts a metadata key to a valid Prometheus label name. Prometheus rejects the whole
// response if any label name contains characters other than letters, digits and underscores.
func labelName(s string) string {
	name := strings.Map(func(r rune) rune {
		if r == '_' || (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') || (r >= '0' && r <= '9') {
			return r
		}
		return '_'
	}, s)
	if name == "" || (name[0] >= '0' && name[0] <= '9') {
		return "_" + name
	}
	return name
}
