//go:build linux

package cluster

import (
	"slices"
	"time"
)

// staggerDelay is longer than the heartbeat timeout of an instance.
const staggerDelay = 25 * time.Second

func (s *site) restartEach() {
	for _, n := range s.l.running() {
		s.stop(n)
		s.start(n)
	}
}

// replaceEach is the rolling update of a StatefulSet without volumes. It waits only for readiness.
func (s *site) replaceEach() {
	for ordinal := siteSize - 1; ordinal >= 0; ordinal-- {
		s.replace(ordinal)
	}
}

// replaceTogether returns an operation that replaces count random nodes at the same time.
func replaceTogether(count int) func(*site) {
	return func(s *site) { s.replace(s.l.rand.Perm(siteSize)[:count]...) }
}

// replaceCrashed replaces a node that had no chance to hand over its work.
func (s *site) replaceCrashed() {
	ordinal := s.l.rand.IntN(siteSize)
	s.l.kill(s.nodes[ordinal])
	sleep(faultDuration)
	s.replace(ordinal)
}

// replace stops nodes, and starts successors with empty disks.
func (s *site) replace(ordinals ...int) {
	var nodes []*node
	for _, ordinal := range ordinals {
		nodes = append(nodes, s.nodes[ordinal])
	}
	s.stop(nodes...)
	for i, ordinal := range ordinals {
		if s.w != nil {
			s.w.detachClients(nodes[i])
		}
		nodes[i] = s.create(ordinal)
	}
	s.start(nodes...)
}

// restartStaggered stops all nodes, and starts one of them long before the others.
func (s *site) restartStaggered() {
	nodes := s.l.running()
	s.stop(nodes...)
	s.launch(nodes[0])
	sleep(staggerDelay)
	s.start(nodes[:2]...)
	s.start(nodes...)
}

func (s *site) scaleOutAndIn() {
	added := []*node{s.create(siteSize), s.create(siteSize + 1)}
	s.start(added...)
	s.awaitMembers()
	s.w.verify()
	operator := &monitor{l: s.l, token: s.l.token}
	s.l.waitUntil("five nodes have no alarm or warning", func() string { return operator.findSymptom(s.w.ctx) })
	for i, n := range slices.Backward(added) {
		s.stop(n)
		s.w.detachClients(n)
		delete(s.nodes, siteSize+i)
		delete(s.addrs, siteSize+i)
		s.updateDNS()
		s.l.removeMember(n)
	}
}

// restartWithoutDatabase restarts everything, and the database returns last.
func (s *site) restartWithoutDatabase() {
	nodes := s.l.running()
	s.stop(nodes...)
	s.db.Kill()
	s.start(nodes...)
	for _, n := range nodes {
		s.l.waitUntil("a node serves without the database", func() string {
			if r := n.probeRead(s.w.ctx); !r.ok() {
				return r.String()
			}
			return s.w.findListMismatch(s.w.ctx, n)
		})
	}
	s.db.Restart()
}
