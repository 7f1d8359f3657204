package naming

import (
	"context"
	"encoding/json"
	"maps"

	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/persistence"
)

// loadDurable applies the stored rows and subscribes to later database commits.
func (s *Service) loadDurable() error {
	s.o.DB.Observe(s.applyCommitted)
	rows, err := s.o.DB.Naming(context.Background())
	if err != nil {
		return err
	}
	s.applyAll(&rows)
	return nil
}

func (s *Service) applyAll(rows *persistence.Naming) {
	for _, row := range rows.Switches {
		s.applySwitch(row)
	}
	for i := range rows.Services {
		s.applyService(&rows.Services[i])
	}
	for i := range rows.Clusters {
		s.applyCluster(&rows.Clusters[i])
	}
	for i := range rows.Instances {
		s.applyInstance(&rows.Instances[i])
	}
	for _, row := range rows.Overlays {
		s.applyOverlays(keyOf(row.ServiceKey), []persistence.Overlay{row.Overlay})
	}
}

// applyCommitted applies a durable write to memory. It is called in commit order.
func (s *Service) applyCommitted(op persistence.Op, _ persistence.Result) {
	switch op := op.(type) {
	case persistence.PutInstance:
		s.applyInstance(&op.Instance)
	case persistence.RemoveInstance:
		s.applyRemoveInstance(op)
	case persistence.SetHealth:
		s.applyHealth(op)
	case persistence.PutService:
		s.applyService(&op.Service)
	case persistence.RemoveService:
		s.applyRemoveService(keyOf(op.ServiceKey))
	case persistence.PutCluster:
		s.applyNewServiceRow(&op)
		s.applyCluster(&op.Cluster)
	case persistence.PutOverlays:
		s.applyOverlays(keyOf(op.ServiceKey), op.Overlays)
	case persistence.RemoveOverlays:
		s.applyRemoveOverlays(keyOf(op.ServiceKey), op.Overlays)
	case persistence.SetSwitch:
		s.applySwitch(op)
	}
}

// metaFromRow converts a service row to a Meta. The caller adds the clusters.
func (s *Service) metaFromRow(row *persistence.Service) *Meta {
	m := &Meta{Threshold: row.Threshold}
	var err error
	if m.Metadata, err = s.interner.parse(row.Metadata); err == nil && row.Selector != "" {
		err = m.Selector.unmarshal(row.Selector)
	}
	if err != nil {
		s.o.Log.Error("failed to parse stored service settings", "service", row.Name, "error", err)
	}
	return m
}

func (s *Service) applyService(row *persistence.Service) {
	m := s.metaFromRow(row)
	e := s.lockEntry(keyOf(row.ServiceKey))
	defer e.mu.Unlock()
	if e.meta != nil {
		m.Clusters = e.meta.Clusters
	}
	if !e.exists {
		e.exists, e.ephemeral, e.lastChanged = true, row.Ephemeral, lease.Now()
	}
	e.setMeta(m)
}

// applyNewServiceRow applies the service row that a PutCluster creates if the service had no row.
func (s *Service) applyNewServiceRow(op *persistence.PutCluster) {
	e := s.lockEntry(keyOf(op.ServiceKey))
	known := e.meta != nil
	e.mu.Unlock()
	if !known {
		s.applyService(&op.New)
	}
}

func (s *Service) applyCluster(row *persistence.Cluster) {
	c := Cluster{CheckPort: row.CheckPort, UseInstancePort: row.UseInstancePort}
	var err error
	if c.Metadata, err = s.interner.parse(row.Metadata); err == nil {
		c.Checker, err = ParseChecker(row.Checker)
	}
	if err != nil {
		s.o.Log.Error("failed to parse stored cluster settings of service", "service", row.Name, "cluster", row.Cluster, "error", err)
	}
	e := s.lockEntry(keyOf(row.ServiceKey))
	defer e.mu.Unlock()
	if e.meta == nil {
		return // a cluster row never exists without its service row
	}
	m := *e.meta
	m.Clusters = make(map[string]Cluster, len(e.meta.Clusters)+1)
	maps.Copy(m.Clusters, e.meta.Clusters)
	m.Clusters[row.Cluster] = c
	e.setMeta(&m)
}

// setMeta replaces the service settings and invalidates the View. e.mu must be held.
func (e *entry) setMeta(m *Meta) {
	e.meta = m
	e.markStale()
	e.view.Store(nil)
}

// applyRemoveService removes a service's settings. It also removes the service if it has no
// instances.
func (s *Service) applyRemoveService(k Key) {
	e := s.entry(k)
	if e == nil {
		return
	}
	e.mu.Lock()
	if len(e.regs) == 0 {
		e.exists = false
		s.expireOverlays(e, lease.Now())
	}
	e.setMeta(nil)
	s.releaseEntry(e)
}

// selectorJSON is the JSON form of a Selector in requests and in the database.
type selectorJSON struct {
	Type       string `json:"type"`
	Expression string `json:"expression,omitempty"`
}

// storedJSON returns the database form of s, which is "" for the zero Selector.
func (s Selector) storedJSON() string {
	if !s.Label {
		return ""
	}
	b, err := json.Marshal(selectorJSON{"label", s.Expression})
	if err != nil { // encoding two strings cannot fail
		return ""
	}
	return string(b)
}

func (s *Selector) unmarshal(text string) error {
	var in selectorJSON
	if err := json.Unmarshal([]byte(text), &in); err != nil {
		return err
	}
	var err error
	*s, err = in.selector()
	return err
}
