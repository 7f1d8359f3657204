package form

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/console/lists"
	"github.com/pharos-registry/pharos/service/naming"
)

// ServiceKey returns the service named by a v1 request. The group comes from a serviceName of the
// form group@@service, or else from groupName.
func (f *Form) ServiceKey() naming.Key { return f.parseServiceKey(f.Required("serviceName")) }

// DeclaredServiceKey returns the service named by a v1 request, and reports a missing serviceName
// as a MissingError. The group comes from a serviceName of the form group@@service, or else from
// groupName.
func (f *Form) DeclaredServiceKey() naming.Key {
	return f.parseServiceKey(strings.TrimSpace(f.Declared("serviceName", "String")))
}

func (f *Form) parseServiceKey(name string) naming.Key {
	k := naming.Key{Namespace: f.Namespace()}
	if name == "" {
		f.Keep(service.Errorf(service.BadParam, "Param 'serviceName' is illegal, it should be format as 'groupName@@serviceName'").
			Because("required").At("serviceName"))
		return k
	}
	if !strings.Contains(name, "@@") {
		k.Group, k.Service = f.Optional("groupName", naming.DefaultGroup), name
		return k
	}
	var err error
	if k.Group, k.Service, err = naming.ParseGrouped(name); err != nil {
		f.Keep(err)
	}
	return k
}

// ServiceKeyV2 returns the service named by a v2 request. The group always comes from groupName. If
// serviceName contains "@@", only the part before the "@@" is used.
func (f *Form) ServiceKeyV2() naming.Key {
	name := f.Field("serviceName", "String")
	name, _, _ = strings.Cut(name, "@@")
	return naming.Key{Namespace: f.Namespace(), Group: f.Optional("groupName", naming.DefaultGroup), Service: name}
}

// BoundServiceKey returns the service named by a v2 request, and reports a missing serviceName as a
// MissingError. The group always comes from groupName.
func (f *Form) BoundServiceKey() naming.Key {
	f.Declared("serviceName", "String")
	if f.Err != nil {
		return naming.Key{}
	}
	return f.ServiceKeyV2()
}

// GroupedServiceKey returns the service for the few v2 requests that name it as group@@service.
func (f *Form) GroupedServiceKey() naming.Key {
	name := f.Declared("serviceName", "String")
	if f.Err != nil {
		return naming.Key{}
	}
	k := naming.Key{Namespace: f.Namespace()}
	var err error
	if k.Group, k.Service, err = naming.ParseGrouped(strings.TrimSpace(name)); err != nil {
		f.Keep(err)
	}
	return k
}

// Namespace returns the namespace of a naming request. It defaults to the public namespace.
func (f *Form) Namespace() string { return f.Optional("namespaceId", naming.DefaultNamespace) }

// Tenant returns the namespace of a config request, or "" for the public namespace. It must read
// the same parameters, in the same order, as authorization does.
func Tenant(q *middleware.Request) string {
	v := q.Params.Get("namespaceId")
	if strings.TrimSpace(v) == "" {
		v = q.Params.Get("tenant")
	}
	return config.Namespace(v)
}

// TenantFilter returns the namespace to filter a config list by, or nil for all namespaces.
func (f *Form) TenantFilter() *string {
	if f.Text("namespaceId") == "" {
		return nil
	}
	ns := Tenant(f.q)
	return &ns
}

// ConfigKey returns the config named by a v1 or v2 request.
func (f *Form) ConfigKey() config.Key {
	return config.Key{Tenant: Tenant(f.q), DataID: f.Declared("dataId", "String"), Group: f.Declared("group", "String")}
}

// ConfigKeyV3 returns the config named by a v3 request.
func (f *Form) ConfigKeyV3() config.Key {
	return config.Key{Tenant: Tenant(f.q), Group: f.FullText("groupName"), DataID: f.FullText("dataId")}
}

// StoredConfigKey returns the config named by a v3 request. The error is Err if that is set, and
// otherwise the result of validating the key. Any name that is stored in configs is valid.
func (f *Form) StoredConfigKey(configs *config.Service) (config.Key, error) {
	k := f.ConfigKeyV3()
	if f.Err != nil {
		return k, f.Err
	}
	return k, configs.CheckKey(k)
}

// CheckConfigNames validates group and the request's namespace and data ID against the Nacos limits,
// unless they name something that is stored in configs.
func CheckConfigNames(q *middleware.Request, configs *config.Service, group string) error {
	p := &q.Params
	ns := cmp.Or(p.Get("namespaceId"), p.Get("tenant"), p.Get("namespace"))
	if err := legal.ConfigKey(ns, p.Get("dataId"), group); err != nil {
		return configs.UnlessStored(config.Key{Tenant: Tenant(q), Group: group, DataID: p.Get("dataId")}, err)
	}
	return nil
}

// ConfigFilter returns the filter for the console's config list.
func (f *Form) ConfigFilter() lists.ConfigFilter {
	c := lists.ConfigFilter{
		Any: f.Search("q"), DataID: f.Search("dataId"), Group: f.Search("groupName"), App: f.Search("appName"), Desc: f.Search("desc"), User: f.Search("user"),
		Types: service.Items(f.Text("type")), Tags: service.Items(f.Text("tags")), Content: []byte(f.Text("content")), After: f.Millis("changedAfter"), State: f.Text("state"),
	}
	if len(c.Content) > maxSearchBytes {
		f.Keep(service.Errorf(service.BadParam, "content is longer than %d bytes", maxSearchBytes).
			Because("too_many_bytes", "limit", maxSearchBytes).At("content"))
	}
	if !slices.Contains([]string{"", lists.ConfigGray, lists.ConfigListened, lists.ConfigBehind}, c.State) {
		f.Keep(service.Errorf(service.BadParam, "state must be gray, listened or behind").Because("one_of", "values", "gray, listened, behind").At("state"))
	}
	return c
}

// InstanceFilter returns the filter for the console's instance list.
func (f *Form) InstanceFilter() lists.InstanceFilter {
	c := lists.InstanceFilter{
		Namespace: f.Namespace(), Service: f.Text("serviceName"), Group: f.Text("groupName"), Cluster: f.Text("clusterName"),
		Health: f.Text("health"), Enabled: f.Text("enabled"), Metadata: f.Text("metadata"), Any: f.Search("q"), IP: f.Search("ip"),
		Host: f.Text("host"), All: f.AllNamespaces(),
	}
	if !slices.Contains([]string{"", "healthy", "unhealthy"}, c.Health) {
		f.Keep(service.Errorf(service.BadParam, "health must be healthy or unhealthy").Because("one_of", "values", "healthy, unhealthy").At("health"))
	}
	if !slices.Contains([]string{"", "true", "false"}, c.Enabled) {
		f.Keep(service.Errorf(service.BadParam, "enabled must be true or false").Because("not_boolean").At("enabled"))
	}
	return c
}

// ServiceFilter returns the filter for the console's service list.
func (f *Form) ServiceFilter() lists.ServiceFilter {
	c := lists.ServiceFilter{
		Namespace: f.Namespace(), All: f.AllNamespaces(), Any: f.Search("q"), Group: f.Search("groupName"), Kind: f.Text("kind"), Metadata: f.Text("metadata"), State: f.Text("state"),
	}
	if err := lists.CheckServiceState(c.State); err != nil {
		f.Keep(err)
	}
	return c
}
