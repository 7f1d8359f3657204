package naming

import (
	"context"
	"errors"
	"hash/maphash"
	"sync"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// durableWriter is the only way in which the parts of a Service write the naming tables.
type durableWriter struct {
	// store is Options.Store, or nil without persistent storage. The interface keeps the parts from reading the database.
	store interface {
		Write(context.Context, persistence.Op) (persistence.Result, error)
		Current(context.Context) error
	}
}

// readBarrier waits until this node has applied every acknowledged durable write.
func (w durableWriter) readBarrier(ctx context.Context) error {
	if w.store == nil {
		return nil
	}
	return w.store.Current(ctx)
}

// write commits a durable write. It returns rejections and service errors unchanged, and wraps any
// other failure in a generic message for the client. In a dry run, it diverts op.
func (w durableWriter) write(ctx context.Context, op persistence.Op) error {
	if w.store == nil {
		return service.Errorf(service.Unavailable, "this server has no persistent storage")
	}
	if plan := service.PlanOf(ctx); plan.IsDryRun() {
		return divert(plan, op)
	}
	_, err := w.store.Write(ctx, op)
	if _, rejected := errors.AsType[persistence.Refusal](err); err == nil || rejected {
		return err
	}
	if _, isServiceError := errors.AsType[*service.Error](err); isServiceError {
		return err
	}
	return service.Wrap(service.Unavailable, err, "failed to store the change")
}

// divert takes the place of a write in a dry run. A preview records an instance write, and any other
// write is rejected.
func divert(plan *service.Plan, op persistence.Op) error {
	if plan.AddInstanceWrite(op) {
		return nil
	}
	return plan.CheckWrite()
}

// ObserveCheckSettings calls changed after the health check settings of a service's clusters may have changed.
// Such a change is invisible to subscribers, so Observe does not report it. The Service must have a store.
func (s *Service) ObserveCheckSettings(changed func(Key)) {
	s.loader.db.Observe(func(op persistence.Op, _ persistence.Result) {
		switch op := op.(type) {
		case persistence.PutCluster:
			changed(keyOf(op.ServiceKey))
		case persistence.RemoveService:
			changed(keyOf(op.ServiceKey))
		}
	})
}

// rowKey converts k to its database key.
func rowKey(k Key) persistence.ServiceKey {
	return persistence.ServiceKey{Namespace: k.Namespace, Group: k.Group, Name: k.Service}
}

func keyOf(k persistence.ServiceKey) Key { return Key{k.Namespace, k.Group, k.Name} }

// serviceLocks serializes this node's read-modify-write operations on the settings and overlays of
// a service.
type serviceLocks struct {
	seed    maphash.Seed
	stripes [numShards]sync.Mutex
}

func (l *serviceLocks) of(k Key) *sync.Mutex {
	return &l.stripes[maphash.Comparable(l.seed, k)%numShards]
}

// durableLoader passes stored rows and later commits to their owners, which apply them to memory.
type durableLoader struct {
	db         *persistence.DB
	persistent *persistentService
	overrides  *overrideService
	settings   *settingsService
}

// load applies the stored rows and subscribes to later database commits.
func (l *durableLoader) load() error {
	l.db.Observe(l.applyCommitted)
	rows, err := l.db.Naming(context.Background())
	if err != nil {
		return err
	}
	l.applyAll(&rows)
	return nil
}

func (l *durableLoader) applyAll(rows *persistence.Naming) {
	for _, row := range rows.Switches {
		l.settings.applySwitch(row)
	}
	for i := range rows.Services {
		l.settings.applyService(&rows.Services[i])
	}
	for i := range rows.Clusters {
		l.settings.applyCluster(&rows.Clusters[i])
	}
	for i := range rows.Instances {
		l.persistent.applyInstance(&rows.Instances[i])
	}
	for _, row := range rows.Overlays {
		l.overrides.applyOverlays(keyOf(row.ServiceKey), []persistence.Overlay{row.Overlay})
	}
}

// applyCommitted applies a durable write to memory. It is called in commit order.
func (l *durableLoader) applyCommitted(op persistence.Op, _ persistence.Result) {
	switch op := op.(type) {
	case persistence.PutInstance:
		l.persistent.applyInstance(&op.Instance)
	case persistence.RemoveInstance:
		l.persistent.applyRemoveInstance(op)
	case persistence.SetHealth:
		l.persistent.applyHealth(op)
	case persistence.PutService:
		l.settings.applyService(&op.Service)
	case persistence.RemoveService:
		l.settings.applyRemoveService(keyOf(op.ServiceKey))
	case persistence.PutCluster:
		l.settings.applyNewServiceRow(&op)
		l.settings.applyCluster(&op.Cluster)
	case persistence.PutOverlays:
		l.overrides.applyOverlays(keyOf(op.ServiceKey), op.Overlays)
	case persistence.RemoveOverlays:
		l.overrides.applyRemoveOverlays(keyOf(op.ServiceKey), op.Overlays)
	case persistence.SetSwitch:
		l.settings.applySwitch(op)
	}
}

func (l *durableLoader) Reload(ctx context.Context) error {
	rows, err := l.db.Naming(ctx)
	if err != nil {
		return err
	}
	l.persistent.pruneInstances(&rows)
	l.settings.pruneSettings(&rows)
	l.overrides.pruneOverlays(&rows)
	l.settings.switches.reset()
	l.applyAll(&rows)
	return nil
}
