package config

import (
	"context"
	"slices"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service/config/keypaths"
	"github.com/pharos-registry/pharos/service/config/merge"
)

// rebasedContent returns the content to publish when an undo restores a canary version. undone is the history
// row of the change that is being undone, and canary is the content that the undo would restore.
//
// If the row's rollout is still running, the result is canary. If it has ended, the undo starts the rollout
// again with a newer [Base], and a promotion would then overwrite the changes that the main version has
// received since the original start. rebasedContent therefore merges those changes into canary.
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
	kind := textutil.Deref(main.configType)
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
	name := ReleaseOf(step).Gray
	endedLater := slices.ContainsFunc(rows, func(h HistoryRow) bool { return h.NID > step.NID && startsOrEnds(&h, name) })
	if !endedLater && !startsOrEnds(step, name) {
		return nil
	}
	// The rollout's start is the nearest earlier row that starts or ends it, if that row is not a removal.
	start := step.NID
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
