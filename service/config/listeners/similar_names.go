package listeners

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
)

// Near is a suggestion: an existing config whose name is similar to that of a missing config.
type Near struct {
	Namespace string   `json:"namespaceId"`
	Group     string   `json:"groupName"`
	DataID    string   `json:"dataId"`
	Differs   []string `json:"differs" enum:"case,ending,group,namespace,spelling"` // what differs: any of "namespace" and "group", and at most one of "case", "ending" and "spelling"
}

// Row is a listener, with similarly named configs if its config is missing.
type Row struct {
	Line

	Near []Near `json:"near,omitempty"`
}

// Limits on the search for similar names.
const (
	maxSuggestions = 5   // suggestions per missing config
	maxLookups     = 100 // missing configs looked up per response
)

// configName is a config key with its precomputed stem: the data ID in lowercase, without a known
// file extension.
type configName struct {
	config.Key

	stem string
}

func newConfigName(k config.Key) configName { return configName{k, stemOf(k.DataID)} }

// stemOf returns a data ID in lowercase, without a known file extension.
func stemOf(dataID string) string {
	lower := strings.ToLower(strings.TrimSpace(dataID))
	switch extension := path.Ext(lower); extension {
	case ".yaml", ".yml", ".properties", ".json", ".xml", ".toml", ".txt", ".text", ".conf", ".ini", ".html":
		return strings.TrimSuffix(lower, extension)
	default:
		return lower
	}
}

// differences lists the ways in which two names differ. It returns nil if they are equal or not
// similar.
func differences(a, b *configName) (out []string) {
	nameDifference := ""
	switch {
	case a.stem != b.stem && !textutil.DiffersByTypo(a.stem, b.stem) && !textutil.DiffersByTypo(a.DataID, b.DataID):
		return nil
	case a.DataID == b.DataID: // only the namespace or group can differ
	case strings.EqualFold(a.DataID, b.DataID):
		nameDifference = "case"
	case a.stem == b.stem:
		nameDifference = "ending"
	default:
		nameDifference = "spelling"
	}
	if a.Tenant != b.Tenant {
		out = append(out, "namespace")
	}
	if a.Group != b.Group {
		out = append(out, "group")
	}
	if nameDifference == "" {
		return out
	}
	if len(out) == 2 && nameDifference != "case" { // too dissimilar: the namespace, group and name all differ
		return nil
	}
	return append(out, nameDifference)
}

func newNear(k config.Key, differs []string) Near {
	return Near{service.NamespaceID(k.Tenant), k.Group, k.DataID, differs}
}

// NearNames returns a function that suggests similarly named configs that the viewer may see, most
// likely first. The function reads all config names once and looks up at most maxLookups distinct
// keys, so use it for only one response.
func NearNames(cache *config.Cache, viewer auth.Viewer) func(config.Key) []Near {
	var all []configName
	found := map[config.Key][]Near{}
	return func(k config.Key) []Near {
		if near, ok := found[k]; ok || len(found) >= maxLookups {
			return near
		}
		if len(found) == 0 {
			for _, other := range cache.Keys(func(config.Key) bool { return true }) {
				all = append(all, newConfigName(other))
			}
		}
		found[k] = findSimilar(all, newConfigName(k), viewer)
		return found[k]
	}
}

func findSimilar(all []configName, requested configName, viewer auth.Viewer) (near []Near) {
	for i := range all {
		if differs := differences(&requested, &all[i]); differs != nil && viewer.Sees(config.Resource(all[i].Key)) {
			near = append(near, newNear(all[i].Key, differs))
		}
	}
	// A client that requests "production" more likely means "prod" than "dev".
	similarity := func(n Near) int { return textutil.CommonPrefixLen(n.Namespace, service.NamespaceID(requested.Tenant)) }
	slices.SortFunc(near, func(a, b Near) int {
		return cmp.Or(len(a.Differs)-len(b.Differs), similarity(b)-similarity(a), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Group, b.Group), cmp.Compare(a.DataID, b.DataID))
	})
	return near[:min(len(near), maxSuggestions)]
}

// WithNear sets the client names of lines, and adds similarly named configs to the lines whose
// config is missing and not optional.
func (s *Service) WithNear(lines []Line, viewer auth.Viewer) []Row {
	s.SetNames(lines, viewer)
	near, rows := NearNames(s.configs.Cache(), viewer), make([]Row, len(lines))
	for i := range lines {
		rows[i].Line = lines[i]
		if lines[i].State == Missing && !lines[i].Optional {
			rows[i].Near = near(lines[i].Key())
		}
	}
	return rows
}

// Wants reports whether a listener probably uses the wrong namespace: its config is missing, but a
// config with the same group and data ID exists in tenant and is visible to the viewer.
func (s *Service) Wants(l *Line, tenant string, viewer auth.Viewer) bool {
	k := config.Key{Tenant: tenant, Group: l.Group, DataID: l.DataID}
	return l.State == Missing && s.configs.Cache().Get(k) != nil && viewer.Sees(config.Resource(k))
}

// MissesHere returns this node's near misses for k: the listeners of missing configs whose names
// are similar to k, except optional configs.
func (s *Service) MissesHere(k config.Key, viewer auth.Viewer) (out []Row) {
	target := newConfigName(k)
	similar := map[config.Key][]string{}
	families := map[config.Key]bool{}
	for other := range s.configs.Cache().Watching() {
		differs := differences(new(newConfigName(other)), &target)
		if differs == nil || !viewer.Sees(config.Resource(other)) {
			continue
		}
		if slices.ContainsFunc(s.Here(other), func(l Line) bool { return l.State == Missing }) {
			similar[other] = differs
			families[familyOf(other)] = true
		}
	}
	if len(similar) == 0 {
		return nil
	}
	for _, l := range s.AllHere(func(other config.Key) bool { return families[familyOf(other)] && viewer.Sees(config.Resource(other)) }) {
		if differs := similar[l.Key()]; differs != nil && l.State == Missing && !l.Optional {
			out = append(out, Row{l, []Near{newNear(k, differs)}})
		}
	}
	return out
}

// familyOf returns a key that all Spring Cloud variants of a config's name share.
func familyOf(k config.Key) config.Key {
	if i := strings.IndexAny(k.DataID, "-."); i >= 0 {
		k.DataID = k.DataID[:i]
	}
	return k
}

// clientConfig is a config that one client listens to.
type clientConfig struct{ ip, app, namespace, group, dataID string }

func (l *Line) withDataID(dataID string) clientConfig {
	return clientConfig{l.IP, l.App, l.Namespace, l.Group, dataID}
}

// shorterVariants returns the names that Spring Cloud may request together with the config of l. For
// cart-prod.yaml they are cart, cart.yaml and cart-prod.
func (l *Line) shorterVariants() (all []clientConfig) {
	extension := path.Ext(l.DataID)
	if extension == "" {
		return nil
	}
	base := strings.TrimSuffix(l.DataID, extension)
	for i := range len(base) {
		if base[i] == '-' {
			all = append(all, l.withDataID(base[:i]), l.withDataID(base[:i]+extension))
		}
	}
	return append(all, l.withDataID(base))
}

// mayUseSpringCloud reports whether the client is a Java client, or does not identify its SDK.
func (l *Line) mayUseSpringCloud() bool {
	return l.Agent == "" || strings.Contains(strings.ToLower(l.Agent), "java")
}

// markOptional marks the missing configs that their clients do not need. For example, Spring Cloud
// requests cart, cart.yaml and cart-prod.yaml, and needs only one of them to exist.
func markOptional(lines []Line) {
	if !slices.ContainsFunc(lines, func(l Line) bool { return l.State == Missing }) {
		return
	}
	served := map[clientConfig]bool{}   // configs that the client receives
	variants := map[clientConfig]bool{} // shorter variants of the served configs
	for i := range lines {
		if l := &lines[i]; l.State != Missing {
			served[l.withDataID(l.DataID)] = true
			for _, v := range l.shorterVariants() {
				variants[v] = true
			}
		}
	}
	// Treat a shorter variant as served if the client listens to it. For example, if a client receives
	// cart-prod.yaml and listens to cart.yaml, the next loop then finds that cart-eu.yaml is optional.
	for i := range lines {
		name := lines[i].withDataID(lines[i].DataID)
		served[name] = served[name] || variants[name]
	}
	for i := range lines {
		if l := &lines[i]; l.State == Missing && l.mayUseSpringCloud() {
			l.Optional = variants[l.withDataID(l.DataID)] || slices.ContainsFunc(l.shorterVariants(), func(v clientConfig) bool { return served[v] })
		}
	}
}
