package changes

import (
	"context"
	"slices"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

// A promotion publishes the content of a rollout, and then removes the rollout. Its undo reverts only
// the publish, because restoring the rollout would leave the unwanted content on the canaries.

// changesOfRow returns the history row nid and its change. If the row completes a promotion, the
// changes also include the promotion's publish.
func (s *Service) changesOfRow(ctx context.Context, nid int64) (*config.Release, []config.Made, error) {
	r, m, err := s.o.Config.MadeBy(ctx, nid)
	if err != nil || !r.Promoted {
		return r, []config.Made{m}, err
	}
	page, err := s.o.Config.History(ctx, config.Key{Tenant: config.Namespace(r.Namespace), Group: r.Group, DataID: r.DataID}, 1, config.MaxHistoryPage)
	i := slices.IndexFunc(page.Items, func(h config.HistoryRow) bool { return h.NID == m.NID })
	if i < 0 || i+1 == len(page.Items) {
		return r, []config.Made{m}, err
	}
	previous, publish, err := s.o.Config.MadeBy(ctx, page.Items[i+1].NID)
	if err != nil {
		return r, []config.Made{m}, err
	}
	removal := removalAfter(publish, m)
	removal.OtherAuthor, removal.Gap = previous.User != r.User, r.At-previous.At
	if !removal.IsPromotion() {
		return r, []config.Made{m}, nil
	}
	return r, []config.Made{publish, m}, nil
}

// removalAfter describes two changes. It returns the zero value unless they are a publish to the main
// version and the removal of a rollout of the same config.
func removalAfter(publish, removal config.Made) service.RolloutRemoval {
	if removal.Gray == "" || removal.After != config.ExpectAbsent || publish.Gray != "" || publish.Group != removal.Group || publish.DataID != removal.DataID {
		return service.RolloutRemoval{}
	}
	return service.RolloutRemoval{MD5: removal.Before, MainMD5: publish.After}
}

// withoutPromotedRollouts drops the removal and the earlier steps of each rollout whose promotion is
// among the changes, which must be sorted newest first.
func withoutPromotedRollouts(changes []configChange) (rest []configChange) {
	promoted := map[Subject]bool{}
	for i, c := range changes {
		earlier := changes[i+1:]
		if c.made.NID == 0 { // the tables of Nacos before 2.5 have no rows for rollouts, so the order is unknown
			earlier = changes
		}
		if c.made.Gray != "" && slices.ContainsFunc(earlier, func(x configChange) bool { return removalAfter(x.made, c.made).IsPromotion() }) {
			promoted[c.subject] = true
		}
		if !promoted[c.subject] {
			rest = append(rest, c)
		}
	}
	return rest
}
