package config

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config/keypaths"
)

// Base describes the main version on which a canary version is based. It is derived from the config
// history, so all nodes agree on it, and it is also available for canary versions that Nacos
// published.
type Base struct {
	MD5 string `json:"baseMd5"` // empty if there was no main version or it is no longer known
	// Outdated is set if the main version has changed since the rollout started, and the canary
	// version lacks that change.
	Outdated bool `json:"outdated"`
}

// BaseOf returns the base of a canary version, or the zero value if the version does not exist.
func (s *Service) BaseOf(ctx context.Context, k Key, name string) (Base, error) {
	g, err := s.Gray(ctx, k, name)
	if err != nil || g == nil {
		return Base{}, err
	}
	formal, err := s.Detail(ctx, k)
	if err != nil {
		return Base{}, err
	}
	return s.computeBase(ctx, g, formal)
}

// computeBase finds the base of g in the history. formal is the main version's current row, or nil.
// The caller must read formal before this call, so that the history read here includes the write of
// formal.
func (s *Service) computeBase(ctx context.Context, g *GrayRow, formal *Row) (Base, error) {
	if formal == nil {
		return Base{}, nil
	}
	p, err := s.History(ctx, g.ConfigKey, 1, MaxHistoryPage)
	if err != nil {
		return Base{}, err
	}
	format := keypaths.Format(textutil.Deref(formal.Type), g.DataID)
	since, complete := rowsSince(g, p.Items)
	// first is the first write to the main version after the rollout started, or -1.
	first := slices.IndexFunc(since, func(h HistoryRow) bool { return h.PublishType != "gray" })
	switch {
	case complete && first < 0, !complete && precedes(formal.Modified, g.Created):
		// The history, or else the modification time, shows that the main version has not changed.
		return Base{MD5: formal.MD5}, nil
	case !complete:
		// The base is unknown, so any difference from the main version counts as a missing change.
		return Base{Outdated: g.Content != formal.Content}, nil
	case ReleaseOf(&since[first]).Kind == releaseCreate:
		// The main version was created after the rollout started, so the base is empty.
		return Base{Outdated: !RolloutIncludes(format, "", formal.Content, g.Content)}, nil
	}
	h, err := s.Version(ctx, g.ConfigKey, since[first].NID) // an update row holds the replaced content
	if err != nil || h == nil {
		return Base{Outdated: true}, err
	}
	return Base{MD5: h.MD5, Outdated: !RolloutIncludes(format, h.Content, formal.Content, g.Content)}, nil
}

// rowsSince returns the history rows written after the canary version g was created, oldest first.
// rows is newest first; if it does not reach back to the creation, since is nil and complete is
// false. Later updates of g do not move its base, because an update such as adding an address
// merges nothing from the main version.
func rowsSince(g *GrayRow, rows []HistoryRow) (since []HistoryRow, complete bool) {
	n := slices.IndexFunc(rows, func(h HistoryRow) bool { return startsOrEnds(&h, g.Name) })
	if n < 0 || strings.TrimSpace(rows[n].Op) != "I" { // Nacos before 2.5 records no history for canary versions
		n = slices.IndexFunc(rows, func(h HistoryRow) bool { return precedes(h.Modified, g.Created) })
	}
	if n < 0 {
		return nil, false
	}
	since = slices.Clone(rows[:n])
	slices.Reverse(since)
	return since, true
}

// startsOrEnds reports whether h records the creation or the removal of the named canary version.
func startsOrEnds(h *HistoryRow, name string) bool {
	return h.PublishType == "gray" && strings.TrimSpace(h.Op) != "U" && ReleaseOf(h).Gray == name
}

// precedes reports whether a is definitely before b, given that MySQL stores only whole seconds.
func precedes(a, b time.Time) bool {
	if a.Nanosecond() == 0 {
		a = a.Add(time.Second - time.Nanosecond)
	}
	return a.Before(b)
}

// includesChanges reports whether the content canary contains every change from the content base to
// the content latest. The test is whether latest lies on a shortest path of line insertions and
// deletions from base to canary. A line that both latest and canary changed is compared word by
// word.
func includesChanges(base, latest, canary string) bool {
	if latest == base || latest == canary {
		return true
	}
	b, l, g := strings.Split(base, "\n"), strings.Split(latest, "\n"), strings.Split(canary, "\n")
	return onShortestEditPath(b, l, g) || onShortestEditPath(b, l, substituteMergedLines(b, l, g))
}

// maxLinePairs limits the comparisons that editDistance performs.
const maxLinePairs = 4 << 20

// editDistance returns the number of insertions and deletions that turn a into b, or -1 if the
// inputs are too large.
func editDistance(a, b []string) int {
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for len(a) > 0 && len(b) > 0 && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	if len(a) > 0 && len(b) > maxLinePairs/len(a) {
		return -1
	}
	common := make([]int, len(b)+1) // longest common subsequence length for each prefix of b
	for _, line := range a {
		diagonal := 0
		for j := range b {
			above := common[j+1]
			if line == b[j] {
				common[j+1] = diagonal + 1
			} else {
				common[j+1] = max(above, common[j])
			}
			diagonal = above
		}
	}
	return len(a) + len(b) - 2*common[len(b)]
}

// checkPromotion verifies that promoting g would not overwrite a later change to the main version.
// It returns the precondition for the publish, so that the promotion replaces only the version
// checked here.
func (s *Service) checkPromotion(ctx context.Context, g *GrayRow, expect string) (string, error) {
	formal, err := s.Detail(ctx, g.ConfigKey)
	if err != nil {
		return "", err
	}
	now := ExpectAbsent
	if formal != nil {
		now = cmp.Or(formal.MD5, ExpectAny) // a manually inserted row may have no MD5
	}
	if expect != ExpectAny && now != ExpectAny && expect != now {
		return "", s.Overtaken(ctx, g.ConfigKey, "")
	}
	b, err := s.computeBase(ctx, g, formal)
	if err == nil && b.Outdated {
		err = service.Errorf(service.Conflict, "the current version has changed since rollout %s started, and promoting the rollout would overwrite that change; "+
			"apply the same change to the rollout, or roll it back and start a new rollout", g.Name).Keyed("gray_outdated", "name", g.Name)
	}
	return now, err
}
