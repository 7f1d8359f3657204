package config

import (
	"context"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// Capacity holds the quotas and the usage of a group, a namespace or the whole cluster. A stored
// limit of 0 means the default.
type Capacity = persistence.Capacity

// CapacityOf identifies the group, namespace or cluster to which a Capacity applies.
type CapacityOf = persistence.CapacityOf

// CapacityChange holds new capacity limits. A nil field leaves that limit unchanged.
type CapacityChange struct{ Quota, MaxSize, MaxAggrCount, MaxAggrSize *int64 }

// Capacity returns the capacity of a group or namespace. It creates the row if it is missing,
// except in a dry run.
func (s *Service) Capacity(ctx context.Context, of CapacityOf) (*Capacity, error) {
	c, err := s.db.Capacity(ctx, of)
	if err == nil && c == nil && service.PlanOf(ctx).IsDryRun() {
		c = &Capacity{Usage: int64(s.countConfigs(of))}
	} else if err == nil && c == nil {
		if _, err = s.write(ctx, persistence.EnsureCapacity{Of: of, Quotas: s.o.Quotas, Time: time.Now()}); err == nil {
			c, err = s.db.Capacity(ctx, of)
		}
	}
	if err != nil || c == nil {
		return c, service.Stored(err)
	}
	s.fillDefaultLimits(c, of)
	return c, nil
}

func (s *Service) fillDefaultLimits(c *Capacity, of CapacityOf) {
	quota := s.o.Quotas.Group
	switch {
	case of.Tenant:
		quota = s.o.Quotas.Tenant
	case of.Name == "":
		quota = s.o.Quotas.Cluster
	}
	for _, f := range []struct {
		value    *int64
		standard int64
	}{{&c.Quota, quota}, {&c.MaxSize, s.o.MaxSize}, {&c.MaxAggrCount, s.o.MaxAggrCount}, {&c.MaxAggrSize, s.o.MaxAggrSize}} {
		if *f.value == 0 {
			*f.value = f.standard
		}
	}
}

// SetCapacity changes the capacity of a group or namespace.
func (s *Service) SetCapacity(ctx context.Context, of CapacityOf, c CapacityChange) error {
	_, err := s.write(ctx, persistence.UpdateCapacity{
		Of: of, Quotas: s.o.Quotas, Time: time.Now(),
		Quota: c.Quota, MaxSize: c.MaxSize, MaxAggrCount: c.MaxAggrCount, MaxAggrSize: c.MaxAggrSize,
	})
	return service.Stored(err)
}

// InitCapacity creates the missing capacity rows of all groups and namespaces that have configs.
func (s *Service) InitCapacity(ctx context.Context) error {
	_, err := s.write(ctx, persistence.InitCapacity{Quotas: s.o.Quotas, Time: time.Now()})
	return service.Stored(err)
}

// recountUsage corrects the usage counters. A recount in the database blocks writers, so it is
// skipped if the counters already match the cache.
func (s *Service) recountUsage(ctx context.Context) error {
	if s.isCacheComplete() {
		usages, err := s.db.Usages(ctx)
		if err != nil || s.usageMatchesCache(usages) {
			return err
		}
	}
	_, err := s.write(ctx, persistence.CorrectUsage{Time: time.Now()})
	return err
}

// usageMatchesCache reports whether every usage counter equals the number of cached configs.
func (s *Service) usageMatchesCache(usages map[CapacityOf]int64) bool {
	for of, usage := range usages {
		if int64(s.countConfigs(of)) != usage {
			return false
		}
	}
	return true
}

// countConfigs returns the number of configs that count toward a capacity.
func (s *Service) countConfigs(of CapacityOf) int {
	switch {
	case of.Tenant:
		return s.cache.counts(&of.Name).Total
	case of.Name == "":
		return s.cache.counts(nil).Total
	default:
		return s.cache.countInGroup(of.Name)
	}
}

// checkQuotas rejects a publish that would exceed a quota, if quotas are enforced. The check is not
// atomic with the write, so two concurrent publishes may both pass.
func (s *Service) checkQuotas(ctx context.Context, p Publish) error {
	if set := plannedSet(ctx); set != nil {
		return set.quotas.check(ctx, p.Key, p.Content)
	}
	return s.newQuotaCheck().check(ctx, p.Key, p.Content)
}

// quotaCheck checks publishes against the quotas, and reads each capacity only once. It is nil if quotas
// are not enforced.
type quotaCheck struct {
	s    *Service
	rows sync.Map // CapacityOf → *Capacity
}

func (s *Service) newQuotaCheck() *quotaCheck {
	if !s.o.CheckQuotas || !s.o.CountUsage {
		return nil
	}
	return &quotaCheck{s: s}
}

func (q *quotaCheck) capacity(ctx context.Context, of CapacityOf) (*Capacity, error) {
	if c, ok := q.rows.Load(of); ok {
		return c.(*Capacity), nil
	}
	c, err := q.s.Capacity(ctx, of)
	if err == nil {
		q.rows.Store(of, c)
	}
	return c, err
}

func (q *quotaCheck) check(ctx context.Context, k Key, content string) error {
	_, err := q.counters(ctx, k, content)
	return err
}

// reserve is like check, and also counts a new config toward later checks. It must not be called concurrently.
func (q *quotaCheck) reserve(ctx context.Context, k Key, content string) error {
	counters, err := q.counters(ctx, k, content)
	for _, c := range counters {
		c.Usage++
	}
	return err
}

// counters returns the capacities whose usage a publish increases, or the error for an exceeded quota.
func (q *quotaCheck) counters(ctx context.Context, k Key, content string) ([]*Capacity, error) {
	if q == nil {
		return nil, nil
	}
	of := CapacityOf{Name: k.Group}
	code := service.OverGroup
	if k.Tenant != "" {
		of, code = CapacityOf{Tenant: true, Name: k.Tenant}, service.OverTenant
	}
	own, err := q.capacity(ctx, of)
	if err != nil || own == nil {
		return nil, err
	}
	where := "[group=" + k.Group + ", namespaceId=" + k.Tenant + "]."
	if int64(len(content)) > own.MaxSize {
		return nil, service.Errorf(service.OverSize, "Configuration content size limit exceeded %s", where).Because("quota_size").At("content")
	}
	if q.s.Copy(k, "") != nil {
		return nil, nil
	}
	all, err := q.capacity(ctx, CapacityOf{})
	switch {
	case err != nil || all == nil:
		return nil, err
	case all.Usage >= all.Quota:
		return nil, service.Errorf(service.OverCluster, "Configuration limit exceeded %s", where).Because("quota_count")
	case own.Usage >= own.Quota:
		return nil, service.Errorf(code, "Configuration limit exceeded %s", where).Because("quota_count")
	}
	return []*Capacity{own, all}, nil
}
