package service

// maxPromotionGap is the longest expected time between the two writes of a promotion, in milliseconds.
const maxPromotionGap = 5000

// RolloutRemoval holds what a caller knows about the removal of a config rollout. A promotion publishes
// the rollout's content and then removes the rollout. A rollback only removes it, and the config history
// stores the same row for both.
type RolloutRemoval struct {
	MD5         string // of the removed content
	MainMD5     string // of the main version after the removal
	SameContent bool   // replaces both digests if the server has already reported them as equal
	Rollback    bool   // the request is known to be a rollback

	// A caller sets the following fields to decide whether a certain publish belongs to the promotion.
	OtherAuthor bool  // the publish and the removal have different authors
	Gap         int64 // milliseconds from the publish to the removal
}

// IsPromotion reports whether the removal completes a promotion. It is the only such decision: previews,
// the history, notifications, undo and the command line all use it.
func (r RolloutRemoval) IsPromotion() bool {
	sameContent := r.SameContent || (r.MD5 != "" && r.MD5 == r.MainMD5)
	return sameContent && !r.Rollback && !r.OtherAuthor && r.Gap <= maxPromotionGap
}
