package distro

import (
	"maps"
	"slices"
)

// maxRecentIDs limits each generation of recentChanges. Anti-entropy repairs the overflow.
const maxRecentIDs = 1 << 16

// recentChanges holds the IDs that changed in the current and previous anti-entropy intervals. IDs
// are recorded only while a starting member could miss them. Syncer.mu guards it.
type recentChanges struct {
	generations       [2]map[string]struct{} // newest first
	dumpIntervalsLeft int                    // intervals left in which a member may be doing its initial load
}

func (r *recentChanges) add(id string) {
	if r.generations[0] == nil {
		r.generations[0] = map[string]struct{}{}
	}
	if len(r.generations[0]) < maxRecentIDs {
		r.generations[0][id] = struct{}{}
	}
}

// ids returns the IDs of both generations, possibly with duplicates.
func (r *recentChanges) ids() []string {
	return slices.AppendSeq(slices.Collect(maps.Keys(r.generations[0])), maps.Keys(r.generations[1]))
}

// rotateRecent discards the older generation and starts a new one.
func (s *Syncer) rotateRecent() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recent.generations[1] = s.recent.generations[0]
	s.recent.generations[0] = nil
	s.recent.dumpIntervalsLeft = max(s.recent.dumpIntervalsLeft-1, 0)
}

// noteDump starts recording recent changes, because a member is doing its initial load.
func (s *Syncer) noteDump() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recent.dumpIntervalsLeft = len(s.recent.generations)
}

// appendRecent appends the recently changed records to the last message of a dump. A dump spans
// several messages, so its first ones may be outdated by then.
func (s *Syncer) appendRecent(w *messageWriter) {
	s.mu.Lock()
	ids := s.recent.ids()
	s.mu.Unlock()
	for _, id := range ids {
		if len(w.b) >= maxDumpBytes {
			return
		}
		if rec, ok := s.resolveState(id); ok {
			s.writeRecord(w, rec)
		}
	}
}
