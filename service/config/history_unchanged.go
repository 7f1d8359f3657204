package config

import (
	"context"
	"strings"
)

// ChangedNothing reports whether the history row nid is an update that left the content and all
// recorded attributes as they were. It returns false if that cannot be determined.
func (s *Service) ChangedNothing(ctx context.Context, nid int64) bool {
	h, err := s.db.History(ctx, nid)
	if err != nil || h == nil || h.Err != nil || strings.TrimSpace(h.Op) != "U" {
		return false
	}
	after, err := s.stateAfter(ctx, h, versionRef{h.ConfigKey, ReleaseOf(h).Gray})
	if err != nil || after == nil {
		return false
	}
	before := stateOfRow(h)
	if !before.hasAttributes || !after.hasAttributes {
		return before.content == after.content && before.app == after.app && before.rule == after.rule
	}
	return before.equal(after)
}
