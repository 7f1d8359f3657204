package alarm

import (
	"context"
	"slices"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/naming"
)

// maxExplained limits the problems of one request or notification whose causes are searched for.
const maxExplained = 200

// PossibleCause is the latest change before a problem that is related to the problem's subject.
type PossibleCause struct {
	Change

	// Relation is "service" or "config" for a change to the subject itself, "listened" for a config
	// that the service uses, or "dependency" for a service that it calls.
	Relation string `json:"relation" enum:"config,dependency,listened,service"`
	Inferred bool   `json:"inferred,omitempty"` // only an address links the service to the config or the dependency
	UndoLink string `json:"undoLink,omitempty"` // like Link; empty if the change cannot be undone

	UndoCommand string `json:"undoCommand,omitempty"` // the command line that previews the undo or ends a drain, if any
	Undone      bool   `json:"undone,omitempty"`      // the change has been taken back, so no undo is offered

	Others []PossibleCause `json:"others,omitempty"` // up to two earlier candidates, newest first; they have no Others
}

// edited returns a copy of c in which edit has been applied to every candidate.
func (c *PossibleCause) edited(edit func(*PossibleCause)) *PossibleCause {
	out := *c
	out.Others = slices.Clone(c.Others)
	edit(&out)
	for i := range out.Others {
		edit(&out.Others[i])
	}
	return &out
}

// withoutInferred returns the candidates of c that are not inferred, or nil if there are none.
func (c *PossibleCause) withoutInferred() *PossibleCause {
	known := slices.DeleteFunc(append([]PossibleCause{*c}, c.Others...), func(x PossibleCause) bool { return x.Inferred })
	if len(known) == 0 {
		return nil
	}
	known[0].Others = known[1:]
	return &known[0]
}

// CauseFinder returns a new PossibleCause, or nil, for each problem. A problem whose Since is 0 has
// just begun. Only changes that the viewer may read are considered. If r is not nil, they must also
// pass its namespace and team filters.
type CauseFinder func(ctx context.Context, problems []Finding, viewer auth.Viewer, r *Receiver) []*PossibleCause

// PossibleCauses returns, for each problem, a possible cause that the viewer may read, or nil.
func (s *Service) PossibleCauses(ctx context.Context, problems []Finding, language string, viewer auth.Viewer) []*PossibleCause {
	return s.findCauses(ctx, problems, localizer(language), viewer, nil)
}

func (s *Service) findCauses(ctx context.Context, problems []Finding, l localizer, viewer auth.Viewer, r *Receiver) []*PossibleCause {
	causes := make([]*PossibleCause, len(problems))
	var selected []Finding
	var indexes []int
	for i := range problems {
		if p := &problems[i]; p.isExplainable() && len(selected) < maxExplained && !s.hasKnownCause(p) {
			selected, indexes = append(selected, *p), append(indexes, i)
		}
	}
	if s.o.Causes == nil || len(selected) == 0 {
		return causes
	}
	denied := s.alarmsAfterDenial()
	for i, c := range s.o.Causes(ctx, selected, viewer, r) {
		if c != nil && denied[selected[i].Cause] { // the denial is the better explanation
			c = c.withoutInferred()
		}
		if c == nil {
			continue
		}
		causes[indexes[i]] = c.edited(func(c *PossibleCause) {
			c.Note, c.Subjects = "", c.Subjects[:min(len(c.Subjects), maxChangeSubjects)]
			c.Summary = l.changeSummary(&c.Change, c.verb(), "")
			if c.Inferred {
				c.Summary += l.choose(" (link to the service inferred from an address)", "（与该服务的关联根据地址推断）")
			}
		})
	}
	return causes
}

// hasKnownCause reports whether the cause of f is certain, so that no change should be blamed.
func (s *Service) hasKnownCause(f *Finding) bool {
	return f.Subject.Kind == subjectService && s.o.SLA.NeverSentHeartbeat(f.serviceKey())
}

// isExplainable reports whether to search for the cause of f. A silent condition without a start
// time may be arbitrarily old. When a rollout or plan stops, the latest change is the stop itself.
func (f *Finding) isExplainable() bool {
	return (f.Subject.Kind == subjectService || f.Subject.Kind == subjectConfig) &&
		(f.Since != 0 || !Lookup(f.Condition).Silent) && f.Condition != RolloutStopped && f.Condition != PlanHeld
}

// Explain adds namespace display names and possible causes to alarms.
func (s *Service) Explain(ctx context.Context, views []View, language string, viewer auth.Viewer) {
	s.NameNamespaces(ctx, views, language)
	problems := make([]Finding, len(views))
	for i := range views {
		problems[i] = views[i].Finding
	}
	for i, c := range s.PossibleCauses(ctx, problems, language, viewer) {
		views[i].PossibleCause = c
	}
}

// ServiceCause returns the possible cause of a service's most urgent current problem, even if no
// alarm has fired yet. It returns nil if there is no problem or no cause that the viewer may read.
func (s *Service) ServiceCause(ctx context.Context, k naming.Key, language string, viewer auth.Viewer) *PossibleCause {
	subject := serviceSubject(k)
	problems := slices.DeleteFunc(s.ServiceFindings(naming.Scope{Namespace: k.Namespace, Who: viewer}), func(f Finding) bool { return f.Subject != subject })
	if since := s.o.SLA.UnhealthySince(k); since != 0 {
		problems = append(problems, Finding{Cause: Cause{UnhealthyInstances, subject}, Since: since})
	}
	if len(problems) == 0 {
		return nil
	}
	s.mu.Lock()
	for _, e := range s.ledger.active {
		if problems[0].Since == 0 && e.State == Firing && e.Cause == problems[0].Cause {
			problems[0].Since = e.Since
		}
	}
	s.mu.Unlock()
	return s.PossibleCauses(ctx, problems[:1], language, viewer)[0]
}

// viewsFor returns the due alarms as a receiver gets them.
func (s *Service) viewsFor(ctx context.Context, r *Receiver, due []*entry) []View {
	l, views, firing := localizer(r.Language), make([]View, len(due)), make([]Finding, len(due))
	for i, e := range due {
		views[i] = l.view(&e.Alarm)
		if e.State == Firing {
			firing[i] = e.Finding
		}
	}
	for i, c := range s.findCauses(ctx, firing, l, auth.Viewer{}, r) { // only administrators can save receivers
		views[i].PossibleCause = c
	}
	return views
}
