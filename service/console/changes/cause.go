package changes

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
)

const (
	causeTimeout    = 3 * time.Second
	maxCachedCauses = 2000
	maxOtherCauses  = 2
	// A search result is reused for freshCauseTTL while events and usage data may still arrive, and
	// for settledCauseTTL once the problem is that old.
	freshCauseTTL   = 3 * time.Second
	settledCauseTTL = time.Minute
	// recoveryTime is how long an undone change stays the only candidate, so that
	// the alarm can resolve before another undo is offered.
	recoveryTime = time.Minute
)

// onset is the start of a problem: its subject, and its time in Unix ms, or 0 for now.
type onset struct {
	subject service.Subject
	since   int64
}

func (o onset) time() int64 { return cmp.Or(o.since, time.Now().UnixMilli()) }

// suspect is an operation that may have caused a problem. It is immutable.
type suspect struct {
	op       *operation
	event    *Event // the event of op that is related to the problem
	relation string // how the event is related to the problem; see suspectsOf
	inferred bool   // only an address shows the relation
	remedy   bool   // the event restored capacity or took back a change
}

type cachedSuspects struct {
	suspects []suspect // newest first, regardless of permissions
	expires  time.Time
}

// causeFinder finds the recent changes that are related to problems.
type causeFinder struct {
	s     *Service
	usage *usage.Service

	mu    sync.Mutex // guards the following field
	cache map[onset]cachedSuspects
}

// Causes returns the function that finds the possible causes of problems in the change history.
func (s *Service) Causes(uses *usage.Service) alarm.CauseFinder {
	return (&causeFinder{s: s, usage: uses, cache: map[onset]cachedSuspects{}}).find
}

// find returns the most likely cause of each problem, or nil for a problem that has none. It considers only the
// events that the viewer may see and, unless r is nil, that are in the scope of that receiver.
func (f *causeFinder) find(ctx context.Context, problems []alarm.Finding, viewer auth.Viewer, r *alarm.Receiver) []*alarm.PossibleCause {
	onsets := make([]onset, len(problems))
	for i := range problems {
		onsets[i] = onset{problems[i].Subject, problems[i].Since}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), causeTimeout) // other callers share the result
	defer cancel()
	suspects, missing := f.cached(onsets)
	if len(missing) > 0 {
		found := f.search(ctx, missing)
		f.store(found)
		maps.Copy(suspects, found)
	}
	hidden := func(e *Event) bool { return !f.s.canView(viewer, e) || (r != nil && !f.s.isInScope(r, e)) }
	causes := make([]*alarm.PossibleCause, len(problems))
	undone := map[string]bool{} // by event ID; not cached, so that an undo shows immediately
	isUndone := func(x suspect) bool {
		if _, known := undone[x.event.ID]; !known {
			undone[x.event.ID] = f.s.isUndone(ctx, x)
		}
		return undone[x.event.ID]
	}
	lastChange := f.s.recentChangeTimes(ctx)
	for i, o := range onsets {
		visible := slices.DeleteFunc(slices.Clone(suspects[o]), func(x suspect) bool { return hidden(x.event) })
		if len(visible) == 0 {
			continue
		}
		if x, ok := justUndone(visible, o, isUndone, lastChange); ok {
			visible = []suspect{x}
		}
		causes[i] = f.describe(visible[0], suspects[o], isUndone(visible[0]), hidden)
		for _, x := range f.alternatives(visible, isUndone) {
			causes[i].Others = append(causes[i].Others, *f.describe(x, suspects[o], false, hidden))
		}
	}
	return causes
}

// justUndone returns the newest suspect that has just been undone. The last change to the suspect's subject
// must be within recoveryTime, and must precede neither the problem nor any suspect. suspects is sorted newest
// first, and lastChange is the result of recentChangeTimes.
func justUndone(suspects []suspect, o onset, isUndone func(suspect) bool, lastChange func(Subject) int64) (suspect, bool) {
	repaired := map[Subject]bool{} // the subjects for which a remedy preceded the problem
	for _, x := range suspects {
		subject := x.event.Subject
		repaired[subject] = repaired[subject] || x.remedy
		if !repaired[subject] && isUndone(x) && lastChange(subject) >= max(o.since-timeRounding, suspects[0].event.At) {
			return x, true
		}
	}
	return suspect{}, false
}

// alternatives returns the suspects to list after the first: the newest other operations that are
// still in effect.
func (f *causeFinder) alternatives(suspects []suspect, isUndone func(suspect) bool) (others []suspect) {
	listed := map[*operation]bool{suspects[0].op: true}
	superseded := map[Subject]bool{} // the subjects whose older changes are no longer in effect
	for _, x := range suspects {
		subject := x.event.Subject
		rolloutEnded := subject.Kind == kindConfig && subject.Part != "" && f.s.o.Config.MD5(subject.configKey(), subject.Part) == ""
		isCandidate := !listed[x.op] && !superseded[subject] && !rolloutEnded && !x.remedy
		if len(others) < maxOtherCauses && isCandidate && !isUndone(x) {
			others = append(others, x)
			listed[x.op] = true
		}
		if x.remedy || subject.Kind != kindConfig { // only the changes to a config can be undone separately
			superseded[subject] = true
		}
	}
	return others
}

func (f *causeFinder) cached(onsets []onset) (found map[onset][]suspect, missing []onset) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now, found := time.Now(), map[onset][]suspect{}
	maps.DeleteFunc(f.cache, func(_ onset, c cachedSuspects) bool { return now.After(c.expires) })
	for _, o := range onsets {
		if c, ok := f.cache[o]; ok {
			found[o] = c.suspects
		} else {
			missing = append(missing, o)
		}
	}
	return found, missing
}

func (f *causeFinder) store(found map[onset][]suspect) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.cache) > maxCachedCauses {
		clear(f.cache)
	}
	for o, suspects := range found {
		ttl := freshCauseTTL
		if time.Since(time.UnixMilli(o.time())) > settledCauseTTL {
			ttl = settledCauseTTL
		}
		f.cache[o] = cachedSuspects{suspects, time.Now().Add(ttl)}
	}
}

// describe converts the suspect x to a cause. The all argument lists every suspect of the problem. If part of
// x's operation is hidden from the reader, the cause consists of the related event alone.
func (f *causeFinder) describe(x suspect, all []suspect, undone bool, hidden func(*Event) bool) *alarm.PossibleCause {
	op, subject := x.op, x.event.Subject
	if slices.ContainsFunc(op.events, hidden) {
		op = &operation{events: []*Event{x.event}}
	}
	c := &alarm.PossibleCause{Change: op.change(), Relation: x.relation, Inferred: x.inferred, Undone: undone}
	if i := slices.Index(c.Subjects, alarm.ChangeSubject(subject)); i > 0 { // a summary names only the first subjects
		c.Subjects[0], c.Subjects[i] = c.Subjects[i], c.Subjects[0]
	}
	if !undone {
		f.s.offerUndo(c, op, x.event, all)
	}
	return c
}
