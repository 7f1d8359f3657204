package naming

import (
	"context"

	"github.com/pharos-registry/pharos/persistence"
)

// Reload synchronizes memory with the database after a snapshot was restored. Nothing may be
// committed while it runs.
func (s *Service) Reload(ctx context.Context) error {
	rows, err := s.o.DB.Naming(ctx)
	if err != nil {
		return err
	}
	s.pruneInstances(&rows)
	s.pruneSettings(&rows)
	s.pruneOverlays(&rows)
	s.switches.reset()
	s.applyAll(&rows)
	return nil
}

// pruneInstances removes the persistent instances that have no row.
func (s *Service) pruneInstances(rows *persistence.Naming) {
	kept := make(map[persistence.RemoveInstance]bool, len(rows.Instances))
	for i := range rows.Instances {
		in := &rows.Instances[i]
		kept[persistence.RemoveInstance{ServiceKey: in.ServiceKey, IP: in.IP, Port: in.Port}] = true
	}
	s.eachClient(func(c *client) {
		if c.ephemeral {
			return
		}
		var gone []persistence.RemoveInstance
		c.mu.Lock()
		for _, reg := range c.regs {
			if op := (persistence.RemoveInstance{ServiceKey: rowKey(reg.entry.key), IP: reg.reported.IP, Port: reg.reported.Port}); !kept[op] {
				gone = append(gone, op)
			}
		}
		c.mu.Unlock()
		for _, op := range gone {
			s.applyRemoveInstance(op)
		}
	})
}

// pruneSettings removes the service and cluster settings that have no row.
func (s *Service) pruneSettings(rows *persistence.Naming) {
	clusters := make(map[Key]map[string]Cluster, len(rows.Services))
	for i := range rows.Services {
		clusters[keyOf(rows.Services[i].ServiceKey)] = map[string]Cluster{}
	}
	for i := range rows.Clusters {
		if named := clusters[keyOf(rows.Clusters[i].ServiceKey)]; named != nil {
			named[rows.Clusters[i].Cluster] = Cluster{}
		}
	}
	var gone []Key
	s.eachEntry(func(e *entry) {
		e.mu.Lock()
		defer e.mu.Unlock()
		named, kept := clusters[e.key]
		switch {
		case e.meta == nil:
		case !kept:
			gone = append(gone, e.key)
		case len(e.meta.Clusters) > 0:
			m := *e.meta
			m.Clusters = make(map[string]Cluster, len(named))
			for name, c := range e.meta.Clusters {
				if _, ok := named[name]; ok {
					m.Clusters[name] = c
				}
			}
			e.setMeta(&m)
		}
	})
	for _, k := range gone {
		s.applyRemoveService(k)
	}
}

// pruneOverlays removes the overlays that have no row.
func (s *Service) pruneOverlays(rows *persistence.Naming) {
	kept := make(map[Key]map[overlayKey]bool, len(rows.Overlays))
	for i := range rows.Overlays {
		o := &rows.Overlays[i]
		k := keyOf(o.ServiceKey)
		if kept[k] == nil {
			kept[k] = map[overlayKey]bool{}
		}
		kept[k][overlayKey{o.IP, o.Port, o.Cluster}] = true
	}
	gone := map[Key][]persistence.Overlay{}
	s.eachEntry(func(e *entry) {
		e.mu.Lock()
		defer e.mu.Unlock()
		for ok, o := range e.overlays {
			if !kept[e.key][ok] {
				gone[e.key] = append(gone[e.key], o.row(ok))
			}
		}
	})
	for k, all := range gone {
		s.applyRemoveOverlays(k, all)
	}
}
