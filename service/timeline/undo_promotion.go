package timeline

import (
	"context"
	"slices"

	"github.com/pharos-registry/pharos/service/config"
)

// A promotion publishes the content of a rollout, and then removes the rollout. Its undo reverts only
// the publish, because restoring the rollout would leave the unwanted content on the canaries.

// maxPromotionGap is the longest expected time between the two writes of a promotion, in milliseconds.
const maxPromotionGap = 5000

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
	if err != nil || !promotes(publish, m) || previous.User != r.User || r.At-previous.At > maxPromotionGap {
		return r, []config.Made{m}, err
	}
	return r, []config.Made{publish, m}, nil
}

// promotes reports whether publish gave all clients the content of the rollout that removal ended.
func promotes(publish, removal config.Made) bool {
	return removal.Gray != "" && removal.After == config.ExpectAbsent && publish.Gray == "" &&
		publish.Group == removal.Group && publish.DataID == removal.DataID && publish.After == removal.Before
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
		if c.made.Gray != "" && slices.ContainsFunc(earlier, func(x configChange) bool { return promotes(x.made, c.made) }) {
			promoted[c.subject] = true
		}
		if !promoted[c.subject] {
			rest = append(rest, c)
		}
	}
	return rest
}
