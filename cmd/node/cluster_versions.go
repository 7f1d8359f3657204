package node

import (
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// gatedKinds lists the record kinds that cannot be created until every member supports them. A node stores
// records of any kind, but does not enforce those of an unknown kind. Each value is the first LogVersion at
// which all builds support the kind.
var gatedKinds = map[string]int{auth.ApplicationKind: credentialsVersion} //nolint:gochecknoglobals // read-only table

// credentialsVersion is the first LogVersion at which all builds accept an application's previous password,
// tokens that expire when idle, and the login tokens of named tokens.
// For 0.9.0: its nodes support none of these, nor the records of applications in gatedKinds.
const credentialsVersion = 10

// membersOlderThan returns the members that are known to support only log versions below version. A member
// that has not responded since this node started is not included.
func membersOlderThan(v *cluster.View, version int) (addresses []string) {
	for _, m := range v.Members {
		if m.Meta.LogVersion != 0 && m.Meta.LogVersion < version {
			addresses = append(addresses, m.Addr)
		}
	}
	return addresses
}

// checkKindSupported returns an error if op creates a record of a kind that some member does not
// support. Updates and deletions of existing records are always allowed.
func checkKindSupported(v *cluster.View, op persistence.Op) error {
	doc, ok := op.(persistence.PutDocument)
	if !ok || doc.Revision != 0 {
		return nil
	}
	outdated := membersOlderThan(v, gatedKinds[doc.Kind]) // raftlog checks members of unknown version
	if len(outdated) == 0 {
		return nil
	}
	return service.Errorf(service.Unavailable,
		"cannot create a %s: node %s runs an older version that might not support it; nothing was written; upgrade that node first", doc.Kind, outdated[0])
}
