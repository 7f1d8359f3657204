package fuzzy

import (
	"cmp"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

// source provides the names that exist. It reflects the changes made on all nodes.
type source interface {
	exists(n Name) bool
	list(p Pattern) []Name
	// checkComplete returns an error if the source's data is incomplete, so that n may exist even
	// though exists reports false.
	checkComplete(n Name) error
}

// Configs returns a Hub for configs. Call it before any config changes.
func Configs(c *config.Cache, l Limits) *Hub {
	h := newHub(configSource{c}, auth.Config, l)
	c.OnChange(func(k config.Key) { h.onChange(OfConfig(k)) })
	return h
}

// OfConfig returns the Name of a config.
func OfConfig(k config.Key) Name {
	return Name{cmp.Or(k.Tenant, naming.DefaultNamespace), k.Group, k.DataID}
}

// configSource provides the configs that have a main version.
type configSource struct{ cache *config.Cache }

func (s configSource) exists(n Name) bool {
	it := s.cache.Get(config.Key{Tenant: config.Namespace(n.Namespace), Group: n.Group, DataID: n.Name})
	return it != nil && it.Formal != nil
}

func (s configSource) list(p Pattern) (all []Name) {
	for _, k := range s.cache.Keys(func(k config.Key) bool { return p.Match(OfConfig(k)) }) {
		all = append(all, OfConfig(k))
	}
	return all
}

func (configSource) checkComplete(Name) error { return nil }

// Services returns a Hub for services. Call it before s runs.
func Services(s *naming.Service, l Limits) *Hub {
	h := newHub(serviceSource{s}, auth.Discovery, l)
	s.Observe(func(_ string, keys []naming.Key) {
		for _, k := range keys {
			h.onChange(serviceName(k))
		}
	})
	return h
}

func serviceName(k naming.Key) Name { return Name{k.Namespace, k.Group, k.Service} }

func (n Name) serviceKey() naming.Key {
	return naming.Key{Namespace: n.Namespace, Group: n.Group, Service: n.Name}
}

// serviceSource provides the services that have at least one instance, healthy or not.
type serviceSource struct{ naming *naming.Service }

func (s serviceSource) exists(n Name) bool { return len(s.naming.View(n.serviceKey()).Instances) > 0 }

func (s serviceSource) list(p Pattern) (all []Name) {
	for _, v := range s.naming.Shown(func(k naming.Key) bool { return p.Match(serviceName(k)) }) {
		if len(v.Instances) > 0 {
			all = append(all, serviceName(v.Key))
		}
	}
	return all
}

func (s serviceSource) checkComplete(n Name) error { return s.naming.Known(n.serviceKey()) }
