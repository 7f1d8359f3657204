package naming

import (
	"context"
	"errors"
	"strings"

	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/service"
)

// ErrDisconnected is returned for a connection that is closed or is not a naming connection.
var ErrDisconnected = errors.New("connection is closed or is not a naming connection")

// MaxBatch is the maximum number of instances that a connection can publish for one service.
const MaxBatch = 10_000

func (s *ephemeralService) ConnectSDK(id, ip, version string) {
	c := s.lockClient([]byte(id))
	c.open = true
	c.slowSDK = strings.HasPrefix(version, "Nacos-Python-Client")
	s.setHomeNode(c, "")
	s.index.markStale(c)
	c.ip = strings.Clone(ip)
	c.lastActive.Store(lease.Now())
	c.mu.Unlock()
}

func (s *ephemeralService) Alive(id string, at int64) {
	if c := s.client([]byte(id)); c != nil && at > c.lastActive.Load() {
		c.lastActive.Store(at)
	}
}

// replacePublished implements Publish. It reports whether it has deregistered an address.
func (s *ephemeralService) replacePublished(id string, k Key, all []Registration) (deregistered bool, _ error) {
	if len(all) > MaxBatch {
		return false, service.Errorf(service.TooLarge, "a connection is limited to %d instances per service", MaxBatch)
	}
	user := ""
	ins := make([]Instance, 0, len(all))
	for i := range all {
		all[i].Key = k
		all[i].Ephemeral = true
		user = all[i].By
		in, err := s.buildInstance(&all[i])
		if err != nil {
			return false, err
		}
		ins = append(ins, in)
	}
	c, err := s.lockConnection(id)
	if err != nil {
		return false, err
	}
	now := lease.Now()
	before := c.publishedInstances(k)
	s.preserveDrains(k, before, ins)
	ins = assignSlots(before, ins)
	changed := false
	s.replicateTogether(max(len(before), len(ins)), func() { changed, err = s.publishSlots(c, k, ins, now) })
	if changed {
		s.former.add(c, k, before)
		s.recordBatchChanges(k, before, c.publishedInstances(k), user)
		if len(before) == 0 {
			c.detectReconnect(k, now)
		}
	}
	c.mu.Unlock()
	if !changed {
		return false, err
	}
	replaced := s.replaceBatch(c, k)
	if len(before) == 0 && c.hasOnlyRestored(replaced) {
		// The client has reconnected with the same instances, so the list is unchanged. Update only the
		// checkpoint, because pushes would multiply the work of a reconnect storm.
		s.checkpoint.markDirty(id, k)
		for _, reg := range replaced { // otherwise a restart would restore the old connection's instances
			s.checkpoint.markDirty(reg.client.id, k)
		}
		return false, err
	}
	s.notifyRemoved(k, replaced)
	s.notify(id, k)
	for _, reg := range replaced {
		before = append(before, reg.effective.Load())
	}
	return lacksAny(ins, before), err
}

func (s *ephemeralService) PublishBatch(ctx context.Context, id string, k Key, all []Registration) error {
	if err := service.PlanOf(ctx).CheckWrite(); err != nil {
		return err
	}
	if deregistered, err := s.replacePublished(id, k, all); err != nil || !deregistered {
		return err
	}
	return s.replicateRemovals(ctx)
}

// publishSlots replaces c's instances of k with ins, and reports whether any has changed. c.mu must be
// held.
func (s *ephemeralService) publishSlots(c *client, k Key, ins []Instance, now int64) (changed bool, _ error) {
	for i := range ins {
		slotChanged, err := s.publishAt(c, slotKey{k, i}, &ins[i], now, false)
		if err != nil {
			return changed, err
		}
		changed = changed || slotChanged
	}
	return s.removeSlotsFrom(c, k, len(ins), now) || changed, nil
}

// removeSlotsFrom removes c's instances of k in firstSlot and all higher slots, and reports whether
// there were any. c.mu must be held.
func (s *ephemeralService) removeSlotsFrom(c *client, k Key, firstSlot int, now int64) (removed bool) {
	for i := firstSlot; ; i++ {
		reg := c.registrationAt(slotKey{k, i})
		if reg == nil {
			return removed
		}
		s.removeRegistration(c, reg, now)
		s.replicateWithdrawal(reg)
		removed = true
	}
}
