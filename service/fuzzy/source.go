package fuzzy

import (
	"cmp"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

// source provides the names that exist. It reflects the changes made on all nodes.
type source interface {
	has(n Name) bool
	list(p Pattern) []Name
	// checkComplete returns an error if the source's data is incomplete, so that n may exist even
	// though exists reports false.
	certain(n Name) error
}

// Configs returns a Hub for configs. Call it before any config changes.
func Configs(c *config.Cache, l Limits) *Hub {
	h := newHub(configs{c}, auth.Config, l)
	c.OnChange(func(k config.Key) { h.changed(OfConfig(k)) })
	return h
}

// OfConfig returns the Name of a config.
func OfConfig(k config.Key) Name {
	return Name{cmp.Or(k.Tenant, naming.DefaultNamespace), k.Group, k.DataID}
}

// configSource provides the configs that have a stable version.
type configs struct{ cache *config.Cache }

func (s configs) has(n Name) bool {
	it := s.cache.Get(config.Key{Tenant: config.Namespace(n.Namespace), Group: n.Group, DataID: n.Name})
	return it != nil && it.Formal != nil
}

func (s configs) list(p Pattern) (all []Name) {
	for _, k := range s.cache.Keys(func(k config.Key) bool { return p.Match(OfConfig(k)) }) {
		all = append(all, OfConfig(k))
	}
	return all
}

func (configs) certain(Name) error { return nil }

// Services returns a Hub for services. Call it before s runs.
func Services(s *naming.Service, l Limits) *Hub {
	h := newHub(services{s}, auth.Discovery, l)
	s.Observe(func(_ string, keys []naming.Key) {
		for _, k := range keys {
			h.changed(ofService(k))
		}
	})
	return h
}

func ofService(k naming.Key) Name { return Name{k.Namespace, k.Group, k.Service} }

func (n Name) service() naming.Key {
	return naming.Key{Namespace: n.Namespace, Group: n.Group, Service: n.Name}
}

// serviceSource provides the services that have at least one instance, healthy or not.
type services struct{ naming *naming.Service }

func (s services) has(n Name) bool { return len(s.naming.View(n.service()).Instances) > 0 }

func (s services) list(p Pattern) (all []Name) {
	for _, v := range s.naming.Shown(func(k naming.Key) bool { return p.Match(ofService(k)) }) {
		if len(v.Instances) > 0 {
			all = append(all, ofService(v.Key))
		}
	}
	return all
}

func (s services) certain(n Name) error { return s.naming.Known(n.service()) }
