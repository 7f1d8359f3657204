package naming

import (
	"slices"
	"time"
)

// MetaOrigin is the metadata key that marks a mirror, a copy of an instance registered on another
// server. Its value names that server.
//
// A mirror never displaces a provider that has registered here directly, for example after a
// migration. A mirror is renewed by registering it again. Heartbeats treat it as unknown, so that a
// provider whose heartbeats now arrive here registers itself.
const MetaOrigin = "pharos.origin"

func isMirror(in *Instance) bool {
	_, ok := in.Metadata.Get(MetaOrigin)
	return ok
}

// withoutOrigin removes MetaOrigin from the metadata of an override. Only the registration decides whether an
// instance is a mirror; a mirror that looked like an original would be mirrored back.
func withoutOrigin(override *Metadata) *Metadata {
	mark := func(p Pair) bool { return p.Name == MetaOrigin }
	if !slices.ContainsFunc(override.Pairs(), mark) {
		return override
	}
	return NewMetadata(slices.DeleteFunc(override.Pairs(), mark))
}

// mirrorTTL returns how long c's mirrors survive after their replicator stops renewing them. c.mu
// must be held.
func mirrorTTL(c *client) (hold time.Duration) {
	const maxTTL = 24 * time.Hour
	for _, reg := range c.regs {
		if isMirror(reg.reported) {
			hold = max(hold, time.Duration(min(reg.deleteTimeout(), maxTTL.Milliseconds()))*time.Millisecond)
		}
	}
	return hold
}
