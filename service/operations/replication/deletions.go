package replication

import (
	"cmp"
	"fmt"
	"maps"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// checkIdentity detects that a side's data store was replaced, and puts that side's changes and deletions
// on hold: a record that the new store lacks was lost, and one that differs may be outdated. An empty
// identity, which occurs during a rolling upgrade, is ignored.
func (m *merger) checkIdentity(i int) error {
	side := m.sides[i]
	if m.state == nil || side.Identity == nil {
		return nil
	}
	old, err := m.state.identity(side.Name)
	reported := side.Identity()
	current := persistence.Identity{Embedded: cmp.Or(reported.Embedded, old.Embedded), Rows: cmp.Or(reported.Rows, old.Rows)}
	if err != nil || current == old {
		return err
	}
	all, err := m.state.load() // includes records that the current rules do not select
	if err != nil {
		return err
	}
	maps.Copy(all, m.items) // includes records that were deleted on both sides, and have returned with a backup
	var synced, suspect []*syncItem
	for k, it := range all {
		if oldStore := storeOf(k, old); oldStore == "" || oldStore == storeOf(k, current) {
			continue
		}
		hasState := it.ancestor != ancestor{}
		if hasState {
			synced = append(synced, it)
		}
		if hasState || it.stamps[i] != "" {
			it.verdict = verdictUnresolved
			suspect = append(suspect, it)
		}
	}
	if len(suspect) > 0 {
		m.log.Warn("server's data store was replaced; its differing records and its deletions are on hold", "side", side.Name,
			"hint", "resolve each reported difference; confirm deletions with --max-deletions")
	}
	if err := m.state.addHolds(synced, m.rules.MaxDeletions); err != nil {
		return err
	}
	if err := m.state.editHolds(suspect, func(h *hold) { h.Replaced[m.nameRank(i)] = true }); err != nil {
		return err
	}
	return m.state.setIdentity(side.Name, current)
}

// nameRank returns the index of side i in hold.Replaced. It does not depend on the link's direction.
func (m *merger) nameRank(i int) int {
	if m.sides[i].Name > m.sides[1-i].Name {
		return 1
	}
	return 0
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
		if err := m.state.addHolds(missing, limit); err != nil {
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
