package config

import (
	"context"
	"slices"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// FindDeleted returns a page of the recycle bin: the last deletion of each visible config that does
// not exist, and whose data ID or group matches search.
func (s *Service) FindDeleted(ctx context.Context, f HistoryFilter, limit int, search service.Search, sees func(auth.Resource) bool) (ReleasePage, error) {
	var seen []Key
	f.Removals = true
	return s.FindReleases(ctx, f, limit, func(h *HistoryRow) bool {
		if (!search.Match(h.DataID) && !search.Match(h.Group)) || s.MD5(h.ConfigKey, "") != "" || slices.Contains(seen, h.ConfigKey) {
			return false
		}
		seen = append(seen, h.ConfigKey)
		return sees(Resource(h.ConfigKey))
	})
}
