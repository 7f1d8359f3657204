package node

import (
	"slices"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// gatedKinds lists the record kinds that cannot be created until every member supports them. The previous
// release stores records of any kind, but ignores unknown kinds, so it would not enforce a kept drain. Each
// value is the first LogVersion at which all builds support the kind.
var gatedKinds = map[string]int{"kept drain": 9} //nolint:gochecknoglobals // read-only table

// checkKindSupported returns an error if op creates a record of a kind that some member does not
// support. Updates and deletions of existing records are always allowed.
func checkKindSupported(v *cluster.View, op persistence.Op) error {
	doc, ok := op.(persistence.PutDocument)
	if !ok || doc.Revision != 0 {
		return nil
	}
	outdated := slices.IndexFunc(v.Members, func(m cluster.Member) bool {
		return m.Meta.LogVersion != 0 && m.Meta.LogVersion < gatedKinds[doc.Kind] // raftlog checks members of unknown version
	})
	if outdated < 0 {
		return nil
	}
	return service.Errorf(service.Unavailable,
		"cannot create a %s: node %s runs an older version that might not support it; nothing was written; upgrade that node first", doc.Kind, v.Members[outdated].Addr)
}
