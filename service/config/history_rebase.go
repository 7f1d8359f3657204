package config

import (
	"context"
	"slices"

	"github.com/pharos-registry/pharos/service/internal/merge"
	"github.com/pharos-registry/pharos/service/keypaths"
)

// rebasedContent returns the content that undoing the row undone gives a canary version. If the
// rollout of that row has ended, it merges the changes to the main version since that rollout started
// into canary. A returning rollout has a newer [Base], so promoting it would otherwise overwrite them.
func (s *Service) rebasedContent(ctx context.Context, undone *HistoryRow, canary merge.Content) (merge.Content, error) {
	k := undone.ConfigKey
	main, err := s.plannedState(ctx, versionRef{key: k})
	if main == nil || err != nil {
		return canary, err
	}
	page, err := s.History(ctx, k, 1, MaxHistoryPage)
	if err != nil {
		return canary, err
	}
	first := firstMainChange(page.Items, undone)
	if first == nil {
		return canary, nil
	}
	var base merge.Content
	if ReleaseOf(first).Kind != releaseCreate {
		h, err := s.requireVersion(ctx, k, first.NID) // an update row holds the replaced content
		if err != nil {
			return canary, err
		}
		base = stateOfRow(h).content
	}
	kind := deref(main.configType)
	if RolloutIncludes(keypaths.Format(kind, k.DataID), base.Text, main.content.Text, canary.Text) {
		return canary, nil
	}
	merged, conflict := merge.Config(kind, k.DataID, base, main.content, canary)
	if conflict != nil {
		conflict.WithStable = true
		return canary, conflictError(conflict)
	}
	return merged, s.CheckNamed(k, merged.Text) // merged content can exceed the size limit
}

// firstMainChange returns the first change to the main version since a rollout started. The step
// argument is any history row of that rollout, and rows is the config's history, newest first.
// If the history no longer includes the start of the rollout, the search begins at the given step.
// The result is nil if the main version has not changed or the rollout is still running.
func firstMainChange(rows []HistoryRow, step *HistoryRow) *HistoryRow {
	name, start := ReleaseOf(step).Gray, step.NID
	if !slices.ContainsFunc(rows, func(h HistoryRow) bool { return h.NID > step.NID && startsOrEnds(&h, name) }) && !startsOrEnds(step, name) {
		return nil
	}
	i := slices.IndexFunc(rows, func(h HistoryRow) bool { return h.NID < step.NID && startsOrEnds(&h, name) })
	if i >= 0 && ReleaseOf(&rows[i]).Kind == releaseGray {
		start = rows[i].NID
	}
	for i, h := range slices.Backward(rows) {
		if h.NID > start && h.PublishType != "gray" {
			return &rows[i]
		}
	}
	return nil
}
