package naming

import (
	"strconv"
	"strings"
	"unique"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/records"
)

// Defaults for names that a request omits.
const (
	DefaultNamespace = "public"
	DefaultGroup     = "DEFAULT_GROUP"
	DefaultCluster   = "DEFAULT"
)

// groupSeparator joins the group and the service name in a grouped name.
const groupSeparator = "@@"

// Key identifies a service.
type Key struct{ Namespace, Group, Service string }

// Grouped returns the name that clients use, group@@service.
func (k Key) Grouped() string { return k.Group + groupSeparator + k.Service }

// Resource returns the resource that permission checks use for the service.
func (k Key) Resource() auth.Resource {
	return auth.Resource{Namespace: k.Namespace, Group: k.Group, Kind: auth.Naming, Name: k.Service}
}

// Record returns the record key of the service.
func (k Key) Record() records.Key {
	return records.Key{Namespace: k.Namespace, Group: k.Group, Name: k.Service}
}

// KeyOf converts a record key to a service key.
func KeyOf(k records.Key) Key { return Key{Namespace: k.Namespace, Group: k.Group, Service: k.Name} }

// clone returns a copy of k that shares no memory with the request. It interns the namespace and
// group.
func (k Key) clone() Key {
	return Key{
		Namespace: unique.Make(k.Namespace).Value(),
		Group:     unique.Make(k.Group).Value(),
		Service:   strings.Clone(k.Service),
	}
}

// Nacos's error messages for malformed grouped names.
const (
	msgNotGrouped = "Param 'serviceName' is illegal, it should be format as 'groupName@@serviceName'"
	msgNoGroup    = "Param 'serviceName' is illegal, groupName can't be empty"
)

// ParseGrouped splits group@@service. Like Nacos, it ignores a third part.
func ParseGrouped(name string) (group, svc string, err error) {
	group, svc, ok := strings.Cut(name, groupSeparator)
	if !ok || svc == "" {
		return "", "", service.Errorf(service.BadParam, msgNotGrouped).Because("format", "example", "GROUP@@NAME").At("serviceName")
	}
	svc, _, _ = strings.Cut(svc, groupSeparator)
	if group == "" {
		return "", "", service.Errorf(service.BadParam, msgNoGroup).Because("format", "example", "GROUP@@NAME").At("serviceName")
	}
	return group, svc, nil
}

// ParseKey parses namespace##group@@service. The namespace is optional.
func ParseKey(text string) (k Key, err error) {
	k.Namespace = DefaultNamespace
	if ns, rest, ok := strings.Cut(text, "##"); ok {
		k.Namespace, text = ns, rest
	}
	k.Group, k.Service, err = ParseGrouped(text)
	return k, err
}

// Address returns ip:port.
func Address(ip string, port uint16) string { return ip + ":" + strconv.Itoa(int(port)) }
