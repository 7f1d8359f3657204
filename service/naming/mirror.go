package naming

import (
	"slices"
	"time"
)

// MetaOrigin marks a mirror: a copy of an instance that is registered at another server, whose
// name is the value. Requests with the mark never displace a provider that has registered here
// itself, as one does that has just moved over. A mirror is renewed by registering it again: to a
// beat it is unknown, so that a provider whose beats now arrive here registers itself.
const MetaOrigin = "pharos.origin"

func isMirror(in *Instance) bool {
	_, ok := in.Metadata.Get(MetaOrigin)
	return ok
}

// withoutOrigin returns what counts of the metadata of an overlay. Only the registration says
// whether an instance is a mirror: one that passed for an original would be mirrored back.
func withoutOrigin(set *Metadata) *Metadata {
	mark := func(p Pair) bool { return p.Name == MetaOrigin }
	if !slices.ContainsFunc(set.Pairs(), mark) {
		return set
	}
	return NewMetadata(slices.DeleteFunc(slices.Clone(set.Pairs()), mark))
}

// mirrorHold returns for how long the mirrors of c outlive their replicator. c.mu is held.
func mirrorHold(c *client) (hold time.Duration) {
	const most = 24 * time.Hour
	for _, g := range c.regs {
		if isMirror(g.sent) {
			hold = max(hold, time.Duration(min(g.deletion(), most.Milliseconds()))*time.Millisecond)
		}
	}
	return hold
}
