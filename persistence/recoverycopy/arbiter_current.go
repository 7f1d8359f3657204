package recoverycopy

import "context"

// Borrowed returns the version of the recovery copy that [Arbiter.Borrow] has loaded, or "". It must not
// run concurrently with [Arbiter.Borrow] or [Arbiter.Found].
func (a *Arbiter) Borrowed() string { return a.borrowed }

// IsCurrent reports whether this node's cluster owns the recovery copy, and this node has all of its
// content. applied is this node's applied Raft log index. borrowed is an earlier result of
// [Arbiter.Borrowed], which takes the place of the index if the node has no log.
//
// IsCurrent may be called concurrently with the other methods, and therefore does not read a.borrowed.
func (a *Arbiter) IsCurrent(ctx context.Context, applied uint64, borrowed string) (bool, error) {
	// Read through a separate Arbiter, which shares none of the state that the other methods change.
	reader := Arbiter{copy: &Copy{embedded: a.copy.embedded, tables: a.copy.tables, guard: a.guard, cluster: a.copy.cluster}, guard: a.guard}
	header, storedEpoch, err := reader.observe(ctx)
	if err != nil || header.Owner == "" { // without an owner, there is no copy
		return false, err
	}
	localClaim, err := a.copy.embedded.readClaim(ctx)
	if err != nil {
		return false, err
	}
	// Borrowed data has no owner token yet, so the cluster is recognized by its name in the epoch record.
	// That record describes the copy only if both have the same owner.
	if isBorrowed := localClaim.Provisional && localClaim.Token == ""; isBorrowed {
		belongsToCluster := storedEpoch.Name == a.copy.cluster && storedEpoch.Owner == header.Owner
		return belongsToCluster && header.Version == borrowed, nil
	}
	return header.Owner == localClaim.Token && header.AppliedIndex <= applied, nil
}
