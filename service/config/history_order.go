package config

import (
	"cmp"
	"context"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// HistoryOrder returns a function that compares any two of the given history row IDs, oldest row
// first. The ID 0 precedes all rows.
func (s *Service) HistoryOrder(ctx context.Context, nids []int64) (func(a, b int64) int, error) {
	if !s.db.HistoryByTime() {
		return cmp.Compare[int64], nil
	}
	times := map[int64]time.Time{}
	for _, nid := range nids {
		h, err := s.db.History(ctx, nid)
		if err != nil {
			return nil, service.Stored(err)
		}
		if h != nil {
			times[nid] = h.Modified
		}
	}
	return func(a, b int64) int { return cmp.Or(times[a].Compare(times[b]), cmp.Compare(a, b)) }, nil
}
