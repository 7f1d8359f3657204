package rollout

import (
	"cmp"
	"slices"
	"time"
)

const (
	// evidenceTime is how long a canary must be healthy with the new content, in milliseconds.
	evidenceTime = 10_000
	// A canary of an automatic rollout has failed after maxLapses lapses, each within lapseMemory of the last.
	maxLapses, lapseMemory = 2, 600_000
)

// evidence is what the leader has seen of a canary since it received a config. The registry alone is not
// enough: it does not notice an HTTP client that restarts before its heartbeat expires.
type evidence struct {
	Good   int64 `json:"good,omitempty"`   // since when it has been healthy, in Unix milliseconds; 0 if it is not
	Proven bool  `json:"proven,omitempty"` // it has been healthy for evidenceTime

	// A lapse is a failure or a restart that has ended. It was too short for the guard to act.
	Down      int64 `json:"down,omitempty"`      // since when it has failed or has not listened; 0 if neither applies
	Confirmed bool  `json:"confirmed,omitempty"` // it has failed in a later pass than Down
	Lapses    int   `json:"lapses,omitempty"`
	Lapsed    int64 `json:"lapsed,omitempty"` // when the last lapse ended
}

// clientOf returns the config client of m, or an empty client if there is none.
func (o *observation) clientOf(m *member) *client {
	return cmp.Or(o.byName[[2]string{m.IP, m.App}], &client{})
}

// hasContent reports whether a canary has fetched the new version. An application that does not listen
// must have read the config after it was selected.
func (o *observation) hasContent(m *member) bool {
	c := o.clientOf(m)
	return c.fetched || (!m.Listens && c.LastRead > max(o.since, m.Selected))
}

// recordEvidence adds this observation to the evidence of each canary.
func (o *observation) recordEvidence(hasPath bool) {
	now, sides := time.Now().UnixMilli(), o.members.byService()
	for i := range o.members {
		m := &o.members[i]
		switch {
		case !m.Canary:
			m.evidence = evidence{}
			continue
		case m.Graceful, m.Idle, m.Unknown, sides[m.Service].othersFail(): // the new version is not the cause
			m.Down, m.Confirmed = 0, false
		default:
			o.recordLapse(m, now, hasPath)
		}
		if m.state() != healthGood {
			m.Good = 0
		} else if o.hasContent(m) {
			m.Good = min(cmp.Or(m.Good, now), now)
			m.Proven = m.Proven || now-m.Good >= evidenceTime
		}
	}
}

// recordLapse follows a canary through a brief failure. Without a health path, the only sign of a quick
// restart is that the client stops listening and reads the config again.
func (o *observation) recordLapse(m *member, now int64, hasPath bool) {
	c := o.clientOf(m)
	if m.hasFailed() || (m.Listens && c.listeners == 0) {
		wasDown := m.Down != 0
		if wasDown && m.hasFailed() && !m.Accepted {
			m.Confirmed = true
		}
		m.Down = cmp.Or(m.Down, now)
		return
	}
	// The canary is up. In an automatic rollout, a confirmed failure or a restart that just ended is a lapse.
	restarted := !hasPath && m.Down != 0 && m.Good != 0 && c.LastRead > m.Good
	if o.automatic && (m.Confirmed || restarted) {
		m.Lapses++
		m.Lapsed = now
		m.Good = 0
	} else if now-m.Lapsed > lapseMemory {
		m.Lapses, m.Lapsed = 0, 0
	}
	m.Down, m.Confirmed = 0, false
}

// anticipateExpiry treats a canary that was killed and replaced as gone, although its registration has
// not expired yet.
func (o *observation) anticipateExpiry(m *member) {
	// A canary that went down just after it received the change may have been crashed by the change.
	survivedChange := m.Down >= max(o.changed, m.Selected)+reactionTime
	if m.Left != 0 || !survivedChange {
		return
	}
	isUnresponsive := m.Fault == faultPath || m.Fault == faultUnhealthy
	if !m.Listens || !isUnresponsive || o.clientOf(m).listeners > 0 {
		return
	}
	m.Left = m.Down // tentatively, because replaces reads it
	if o.members.replaces(m) {
		m.Replaced, m.Fault = true, ""
	} else {
		m.Left = 0
	}
}

// isMissed reports whether an automatic rollout must wait for a canary that left and was not replaced. An
// application that shuts down because of a config looks like one that was scaled in, so scaling in is
// assumed only if the canary had proven healthy and its service still runs.
func (o *observation) isMissed(m *member) bool {
	leftUnreplaced := m.Left != 0 && !m.Replaced && m.Restarted == 0
	if !o.automatic || !m.Canary || !m.Listens || !leftUnreplaced {
		return false
	}
	scaledIn := m.Proven && slices.ContainsFunc(o.members, func(x member) bool { return x.Service == m.Service && x.Left == 0 })
	return !scaledIn
}
