package node

import (
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// Every release stores records of any kind, but ignores unknown kinds. That is unsafe for some
// kinds: a node that ignores a service rollout ("split") returns the wrong instances, and a node
// that ignores a token denies its holder. A node that ignores the login policy or a kept drain does
// not enforce it.

// gatedKinds lists the record kinds that cannot be created until every member supports them. Each
// value is the first LogVersion at which all builds support the kind.
var gatedKinds = map[string]int{"split": 6, "token": 6, "login policy": 7, "account": 7, "kept drain": 9} //nolint:gochecknoglobals // read-only table

// Releases 66254ba and 9ade551c both have LogVersion 5, but only 9ade551c supports service rollouts
// and tokens. Calling a peer method that 66254ba lacks distinguishes the two.
const (
	ambiguousLogVersion   = 5
	methodAddedIn9ade551c = "console.applying"
)

// checkKindSupported returns an error if op creates a record of a kind that some member does not
// support. Updates and deletions of existing records are always allowed.
func checkKindSupported(ctx context.Context, v *cluster.View, p *peer.Node, op persistence.Op) error {
	doc, ok := op.(persistence.PutDocument)
	if !ok || doc.Revision != 0 || gatedKinds[doc.Kind] == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	members := v.Members
	outdated := slices.IndexFunc(members, func(m cluster.Member) bool {
		if m.Meta.LogVersion == ambiguousLogVersion && gatedKinds[doc.Kind] == ambiguousLogVersion+1 {
			_, err := peer.Call[string, bool](ctx, p, m.PeerAddr(), methodAddedIn9ade551c, "")
			return err != nil
		}
		return m.Meta.LogVersion != 0 && m.Meta.LogVersion < gatedKinds[doc.Kind] // raftlog checks members of unknown version
	})
	if outdated < 0 {
		return nil
	}
	return service.Errorf(service.Unavailable,
		"cannot create a %s: node %s runs an older version that might not support it; nothing was written; upgrade that node first", doc.Kind, members[outdated].Addr)
}
