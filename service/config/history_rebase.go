package config

import (
	"context"
	"slices"

	"github.com/pharos-registry/pharos/service/internal/merge"
	"github.com/pharos-registry/pharos/service/keypaths"
)

// rebasedContent returns the content with which a removed canary version returns. It includes the
// changes to the main version since the rollout started, because a new canary version takes the
// current main version as its [Base], and promoting it would otherwise overwrite those changes.
func (s *Service) rebasedContent(ctx context.Context, removal *HistoryRow) (merge.Content, error) {
	k, canary := removal.ConfigKey, stateOfRow(removal).content
	main, err := s.plannedState(ctx, versionRef{key: k})
	if main == nil || err != nil {
		return canary, err
	}
	page, err := s.History(ctx, k, 1, MaxHistoryPage)
	if err != nil {
		return canary, err
	}
	first := firstMainChange(page.Items, removal)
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
		return canary, conflictError(conflict)
	}
	return merged, s.CheckNamed(k, merged.Text) // merged content can exceed the size limit
}

// firstMainChange returns the oldest row of the main version since the start of the rollout that
// removal ended, or nil. rows is newest first. If it lacks the start, the search begins at removal.
func firstMainChange(rows []HistoryRow, removal *HistoryRow) *HistoryRow {
	name, start := ReleaseOf(removal).Gray, removal.NID
	i := slices.IndexFunc(rows, func(h HistoryRow) bool { return h.NID < removal.NID && startsOrEnds(&h, name) })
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
