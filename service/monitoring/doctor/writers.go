package doctor

import (
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/dbsync"
)

// unclaimedRows returns the IDs of the history rows that this node did not write.
func (s *Service) unclaimedRows() (ids []int64) {
	if s.o.Follower != nil {
		for _, w := range s.o.Follower.Unclaimed() {
			ids = append(ids, w.NID)
		}
	}
	return ids
}

// checkOtherWriter reports config changes in the external database that every member denies having
// made. A member that is unreachable or has restarted since denies nothing,
// so its writes are never reported. reports[0] must be this node's report.
func (s *Service) checkOtherWriter(found *Findings, reports []nodeReport, viewer auth.Viewer) {
	if s.o.Follower == nil || len(reports) <= len(reports[0].Links) {
		return
	}
	writes := slices.DeleteFunc(s.o.Follower.Unclaimed(), func(w dbsync.Write) bool {
		return !viewer.Sees(config.Resource(w.Key)) ||
			slices.ContainsFunc(reports, func(r nodeReport) bool { return !slices.Contains(r.Unclaimed, w.NID) })
	})
	if len(writes) == 0 {
		return
	}
	var names []string
	for _, w := range writes {
		names = append(names, w.Key.DataID)
	}
	found.Add("other_writer", "", "configs", abbreviateList(names), "time", writes[len(writes)-1].Seen.UTC().Format(time.RFC3339))
}
