//go:build linux

package nodetest_test

import (
	"strings"
	"time"
)

// expectation records when lists must or must not contain an instance.
type expectation struct {
	required  time.Time // every list must contain it from this time on; zero if not required
	forbidden time.Time // no list may contain it from this time on; zero if not forbidden
	// pending points to required or forbidden if the change was acknowledged during a fault. That
	// field is set once the fault has healed.
	pending *time.Time
}

// replicationTime is how soon a change must be in every list when there is no fault.
const replicationTime = time.Second

func (s *simulation) beginFault(st *step) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current, s.history, st.began = st, append(s.history, st), time.Now()
	s.canaryOut = s.canaryOut || st.outlastsHold()
	for _, in := range s.instances { // a registration may not have been replicated yet
		if st.effect != noEffect && in.required.After(time.Now()) {
			in.required, in.pending = time.Time{}, &in.required
		}
	}
}

func (s *simulation) endFault() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current = nil
	for _, in := range s.instances {
		if in.pending != nil {
			*in.pending, in.pending = time.Now().Add(replicationTime), nil
		}
	}
}

// The states that a client reports for its instances.
const (
	registered = iota
	unknown    // a deregistration was sent but is not acknowledged
	deregistered
)

func (s *simulation) report(state int, ips ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, ip := range ips {
		if old := s.instances[ip]; old != nil && state == registered { // registering again changes nothing
			continue
		}
		in := &expectation{}
		s.instances[ip] = in
		if state == unknown {
			continue
		}
		from := map[int]*time.Time{registered: &in.required, deregistered: &in.forbidden}[state]
		if s.current == nil || s.current.effect == noEffect {
			*from = time.Now().Add(replicationTime)
		} else {
			in.pending = from
		}
	}
}

// holdExpired reports whether a node may have dropped the instances of unreachable nodes.
// s.mu must be held.
func (s *simulation) holdExpired(node int) bool {
	st := s.current
	return st != nil && min(st.duration+healTime, time.Since(st.began)) >= holdTime && (st.effect == partitionsNode || (st.effect == isolatesNode && st.node == node))
}

// checkList checks an instance list that a client has received from a node.
func (s *simulation) checkList(source string, node int, list string) {
	listed := map[string]bool{}
	for _, rest := range strings.Split(list, `"ip":"`)[1:] {
		ip, _, _ := strings.Cut(rest, `"`)
		listed[ip] = true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now, expired := time.Now(), s.holdExpired(node)
	for ip, in := range s.instances {
		switch {
		case !listed[ip] && s.canaryOut && strings.HasPrefix(ip, canarySubnet):
		case !listed[ip] && !expired && !in.required.IsZero() && now.After(in.required):
			s.failf("%s of node %d omits the instance %s, which is registered since %s", source, node, ip, in.required.Format(clockFormat))
		case listed[ip] && !in.forbidden.IsZero() && now.After(in.forbidden):
			s.failf("%s of node %d has the instance %s, which is deregistered since %s", source, node, ip, in.forbidden.Format(clockFormat))
		}
	}
}
