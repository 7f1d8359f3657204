package naming

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/base/records"
)

// settingsService owns the durable settings of services and their clusters, and the switches.
type settingsService struct {
	*Registry
	writer        durableWriter
	locks         *serviceLocks
	switches      *switchStore
	records       *records.Registry // may be nil
	isMonitored   func(Key) bool    // reports whether a cleaned-up service may still be deleted; may be nil
	leads         func() bool
	retryInterval time.Duration // Options.CleanMetaInterval
	log           *slog.Logger
}

// Spec is a request to create or update a service.
type Spec struct {
	Key       Key
	Ephemeral bool // the kind of its instances; ignored on update
	Threshold float32
	Metadata  string // the metadata parameter, not yet parsed
	Selector  string // the selector parameter, not yet parsed
}

// serviceRow validates r and converts it to a database row.
func (s *settingsService) serviceRow(r *Spec) (persistence.Service, error) {
	meta, err := s.interner.parse(r.Metadata)
	if err != nil {
		return persistence.Service{}, err
	}
	sel, err := ParseSelector(r.Selector)
	return persistence.Service{
		ServiceKey: rowKey(r.Key), Ephemeral: r.Ephemeral, Threshold: r.Threshold,
		Metadata: meta.jsonText(), Selector: sel.storedJSON(),
	}, err
}

func (s *settingsService) CreateService(ctx context.Context, r *Spec) error {
	row, err := s.serviceRow(r)
	if err != nil {
		return err
	}
	if err := s.writer.readBarrier(ctx); err != nil {
		return err
	}
	lock := s.locks.of(r.Key)
	lock.Lock()
	defer lock.Unlock()
	exists := service.Errorf(service.ServiceExists, "specified service %s already exists!", r.Key.Grouped()).
		Because("exists", "name", r.Key.Service).At("serviceName")
	if s.View(r.Key).Exists {
		return exists
	}
	err = s.writer.write(ctx, persistence.PutService{Service: row, Create: s.View(r.Key).Meta == nil})
	if errors.Is(err, persistence.ErrExists) {
		return exists
	}
	return err
}

func (s *settingsService) UpdateService(ctx context.Context, r *Spec) error {
	row, err := s.serviceRow(r)
	if err != nil {
		return err
	}
	if err := s.writer.readBarrier(ctx); err != nil {
		return err
	}
	lock := s.locks.of(r.Key)
	lock.Lock()
	defer lock.Unlock()
	v := s.View(r.Key)
	if !v.Exists {
		return notFoundError(v)
	}
	row.Ephemeral = v.Ephemeral
	err = s.writer.write(ctx, persistence.PutService{Service: row})
	return err
}

func notFoundError(v *View) error {
	return service.Errorf(service.ServiceMissing, "service %s not found!", v.Grouped).Because("service_missing")
}

func (s *settingsService) DeleteService(ctx context.Context, k Key) error {
	if err := s.writer.readBarrier(ctx); err != nil {
		return err
	}
	monitored := s.isMonitored != nil && s.isMonitored(k) // called before locking, because the callback's locks precede the registry's
	lock := s.locks.of(k)
	lock.Lock()
	defer lock.Unlock()
	v := s.View(k)
	switch {
	case !v.Exists && !monitored:
		return notFoundError(v)
	case len(v.Instances) > 0:
		return service.Errorf(service.ServiceNotEmpty, "Service %s is not empty, can't be delete. Please unregister instance first", v.Grouped)
	}
	if a := audit.ActOf(ctx); a == nil || !a.Stranger {
		if err := s.records.RemoveService(ctx, k.Record()); err != nil {
			return err
		}
	}
	return s.writer.write(ctx, persistence.RemoveService{ServiceKey: rowKey(k), ByHand: true})
}

// ClusterSpec is a request to update the settings of one cluster of a service.
type ClusterSpec struct {
	Key             Key
	Cluster         string
	CheckPort       int
	UseInstancePort bool
	Checker         string // the health check settings as JSON, not yet parsed
	Metadata        string // the metadata parameter, not yet parsed
}

func (s *settingsService) UpdateCluster(ctx context.Context, r *ClusterSpec) error {
	if len(r.Checker) > maxCheckerBytes {
		return service.Errorf(service.BadParam, "healthChecker is limited to %d bytes", maxCheckerBytes).
			Because("too_many_bytes", "limit", maxCheckerBytes).At("healthChecker")
	}
	checker, err := ParseChecker(r.Checker)
	if err != nil {
		return err
	}
	meta, err := s.interner.parse(r.Metadata)
	if err != nil {
		return err
	}
	if err := s.writer.readBarrier(ctx); err != nil {
		return err
	}
	lock := s.locks.of(r.Key)
	lock.Lock()
	defer lock.Unlock()
	v := s.View(r.Key)
	if !v.Exists {
		return service.Errorf(service.BadParam, "service not found:%s", v.Grouped).Because("service_missing")
	}
	next := Cluster{CheckPort: r.CheckPort, UseInstancePort: r.UseInstancePort, Checker: checker}
	stored, _ := v.Meta.Cluster(r.Cluster)
	if err := next.restoreSecrets(&stored); err != nil {
		return err
	}
	text, err := next.Checker.MarshalJSON()
	if err != nil {
		return service.Wrap(service.Internal, err, "failed to encode health check settings")
	}
	err = s.writer.write(ctx, persistence.PutCluster{
		Cluster: persistence.Cluster{
			ServiceKey: rowKey(r.Key), Cluster: r.Cluster, CheckPort: r.CheckPort, UseInstancePort: r.UseInstancePort,
			Checker: string(text), Metadata: meta.jsonText(),
		},
		New: persistence.Service{ServiceKey: rowKey(r.Key), Ephemeral: v.Ephemeral},
	})
	return err
}

// cleanSettings deletes the settings of a service that was removed at least CleanMetaAfter ago. Only
// the leader deletes them; other nodes check again later.
func (s *settingsService) cleanSettings(ctx context.Context, k Key, now int64) error {
	lock := s.locks.of(k)
	lock.Lock()
	defer lock.Unlock()
	e := s.entry(k)
	if e == nil {
		return nil
	}
	e.mu.Lock()
	gone := !e.exists && e.meta != nil && e.meta.expiredAt != 0
	remaining := int64(0)
	if gone {
		remaining = e.meta.expiredAt + s.cleanMetaAfter - now
	}
	e.mu.Unlock()
	switch {
	case !gone:
		return nil
	case remaining > 0: // not expired yet; check again when it is
		s.wheel.scheduleCleanup(k, now+remaining)
		return nil
	case !s.leads():
		s.wheel.scheduleCleanup(k, now+s.retryInterval.Milliseconds())
		return nil
	default:
		return s.writer.write(ctx, persistence.RemoveService{ServiceKey: rowKey(k)})
	}
}
