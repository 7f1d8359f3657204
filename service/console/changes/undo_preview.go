package changes

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/pharos-registry/pharos/service"
)

// kindRollout is the record kind of service rollouts.
const kindRollout = "split"

// previewReverts adds the effects of undoing events, which must not be config changes, to the dry
// run of ctx. As in a real undo, a rejected revert is an error only if nothing was undone before
// it; otherwise it becomes a warning. anyUndone is true if config changes were undone first.
func (s *Service) previewReverts(ctx context.Context, u *Undoing, events []*Event, anyUndone bool) error {
	plan := service.PlanOf(ctx)
	for i, e := range events {
		// Each event of a zone holds only an excerpt of the zone, and gets its own effect. The
		// events of any other subject are combined, and the oldest decides the result.
		same := func(other *Event) bool { return other.Subject == e.Subject && e.Subject.Kind != kindZone }
		if slices.ContainsFunc(events[:i], same) {
			continue
		}
		netChange := *e
		for _, older := range events[i:] {
			if same(older) {
				netChange.Before = older.Before
			}
		}
		if bytes.Equal(netChange.Before, netChange.After) {
			continue
		}
		effect, err := s.effectOf(ctx, u, &netChange)
		if err != nil && !anyUndone {
			return err
		}
		if err != nil { // the checks ran against the current state, which the earlier steps would change
			effect.Warnings = append(effect.Warnings, service.Warning{
				Key: "undo_may_be_skipped", Message: "This change is skipped unless the other changes remove the obstacle: " + service.Text(err),
				Params: map[string]string{"reason": service.Text(err)},
			})
		}
		anyUndone = true
		if !slices.ContainsFunc(plan.Effects(), func(x service.Effect) bool { return x.Subject == effect.Subject && x.Kind == kindIntentions }) {
			plan.AddEffect(effect)
		}
	}
	return nil
}

// effectOf returns the effect of undoing an event, and the error that the write would return.
func (s *Service) effectOf(ctx context.Context, u *Undoing, e *Event) (service.Effect, error) {
	x := &e.Subject
	effect := service.Effect{
		Subject: x.Subject, Part: x.Part, Action: actionOf(e.After, e.Before), Type: "json", Before: indentState(e.After), After: indentState(e.Before),
	}
	if x.Kind == kindRollout && s.o.Rollouts != nil {
		traffic, err := s.o.Rollouts.PreviewRecord(ctx, x.serviceKey(), e.Before)
		if err != nil {
			return effect, err
		}
		effect = traffic
	}
	// The write runs its own checks, up to the point where the plan records or rejects it.
	if err := s.revert(ctx, u, e); err != nil && !errors.Is(err, service.ErrDryRun) {
		return effect, err
	}
	return effect, nil
}

func indentState(state json.RawMessage) *string {
	var b bytes.Buffer
	if json.Indent(&b, state, "", "  ") != nil { // state is nil, because the subject does not exist
		return nil
	}
	return new(b.String())
}
