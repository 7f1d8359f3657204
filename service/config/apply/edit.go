package apply

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/keypaths"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/config/merge"
)

// Edit is an unpublished change to a config.
type Edit struct {
	Key     config.Key
	Type    string
	BaseMD5 string // identifies the version that was edited
	Base    string // that version as the user received it
	Content string
	Expect  string // the MD5 of the version to merge with
	Choices []merge.Choice
}

// MergedEdit is an Edit that was combined with the current version. It has no secret that is hidden from the user.
type MergedEdit struct {
	Current   string         `json:"current"`
	Theirs    string         `json:"theirs"`  // Current as it was merged, with mask.NewToken for each changed secret
	Content   *string        `json:"content"` // nil while a conflict has no choice
	Conflicts []EditConflict `json:"conflicts"`
	Keys      []string       `json:"keys"` // the keys whose merged value neither side intended
}

// EditConflict has the lines of the current version and of the edit in a region that both changed.
type EditConflict struct {
	Theirs []string `json:"theirs"`
	Mine   []string `json:"mine"`
}

// MergeEdit combines an edit with the current version, and writes nothing.
//
// For masked content, it compares the real secrets of the two stored versions, and merges the masked lines with
// a mark on each changed secret. The user's text never meets a secret, so the result cannot confirm a guess. A mask
// in the result stands for the current value.
func (s *Service) MergeEdit(ctx context.Context, viewer mask.Viewer, e Edit) (*MergedEdit, error) {
	row, err := s.configs.Detail(ctx, e.Key)
	if err != nil {
		return nil, err
	}
	if row == nil || row.MD5 != e.Expect {
		return nil, s.configs.Overtaken(ctx, e.Key, "")
	}
	e.Type = cmp.Or(e.Type, typeOf(row))
	theirs := row.Content
	if viewer.Hides(e.Key) || mask.Holds(e.Base) {
		base, err := s.findVersion(ctx, e.Key, row, e.BaseMD5)
		if err != nil {
			return nil, err
		}
		theirs = markChanges(viewer.Text(e.Key, base), viewer.Text(e.Key, row.Content))
	}
	out := e.mergeWith(theirs)
	if out.Content != nil && !viewer.Hides(e.Key) && mask.Holds(*out.Content) {
		if *out.Content, err = s.fill(e.Key, typeOf(row), *out.Content, row.Content); err != nil {
			return nil, err
		}
	}
	out.Current = viewer.Show(e.Key, row.Content)
	return out, nil
}

func (e Edit) mergeWith(theirs string) *MergedEdit {
	out := &MergedEdit{Theirs: theirs, Conflicts: []EditConflict{}, Keys: []string{}}
	if theirs == e.Base {
		out.Content = &e.Content
		return out
	}
	text, conflicts := merge.Resolve(e.Base, theirs, e.Content, e.Choices)
	for _, c := range conflicts {
		out.Conflicts = append(out.Conflicts, EditConflict{append([]string{}, c.Current...), append([]string{}, c.Other...)})
	}
	if len(e.Choices) < len(conflicts) || slices.Contains(e.Choices[:len(conflicts)], merge.Choice{}) {
		return out
	}
	// Content without readable keys is merged only as text. The preview of the publish reports a syntax error.
	keys, _ := keypaths.MergeConflicts(keypaths.Format(e.Type, e.Key.DataID), e.Base, theirs, e.Content, text)
	out.Keys, out.Content = append(out.Keys, keys...), new(strings.ReplaceAll(text, mask.NewToken, mask.Token))
	return out
}

// findVersion returns the content of the recent version with the given MD5, or "" if the history lacks it.
func (s *Service) findVersion(ctx context.Context, k config.Key, current *config.Row, md5 string) (string, error) {
	if current.MD5 == md5 {
		return current.Content, nil
	}
	page, err := s.configs.History(ctx, k, 1, config.MaxHistoryPage)
	i := slices.IndexFunc(page.Items, func(h config.HistoryRow) bool { return h.MD5 == md5 })
	if err != nil || i < 0 {
		return "", err
	}
	version, err := s.configs.Version(ctx, k, page.Items[i].NID)
	if err != nil || version == nil {
		return "", err
	}
	return version.Content, nil
}

// markChanges is [mask.Text.MarkChanges], but also marks a secret that took the value of another one with the
// same path, as in two profiles. It modifies the paths of both texts.
func markChanges(before, after mask.Text) string {
	added := map[string]int{}
	for _, p := range after.Places {
		added[p.Path]++
	}
	for _, p := range before.Places {
		added[p.Path]--
	}
	for _, places := range [][]mask.Place{before.Places, after.Places} {
		seen := map[string]int{}
		for i, p := range places {
			if added[p.Path] == 0 {
				seen[p.Path]++
				places[i].Path += "#" + strconv.Itoa(seen[p.Path])
			}
		}
	}
	return after.MarkChanges(before)
}
