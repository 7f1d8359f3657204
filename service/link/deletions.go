package link

import (
	"cmp"
	"fmt"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/transfer"
)

// checkIdentity detects that a side's data store was replaced, and puts deletions of its records on
// hold: a record that the new store lacks was lost, not deleted. An empty identity, which occurs
// during a rolling upgrade, is ignored.
func (m *merger) checkIdentity(side *Side) error {
	if m.state == nil || side.Identity == nil {
		return nil
	}
	old, err := m.state.identity(side.Name)
	reported := side.Identity()
	current := persistence.Identity{Embedded: cmp.Or(reported.Embedded, old.Embedded), Rows: cmp.Or(reported.Rows, old.Rows)}
	if err != nil || current == old {
		return err
	}
	stored, err := m.state.load() // includes records that the current rules do not select
	if err != nil {
		return err
	}
	var possiblyLost []*syncItem
	for k, it := range stored {
		if oldStore := storeOf(k, old); oldStore != "" && oldStore != storeOf(k, current) {
			it = cmp.Or(m.items[k], it)
			it.verdict = verdictUnresolved
			possiblyLost = append(possiblyLost, it)
		}
	}
	if len(possiblyLost) > 0 {
		m.log.Warn("server's data store was replaced; deletions of records missing from it are on hold until confirmed with --max-deletions", "side", side.Name)
	}
	if err := m.state.addHolds(possiblyLost, deletionHold{Held: true, Limit: m.rules.MaxDeletions}); err != nil {
		return err
	}
	return m.state.setIdentity(side.Name, current)
}

// storeOf returns the ID of the store that holds the record k, on a side with the identity id.
func storeOf(k transfer.Key, id persistence.Identity) string {
	if k.Kind.IsNaming() || k.Kind == transfer.Governing {
		return id.Embedded
	}
	return id.Rows
}

// missingItems returns the previously synced items that a side has lost or deleted. emptied reports
// whether no other synced record, apart from accounts and settings, is still listed on both sides.
func (m *merger) missingItems() (all []*syncItem, emptied bool) {
	emptied = true
	for k, it := range m.items {
		switch listed := it.stamps[sourceSide] != "" && it.stamps[targetSide] != ""; {
		case it.verdict == verdictPendingDeletion:
			all = append(all, it)
		case it.Base == "" || k.Kind.IsSetting(): // records that were never synced, and settings, are ignored
		case !listed && it.verdict == verdictUnresolved: // count failed reads too, or a large loss could pass the limit in small batches
			all = append(all, it)
		case listed && !k.Kind.IsAccount(): // accounts do not count, because a new server also has an administrator
			emptied = false
		}
	}
	return all, emptied
}

// allowedDeletions returns the pending deletions that are not on hold. If a round has too many
// deletions, it puts all of them on hold until an operator confirms them.
func (m *merger) allowedDeletions() (map[transfer.Kind][]*syncItem, error) {
	missing, emptied := m.missingItems()
	limit := m.rules.MaxDeletions
	tooMany := m.rules.tooManyDeletions(len(missing), emptied)
	if tooMany {
		if err := m.state.addHolds(missing, deletionHold{Held: true, Limit: limit}); err != nil {
			return nil, err
		}
	}
	due := map[transfer.Kind][]*syncItem{}
	for _, it := range missing {
		// An operator confirms a hold by setting --max-deletions to another value than when the hold began.
		switch confirmed := limit > 0 && limit != it.Limit; {
		case it.verdict != verdictPendingDeletion: // an unresolved item only counts toward the limit
		case !tooMany && (!it.Held || confirmed):
			due[it.key.Kind] = append(due[it.key.Kind], it)
		default:
			suggestedLimit := len(missing)
			if suggestedLimit == it.Limit { // the same value would not confirm the hold
				suggestedLimit++
			}
			it.reason += fmt.Sprintf("; deletion is on hold because it may be due to data loss (%d on hold); confirm the deletions with --max-deletions %d, or delete the state file to copy the records back", len(missing), suggestedLimit)
		}
	}
	return due, nil
}
