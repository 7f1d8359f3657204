package appfile

import (
	"maps"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// allConfigs is the resource that Nacos 2.5 checks for a listener, without its namespace. Nacos takes the
// group and the data ID from parameters that neither a long poll nor a gRPC batch has.
const allConfigs = ":*:config/*"

// widenForNacos adds the permissions that Nacos 2.5 needs for the same requests. The narrow permissions
// stay, so that removing the added ones restores least privilege.
func (e *entry) widenForNacos(uses []auth.Use) {
	needed := map[auth.Permission]string{}
	for p := range e.granted {
		addNacosNeeds(needed, p)
	}
	for i := range uses {
		u := &uses[i]
		if !wasServed(u) || !e.allows(u) || u.Resource.Kind != auth.Config || u.Action != auth.Read || !isLiteral(u.Resource.Namespace) {
			continue
		}
		all := auth.Resource{Namespace: u.Resource.Namespace, Kind: auth.Config}
		needed[auth.Permission{Resource: all.String(), Action: "r"}] = "for listening on Nacos"
		if u.LongPoll { // the Python SDK sends no tenant parameter, so Nacos checks the public namespace
			needed[auth.Permission{Resource: allConfigs, Action: "r"}] = "for 1.x long polls on Nacos"
		}
	}
	for _, p := range slices.SortedFunc(maps.Keys(needed), comparePermissions) {
		if isMarked := e.granted[p] != ""; isMarked || !e.nacosAllows(p) {
			e.granted[p] = needed[p]
		}
	}
}

// addNacosNeeds adds the permissions that have the effect of p on Nacos, each with a remark.
func addNacosNeeds(needed map[auth.Permission]string, p auth.Permission) {
	parts := strings.SplitN(p.Resource, ":", 3)
	if len(parts) < 3 {
		return
	}
	namespace, group, name := parts[0], parts[1], parts[2]
	if namespace == service.PublicNamespace || namespace == "null" {
		namespace = ""
	}
	if rest, ok := strings.CutPrefix(name, auth.Discovery+"/"); ok {
		name = auth.Naming + "/" + rest
	}
	if twin := (auth.Permission{Resource: namespace + ":" + group + ":" + name, Action: p.Action}); twin != p {
		needed[twin] = "for Nacos"
	}
	if strings.HasPrefix(name, auth.Config+"/") && strings.Contains(p.Action, "r") {
		if all := (auth.Permission{Resource: namespace + allConfigs, Action: "r"}); all != p {
			needed[all] = "for listening on Nacos"
		}
	}
}

// nacosAllows reports whether the application's permissions include wanted on Nacos, which matches a
// pattern against the whole resource.
func (e *entry) nacosAllows(wanted auth.Permission) bool {
	for p := range e.granted {
		if strings.Contains(p.Action, wanted.Action) && service.NewPattern(strings.ReplaceAll(p.Resource, ".*", "*")).Match(wanted.Resource) {
			return true
		}
	}
	return false
}
