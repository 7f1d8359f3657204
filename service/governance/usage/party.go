// Package usage records which callers use which services and configs, and derives dependency
// reports from that. Each node maintains its own bounded table of edges, and a report merges the
// tables of all nodes.
package usage

import (
	"cmp"
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

// Values of Party.Kind.
const (
	KindService     = "service"
	KindConfig      = "config"
	KindApplication = "application"
	KindAccount     = "account" // a caller that logs in, and reports no application name
	KindClient      = "client"  // a caller known only by its address
	KindOthers      = "others"  // callers that do not fit in the table or that the viewer may not see
)

// Values of Edge.Via, the ways in which a caller uses a target.
const (
	ViaSubscription = "subscription"
	ViaListener     = "listener"
	ViaQuery        = "query"
	ViaDNS          = "dns"
)

// Party is a vertex of the dependency graph: a caller or a target.
type Party struct {
	Kind      string `json:"kind" enum:"account,application,client,config,others,service"`
	Namespace string `json:"namespaceId,omitempty"`
	Group     string `json:"groupName,omitempty"`
	Name      string `json:"name"`
}

// OfService returns a service as a Party.
func OfService(k naming.Key) Party { return Party{KindService, k.Namespace, k.Group, k.Service} }

// OfConfig returns a config as a Party.
func OfConfig(k config.Key) Party {
	return Party{KindConfig, cmp.Or(k.Tenant, naming.DefaultNamespace), k.Group, k.DataID}
}

// Key returns the key of a party that is a service.
func (p Party) Key() naming.Key {
	return naming.Key{Namespace: p.Namespace, Group: p.Group, Service: p.Name}
}

// String returns a unique name for p.
func (p Party) String() string {
	if p.Namespace == "" {
		return p.Kind + ":" + p.Name
	}
	return p.Kind + ":" + p.Namespace + "/" + p.Group + "@@" + p.Name
}

func (p Party) compare(o Party) int {
	return cmp.Or(strings.Compare(p.Name, o.Name), strings.Compare(p.Group, o.Group), strings.Compare(p.Namespace, o.Namespace), strings.Compare(p.Kind, o.Kind))
}

func (p Party) isVisibleTo(viewer auth.Viewer) bool {
	switch p.Kind {
	case KindService:
		return viewer.Sees(p.Key().Resource())
	case KindConfig:
		return viewer.Sees(config.Resource(config.Key{Tenant: tenantOf(p.Namespace), Group: p.Group, DataID: p.Name}))
	default:
		return true
	}
}

func tenantOf(namespace string) string {
	if namespace == naming.DefaultNamespace {
		return ""
	}
	return namespace
}

// An edge key is a string with one field per line: the access method (see Edge.Via), then four
// fields each for the target and the caller. It can be looked up without allocating, and has the
// same form in memory, on disk and between nodes.
const (
	keyFields = 9
	othersKey = KindOthers + "\n\n\n\n"
)

func appendField(b []byte, s string) []byte { return append(append(b, s...), '\n') }

func (p Party) appendKey(b []byte) []byte {
	return appendField(appendField(appendField(appendField(b, p.Kind), p.Namespace), p.Group), p.Name)
}

// appendTarget appends the access method and target fields of an edge key to b.
func appendTarget(b []byte, via string, to Party) []byte { return to.appendKey(appendField(b, via)) }

func parseKey(key string) (via string, from, to Party) {
	var f [keyFields]string
	for i := range f {
		f[i], key, _ = strings.Cut(key, "\n")
	}
	return f[0], Party{f[5], f[6], f[7], f[8]}, Party{f[1], f[2], f[3], f[4]}
}
