package distro

import (
	"maps"
	"slices"
)

// maxRecent limits each generation of recentChanges. The digests repair the rest.
const maxRecent = 1 << 16

// recentChanges has the ids that changed in this and the previous verify interval, as long as a
// starting member could miss them. Syncer.mu guards it.
type recentChanges struct {
	generations [2]map[string]struct{} // newest first
	dumping     int                    // for how many more intervals a member may be loading the records
}

func (r *recentChanges) add(id string) {
	if r.generations[0] == nil {
		r.generations[0] = map[string]struct{}{}
	}
	if len(r.generations[0]) < maxRecent {
		r.generations[0][id] = struct{}{}
	}
}

// ids returns the ids, some of them twice.
func (r *recentChanges) ids() []string {
	return slices.AppendSeq(slices.Collect(maps.Keys(r.generations[0])), maps.Keys(r.generations[1]))
}

// ageRecent starts a new interval.
func (s *Syncer) ageRecent() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recent = recentChanges{[2]map[string]struct{}{nil, s.recent.generations[0]}, max(s.recent.dumping-1, 0)}
}

// noteDump records that a member is loading the records.
func (s *Syncer) noteDump() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recent.dumping = len(s.recent.generations)
}

// appendRecent ends a dump with the records that changed meanwhile. A dump takes several messages,
// so it could otherwise have the removal of a record, but not the record that replaced it.
func (s *Syncer) appendRecent(w *writer) {
	s.mu.Lock()
	ids := s.recent.ids()
	s.mu.Unlock()
	for _, id := range ids {
		if len(w.b) >= maxDumpBytes {
			return
		}
		if rec, ok := s.state(id); ok {
			w.record(rec)
		}
	}
}
