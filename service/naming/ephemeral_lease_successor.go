package naming

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/lease"
)

// A registration ends before its lease if its client registers the same address again over another
// connection. The new registration is its successor.

// anyAtSameAddress reports whether match returns true for any other registration with the address
// of e.regs[i]. e.mu must be held.
func (e *entry) anyAtSameAddress(i int, match func(*registration) bool) bool {
	at := e.regs[i].reported
	same := func(reg *registration) bool { return reg.reported.IP == at.IP && reg.reported.Port == at.Port }
	for j := i - 1; j >= 0 && same(e.regs[j]); j-- {
		if match(e.regs[j]) {
			return true
		}
	}
	for j := i + 1; j < len(e.regs) && same(e.regs[j]); j++ {
		if match(e.regs[j]) {
			return true
		}
	}
	return false
}

// secondReconnectWindow is how long a successor's connection may still be replaced. If the Java SDK loses
// its connection during a health check, it reconnects twice in a row, and may register in between.
const secondReconnectWindow = 5 * time.Second

// detectReconnect starts c's secondReconnectWindow if its first registration of k duplicates that of
// another connection. Only the other connection's node knows whether it is still open. c.mu must be held.
func (c *client) detectReconnect(k Key, now int64) {
	reg := c.registrationAt(slotKey{k, 0})
	if reg == nil {
		return
	}
	e := reg.entry
	e.mu.Lock()
	defer e.mu.Unlock()
	i, found := slices.BinarySearchFunc(e.regs, reg, compareRegistrations)
	if found && e.anyAtSameAddress(i, func(o *registration) bool { return o.client.connected && reg.isDuplicate(o) }) {
		c.reconnectingUntil.Store(uint32((now + secondReconnectWindow.Milliseconds()) / 1000)) //nolint:gosec // fits until the year 2106
	}
}

// removeSuperseded removes the instances of k that another client has registered again, if their
// old connection is closed or on an unreachable node. It works per address, because a batch arrives
// from a peer in pieces.
func (s *ephemeralService) removeSuperseded(k Key) {
	hasUnreachable := len(s.unreachableMembers()) > 0
	removed := s.removeOrphaned(k, func(e *entry) (old []*registration) {
		for i, reg := range e.regs {
			if (hasUnreachable || reg.client.orphaned.Load()) && e.isReplaced(i) {
				old = append(old, reg)
			}
		}
		return old
	})
	s.notifyRemoved(k, removed)
}

// replaceBatch removes all instances of k from each orphaned or unreachable connection that shares
// an address with c. It runs after c has published its complete batch, so the provider no longer
// has any instance that c's batch lacks. It returns the removed registrations.
func (s *ephemeralService) replaceBatch(c *client, k Key) []*registration {
	return s.removeBatches(k, func(e *entry, i int) bool {
		return e.regs[i].client.connected && e.regs[i].client != c && e.anyAtSameAddress(i, func(o *registration) bool { return o.client == c })
	})
}

// removeBatches applies removeOrphaned to all instances of k whose client has a matching
// registration. match is called with e.mu held.
func (s *ephemeralService) removeBatches(k Key, match func(e *entry, i int) bool) []*registration {
	return s.removeOrphaned(k, func(e *entry) []*registration {
		var clients []*client
		for i, reg := range e.regs {
			if !slices.Contains(clients, reg.client) && match(e, i) {
				clients = append(clients, reg.client)
			}
		}
		if clients == nil {
			return nil
		}
		return slices.DeleteFunc(slices.Clone(e.regs), func(reg *registration) bool { return !slices.Contains(clients, reg.client) })
	})
}

func (s *ephemeralService) Dismiss(k Key, ip string, port uint16) {
	removed := s.removeBatches(k, func(e *entry, i int) bool {
		return e.regs[i].client.orphaned.Load() && e.regs[i].reported.IP == ip && e.regs[i].reported.Port == port
	})
	s.notifyRemoved(k, removed)
}

// removeOrphaned removes the registrations of k that choose returns, if their client is an orphan
// or is connected to an unreachable node. choose is called with e.mu held. The caller must notify
// the observers of the returned registrations.
func (s *ephemeralService) removeOrphaned(k Key, choose func(e *entry) []*registration) (removed []*registration) {
	unreachable := s.unreachableMembers()
	if s.orphanCount.Load() == 0 && len(unreachable) == 0 {
		return nil
	}
	e := s.entry(k)
	if e == nil {
		return nil
	}
	e.mu.Lock()
	old := choose(e)
	e.mu.Unlock()
	now := lease.Now()
	for _, reg := range old {
		c := reg.client
		c.mu.Lock()
		if reg.isRemoved() || (!c.orphaned.Load() && !slices.Contains(unreachable, c.homeNode)) {
			c.mu.Unlock()
			continue
		}
		s.removeRegistration(c, reg, now)
		s.replicateWithdrawal(reg)
		removed = append(removed, reg)
		s.releaseClient(c)
	}
	return removed
}

// notifyRemoved notifies the observers once for each client that has lost registrations of k.
func (s *ephemeralService) notifyRemoved(k Key, removed []*registration) {
	notified := map[*client]bool{}
	for _, reg := range removed {
		if !notified[reg.client] {
			notified[reg.client] = true
			s.notify(reg.client.id, k)
		}
	}
}

// hasOnlyRestored reports whether c's instances of a service equal the registrations that they have
// replaced, so that the instance list is unchanged. replaced must be in list order.
func (c *client) hasOnlyRestored(replaced []*registration) bool {
	if len(replaced) == 0 {
		return false
	}
	e := replaced[0].entry
	e.mu.Lock()
	defer e.mu.Unlock()
	var own []*registration
	for i, reg := range e.regs {
		if reg.client != c {
			continue
		}
		if e.anyAtSameAddress(i, func(*registration) bool { return true }) { // another registration may have been listed
			return false
		}
		own = append(own, reg)
	}
	return slices.EqualFunc(own, replaced, func(a, b *registration) bool { return a.effective.Load().equal(b.effective.Load()) })
}

// isReplaced reports whether e.regs[i] belongs to a connection and has a successor: a newer registration at
// its address whose client is not an orphan. Unless the client of e.regs[i] is an orphan, the successor must
// also be a duplicate of it. A successor must be newer, or two nodes could each remove their own orphan in
// favor of the other's. e.mu must be held.
func (e *entry) isReplaced(i int) bool {
	reg := e.regs[i]
	return reg.client.connected && e.anyAtSameAddress(i, func(o *registration) bool {
		return o.rank > reg.rank && !o.client.orphaned.Load() && (reg.client.orphaned.Load() || reg.isDuplicate(o))
	})
}

// subjects implements distro.Subjects. The subject of a connection's record is its address.
type subjects struct{ s *ephemeralService }

func subjectOf(in *Instance) string { return strconv.Itoa(int(in.Port)) + " " + in.IP }

// Successor returns the record of the highest-ranking ephemeral registration that has the service of record
// id and the address in subject, excluding record id itself.
func (x subjects) Successor(id, subject string) (distro.Record, bool) {
	name, p, _ := splitRecordID(id)
	digits, ip, _ := strings.Cut(subject, " ")
	port, _ := strconv.Atoi(digits) // an invalid subject matches nothing
	compare := func(reg *registration, ip string) int {
		return cmp.Or(cmp.Compare(reg.reported.IP, ip), int(reg.reported.Port)-port)
	}
	for e := x.s.entry(p.Key); e != nil; { // repeats only if the successor is removed meanwhile
		var next *registration
		e.mu.Lock()
		for i, _ := slices.BinarySearchFunc(e.regs, ip, compare); i < len(e.regs) && compare(e.regs[i], ip) == 0; i++ {
			reg := e.regs[i]
			isOtherRecord := reg.client.id != name || reg.slot != p.slot
			if reg.client.ephemeral && isOtherRecord && (next == nil || reg.rank > next.rank) {
				next = reg
			}
		}
		e.mu.Unlock()
		if next == nil {
			break
		}
		if rec, ok := x.s.lookupRecord(next, make([]byte, 0, typicalRecordSize)); ok {
			return rec, true
		}
	}
	return distro.Record{}, false
}
