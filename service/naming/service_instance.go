package naming

import (
	"context"

	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// instanceOperations is what ephemeralService and persistentService have in common.
type instanceOperations interface {
	// register adds or replaces an instance. in is a value, because a pointer would escape to the heap.
	register(ctx context.Context, k Key, in Instance, user, app string) error
	// deregister removes the instance at r's address and reports whether it existed.
	deregister(ctx context.Context, r *Registration) (removed bool, err error)
}

// operationsFor returns the operation service for one kind of instance.
func (s *Service) operationsFor(ephemeral bool) instanceOperations {
	if ephemeral {
		return s.ephemeral
	}
	return s.persistent
}

// Registration is a request to register, update or deregister an instance.
type Registration struct {
	Key  Key
	IP   string
	Port uint16

	Cluster   string
	Weight    float64
	Healthy   bool
	Enabled   bool
	Ephemeral bool
	Metadata  string // the metadata parameter, not yet parsed

	ShowID bool // generate an instanceId, as the v1 and gRPC APIs do

	ID        string // the instanceId, if the client chose it
	AnyWeight bool   // skip the weight range check, as the gRPC API does

	By  string // the requesting user, or "" without authentication
	App string // the application name that an HTTP client reports
}

// Register adds or replaces an instance. An ephemeral instance lasts until its heartbeats stop; a
// persistent instance lasts until it is deregistered.
func (s *Service) Register(ctx context.Context, r *Registration) error {
	in, err := s.buildInstance(r)
	if err != nil {
		return err
	}
	if plan := service.PlanOf(ctx); plan.IsDryRun() {
		return divert(plan, in.putOp(r.Key))
	}
	return s.operationsFor(r.Ephemeral).register(ctx, r.Key, in, r.By, r.App)
}

// Deregister removes an instance. If no instance of the requested kind (ephemeral or persistent)
// has the address, it tries the other kind, and then instances published over connections. An
// ephemeral request whose metadata marks a mirror removes only a mirror. A missing instance is not
// an error. As in Nacos, the weight is the only instance constraint that is checked.
func (s *Service) Deregister(ctx context.Context, r *Registration) error {
	metadata, err := s.interner.parse(r.Metadata)
	if err == nil && !r.AnyWeight {
		err = CheckWeight(r.Weight)
	}
	if err == nil {
		err = s.ephemeral.awaitInitialLoad(ctx)
	}
	if err != nil {
		return err
	}
	if plan := service.PlanOf(ctx); plan.IsDryRun() {
		return divert(plan, persistence.RemoveInstance{ServiceKey: rowKey(r.Key), IP: r.IP, Port: r.Port})
	}
	if r.Ephemeral && isMirror(&Instance{Metadata: metadata}) {
		if s.ephemeral.deregisterHTTP(r, true) {
			s.reportChange()
		}
		return nil
	}
	removed, err := s.operationsFor(r.Ephemeral).deregister(ctx, r)
	if err == nil && !removed {
		removed, err = s.operationsFor(!r.Ephemeral).deregister(ctx, r)
	}
	if err == nil && !removed {
		err = s.ephemeral.deregisterConnected(ctx, r)
	}
	if err != nil {
		return err
	}
	return s.ephemeral.replicateRemovals(ctx)
}

// Withdraw handles a deregistration that arrives over a connection. If the connection publishes
// exactly one instance of the service, that instance is removed regardless of the address in r, as
// in Nacos. If the connection publishes no instance of the service, Withdraw falls back to
// Deregister, unless the connection has published that address before: the address may now belong
// to a successor. It does nothing if the service does not exist.
func (s *Service) Withdraw(ctx context.Context, id string, r *Registration) error {
	if err := service.PlanOf(ctx).CheckWrite(); err != nil {
		return err
	}
	if !s.exists(r.Key) {
		return nil // a persistent instance needs no client
	}
	if handled, err := s.ephemeral.withdraw(ctx, id, r); err != nil || handled {
		return err
	}
	return s.Deregister(ctx, r)
}

// Beat records a heartbeat and returns the JSON response, which callers must not modify. A full
// heartbeat registers an unknown instance, unless the instance was just deregistered.
func (s *Service) Beat(ctx context.Context, b *Beat) ([]byte, error) {
	if err := service.PlanOf(ctx).CheckWrite(); err != nil {
		return nil, err
	}
	now := lease.Now()
	reply := s.switches.beatReplies()
	for range 2 {
		if in, found := s.ephemeral.beat(b, now); found {
			return reply.replyFor(in), nil
		}
		if b.Full == nil || s.ephemeral.wasDeregistered(b, now) {
			break
		}
		r := b.registration()
		if err := s.Register(ctx, r); err != nil {
			return nil, err
		}
		if !r.Ephemeral {
			return reply.ok, nil
		}
	}
	return reply.unknown, nil
}
