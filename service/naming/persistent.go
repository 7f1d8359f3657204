package naming

import (
	"context"
	"log/slog"
	"time"

	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// persistentService is the operation service for persistent instances. It commits each change
// through the Raft log, or to the database in standalone mode. The Registry changes only when
// durableLoader passes the commit to one of the apply methods.
type persistentService struct {
	*Registry
	writer  durableWriter
	recheck func(k Key, ip string, port uint16) bool
	log     *slog.Logger

	// isHeld is [persistence.DB.IsHeldInstance], or nil without persistent storage.
	isHeld func(context.Context, persistence.ServiceKey, string, uint16) (bool, error)
}

// idText returns the database form of the instance ID: "", "simple" or the ID itself.
func (i *Instance) idText() string {
	switch i.idKind {
	case idSimple:
		return "simple"
	case idSnowflake:
		return i.storedID()
	default:
		return ""
	}
}

func (i *Instance) setID(text string) {
	switch text {
	case "":
		i.idKind = idNone
	case "simple":
		i.idKind = idSimple
	default:
		i.idKind, i.id = idSnowflake, &text
	}
}

// jsonText returns m as JSON for the database, or "" if m is empty.
func (m *Metadata) jsonText() string {
	if m.Len() == 0 {
		return ""
	}
	return string(m.AppendJSON(nil))
}

// putOp returns the op that stores i as an instance of k.
func (i *Instance) putOp(k Key) persistence.PutInstance {
	return persistence.PutInstance{
		ServiceKey: rowKey(k), IP: i.IP, Port: i.Port, Cluster: i.Cluster, Weight: i.Weight,
		Healthy: i.Healthy, Enabled: i.Enabled, Metadata: i.Metadata.jsonText(), ID: i.idText(),
	}
}

// persistentInstance returns the persistent instance of k at ip:port, or nil.
func (s *persistentService) persistentInstance(k Key, ip string, port uint16) *Instance {
	c := s.client([]byte(ClientID(ip, port, false)))
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if reg := c.registration(k); reg != nil {
		return reg.reported
	}
	return nil
}

// register stores a persistent instance unless an equal one exists. It fails if the
// service has ephemeral instances.
func (s *persistentService) register(ctx context.Context, k Key, in Instance, user, _ string) error {
	if e := s.entry(k); e != nil {
		if v := e.currentView(); v.Ephemeral && len(v.Instances) > 0 {
			return wrongKindError(v.Grouped, true)
		}
	}
	old := s.persistentInstance(k, in.IP, in.Port)
	if old != nil && !old.Healthy && in.Healthy && s.recheck(k, in.IP, in.Port) {
		in.Healthy = false // wait for the check, because a third party may have registered it
	}
	if old != nil && old.equal(&in) {
		if err := s.writer.readBarrier(ctx); err != nil {
			return err
		}
		old = s.persistentInstance(k, in.IP, in.Port)
		if old != nil && old.equal(&in) {
			return nil
		}
	}
	if err := s.writer.write(ctx, in.putOp(k)); err != nil {
		return err
	}
	if now := s.persistentInstance(k, in.IP, in.Port); now != nil {
		s.recordPublish(k.clone(), old, now, user)
		return nil
	}
	if !s.becameEphemeral(k) {
		return nil // it was removed right after the write
	}
	if err := s.writer.write(ctx, persistence.RemoveInstance{ServiceKey: rowKey(k), IP: in.IP, Port: in.Port}); err != nil {
		return err
	}
	return wrongKindError(k.Grouped(), true)
}

// becameEphemeral reports whether the service gained an ephemeral instance while a persistent row
// was being written, so that the row was ignored. It is always false in a cluster, which lists both
// kinds of instances.
func (s *persistentService) becameEphemeral(k Key) bool {
	if s.replicas != nil {
		return false
	}
	e := s.entry(k)
	if e == nil {
		return false
	}
	v := e.currentView()
	return v.Ephemeral && len(v.Instances) > 0
}

// readBarrierTimeout limits how long an ephemeral deregistration that found nothing waits for
// persistent instances from other nodes. A client that is shutting down should not wait for a
// leader election.
const readBarrierTimeout = time.Second

// deregister removes the persistent instance at r's address and reports whether it
// existed.
func (s *persistentService) deregister(ctx context.Context, r *Registration) (removed bool, err error) {
	in := s.persistentInstance(r.Key, r.IP, r.Port)
	if in == nil { // another node may have just registered it
		if r.Ephemeral {
			if v := s.View(r.Key); v.Ephemeral && len(v.Instances) > 0 {
				return false, nil
			}
			barrierCtx, cancel := context.WithTimeout(ctx, readBarrierTimeout)
			_ = s.writer.readBarrier(barrierCtx)
			cancel()
		} else if err := s.writer.readBarrier(ctx); err != nil {
			return false, err
		}
		in = s.persistentInstance(r.Key, r.IP, r.Port)
		if in == nil {
			return s.removeHeld(ctx, r)
		}
	}
	if err := s.writer.write(ctx, persistence.RemoveInstance{ServiceKey: rowKey(r.Key), IP: r.IP, Port: r.Port}); err != nil {
		return false, err
	}
	s.recordDeregistration(r.Key.clone(), in, r.By)
	return true, nil
}

// removeHeld removes an instance that a clone has inherited and does not serve, so that it does not appear
// when the hold ends. It reports whether the instance existed.
func (s *persistentService) removeHeld(ctx context.Context, r *Registration) (bool, error) {
	if s.isHeld == nil || r.Ephemeral {
		return false, nil
	}
	held, err := s.isHeld(ctx, rowKey(r.Key), r.IP, r.Port)
	if err != nil || !held {
		return false, service.Stored(err)
	}
	err = s.writer.write(ctx, persistence.RemoveInstance{ServiceKey: rowKey(r.Key), IP: r.IP, Port: r.Port})
	return err == nil, err
}

func (s *persistentService) ForceHealth(ctx context.Context, k Key, ip string, port uint16, cluster string, healthy bool, user string) error {
	v := s.View(k)
	set, given := v.Meta.Cluster(cluster)
	if !given || set.Checker.Type != CheckNone {
		return service.Errorf(service.HealthChecked, "health check is still working, service: %s, cluster: %s", v.Grouped, cluster).
			Because("health_checked").At("healthy")
	}
	return s.setHealth(ctx, k, ip, port, healthy, user)
}

func (s *persistentService) setHealth(ctx context.Context, k Key, ip string, port uint16, healthy bool, user string) error {
	in := s.persistentInstance(k, ip, port)
	if in == nil || in.Healthy == healthy {
		return nil
	}
	err := s.writer.write(ctx, persistence.SetHealth{ServiceKey: rowKey(k), IP: ip, Port: port, Healthy: healthy})
	switch {
	case err != nil, service.PlanOf(ctx).IsDryRun():
		return err
	case healthy:
		s.recordEvent(Healthy, k.clone(), in, user)
	default:
		s.recordEvent(Unhealthy, k.clone(), in, user)
	}
	return nil
}

// Target describes a persistent instance to the health checker.
type Target struct {
	Key      Key
	IP       string
	Port     uint16
	Cluster  string
	Healthy  bool
	Settings Cluster // the health check settings of its cluster
}

func (s *persistentService) Targets(yield func(Target) bool) {
	more := true
	s.eachEntryIn(s.index.persistent, func(e *entry) {
		if !more {
			return
		}
		e.mu.Lock()
		skip := e.ephemeral || len(e.regs) == 0
		e.mu.Unlock()
		if skip {
			return // skip building a View
		}
		v := e.currentView()
		for _, in := range v.Instances {
			if in.Ephemeral {
				continue
			}
			set, _ := v.Meta.Cluster(in.Cluster)
			more = yield(Target{v.Key, in.IP, in.Port, in.Cluster, in.Healthy, set})
			if !more {
				return
			}
		}
	})
}

// applyInstance applies a committed persistent instance row to memory. A standalone server ignores
// a new instance if its service has ephemeral instances.
func (s *persistentService) applyInstance(row *persistence.Instance) {
	meta, err := s.interner.parse(row.Metadata)
	if err != nil {
		s.log.Error("failed to parse metadata of persistent instance", "ip", row.IP, "port", row.Port, "error", err)
	}
	in := Instance{
		IP: row.IP, Port: row.Port, Cluster: row.Cluster, Weight: row.Weight,
		Healthy: row.Healthy, Enabled: row.Enabled, Metadata: meta,
	}
	in.setID(row.ID)
	k, now := keyOf(row.ServiceKey), lease.Now()
	c := s.lockClient([]byte(ClientID(row.IP, row.Port, false)))
	c.lastActive.Store(now)
	// If two nodes concurrently register an ephemeral and a persistent instance, all nodes list
	// both.
	changed, err := s.publish(c, k, &in, now, s.replicas != nil)
	s.releaseClient(c)
	if err != nil {
		s.log.Warn("ignoring persistent instance because its service has ephemeral instances", "service", k.Grouped(), "ip", row.IP, "port", row.Port)
	}
	if changed {
		s.notify(c.id, k)
	}
}

// withPersistent calls fn with a persistent instance's registration, if it exists, while its client
// is locked. It notifies observers if fn returns true.
func (s *persistentService) withPersistent(k Key, ip string, port uint16, fn func(*client, *registration) bool) {
	c := s.client([]byte(ClientID(ip, port, false)))
	if c == nil {
		return
	}
	c.mu.Lock()
	reg := c.registration(k)
	changed := reg != nil && fn(c, reg)
	s.releaseClient(c)
	if changed {
		s.notify(c.id, k)
	}
}

func (s *persistentService) applyRemoveInstance(op persistence.RemoveInstance) {
	s.withPersistent(keyOf(op.ServiceKey), op.IP, op.Port, func(c *client, reg *registration) bool {
		s.removeRegistration(c, reg, lease.Now())
		return true
	})
}

func (s *persistentService) applyHealth(op persistence.SetHealth) {
	s.withPersistent(keyOf(op.ServiceKey), op.IP, op.Port, func(_ *client, reg *registration) bool {
		if reg.reported.Healthy == op.Healthy {
			return false
		}
		in := *reg.reported
		in.Healthy = op.Healthy
		reg.entry.mu.Lock()
		s.replaceInstance(reg, &in, lease.Now())
		reg.entry.mu.Unlock()
		return true
	})
}

// pruneInstances removes the persistent instances that have no row.
func (s *persistentService) pruneInstances(rows *persistence.Naming) {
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
