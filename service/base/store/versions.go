package store

import (
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// Supports reports whether all members are known to support a log version. It is true if Raft does not
// replicate s.
func (s *Store) Supports(version int) bool {
	return s.raft == nil || s.raft.Members.View().LogVersion() >= version
}

// MembersOlderThan returns the members that are known to support only log versions below version. A member
// that has not responded since this node started is not included.
func MembersOlderThan(v *cluster.View, version int) (addresses []string) {
	for _, m := range v.Members {
		if m.Meta.LogVersion != 0 && m.Meta.LogVersion < version {
			addresses = append(addresses, m.Addr)
		}
	}
	return addresses
}

// checkKindSupported returns an error if op creates a record of a kind that some member does not
// support. Updates and deletions of existing records are always allowed.
func (r *replica) checkKindSupported(op persistence.Op) error {
	doc, ok := op.(persistence.PutDocument)
	if !ok || doc.Revision != 0 {
		return nil
	}
	outdated := MembersOlderThan(r.Members.View(), r.GatedKinds[doc.Kind]) // raftlog checks members of unknown version
	if len(outdated) == 0 {
		return nil
	}
	return service.Errorf(service.Unavailable,
		"cannot create a %s: node %s runs an older version that might not support it; nothing was written; upgrade that node first", doc.Kind, outdated[0])
}
