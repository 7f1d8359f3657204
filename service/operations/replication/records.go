package replication

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// verdict is the result of the last merge of a record.
type verdict uint8

const (
	verdictUnresolved      verdict = iota // not in sync; reread in later rounds
	verdictAbsent                         // neither side has the record
	verdictEqual                          // both sides have the same record
	verdictKept                           // the record differs, and the rules preserve the target's version
	verdictWritten                        // the record was just copied to one side
	verdictPendingDeletion                // to be deleted if the round's deletions are within the limit
)

// syncItem is the sync state of a record that is listed by either side or stored in the state file.
type syncItem struct {
	ancestor

	key        transfer.Key
	listed     bool
	stamps     [2]string // each side's stamp in this round's listings
	readStamps [2]string // the stamps at the last read
	readAt     time.Time
	verdict    verdict
	reason     string
	failures   int // consecutive failed merges
}

// merger synchronizes the durable records.
type merger struct {
	*Link

	kinds             []transfer.Kind
	ignoredFields     []string
	items             map[transfer.Key]*syncItem
	namespaceCount    int               // number of namespaces in the last round
	missingNamespaces []Difference      // selected namespaces that neither side has
	hints             map[string]string // advice for unknown namespaces, by ID
}

func newMerger(l *Link) *merger {
	return &merger{Link: l, kinds: l.replicatedKinds(), ignoredFields: slices.Concat(l.sides[sourceSide].Lacks, l.sides[targetSide].Lacks), hints: map[string]string{}}
}

// replicates reports whether the link replicates k. If a side supports only beta releases, other canary
// versions are excluded.
func (m *merger) replicates(k transfer.Key) bool {
	hidden := k.Kind == transfer.Gray && k.Part != persistence.BetaName && (m.sides[sourceSide].BetaOnly || m.sides[targetSide].BetaOnly)
	return !hidden && slices.Contains(m.kinds, k.Kind) && m.rules.selects(k)
}

func (m *merger) runRound(ctx context.Context) roundResult {
	out := roundResult{start: time.Now(), equal: map[transfer.Kind]int{}}
	out.err = m.refreshItems(ctx)
	if out.err != nil {
		return out
	}
	out.minPause = min(3*time.Since(out.start), 10*time.Second) // listing is expensive, because Nacos includes config content
	due := m.dueItems()
	// The first pass postpones deletions, so that they can be counted. The second pass performs the allowed
	// deletions, in the reverse order of kinds.
	for _, kind := range m.kinds {
		out.err = m.mergeAll(ctx, due[kind], false)
		if out.err != nil {
			return out
		}
	}
	due, out.err = m.allowedDeletions()
	if out.err != nil {
		return out
	}
	for _, kind := range slices.Backward(m.kinds) {
		out.err = m.mergeAll(ctx, due[kind], true)
		if out.err != nil {
			return out
		}
	}
	out.namespaceCount = m.namespaceCount - len(m.missingNamespaces)
	out.differences = m.missingNamespaces
	for k, it := range m.items {
		switch it.verdict {
		case verdictAbsent: // nothing to report
		case verdictEqual:
			out.equal[k.Kind]++
		case verdictKept:
			out.kept = append(out.kept, Difference{k.String(), it.reason})
		default:
			out.differences = append(out.differences, Difference{k.String(), it.reason})
			out.wrote = out.wrote || it.verdict == verdictWritten
		}
	}
	return out
}

// refreshItems updates the items from the listings of both sides.
func (m *merger) refreshItems(ctx context.Context) (err error) {
	if m.items == nil {
		if m.items, err = m.state.load(); err != nil {
			return err
		}
	}
	known := map[string]bool{}
	for k, it := range m.items {
		known[k.Namespace] = true
		it.listed = false
		it.stamps = [2]string{}
	}
	namespaceIDs, errs := m.namespaces(ctx, slices.Collect(maps.Keys(known)))
	if err := cmp.Or(errs[:]...); err != nil {
		return err
	}
	lists, errs := callBoth(m.Link, func(i int) ([]transfer.Entry, error) { return m.sides[i].List(ctx, namespaceIDs, m.kinds) })
	if err := cmp.Or(errs[:]...); err != nil {
		return err
	}
	for side, list := range lists {
		for _, e := range list {
			if m.items[e.Key] == nil {
				m.items[e.Key] = &syncItem{key: e.Key}
			}
			m.items[e.Key].listed, m.items[e.Key].stamps[side] = true, e.Stamp
		}
	}
	// Drop the items that are not replicated. Also drop an item that has no saved state, if neither side
	// lists it or it is an orphaned role.
	maps.DeleteFunc(m.items, func(k transfer.Key, it *syncItem) bool {
		return !m.replicates(k) || (it.ancestor == ancestor{} && (!it.listed || m.isOrphanedRole(k)))
	})
	for i := range m.sides {
		if err := m.checkIdentity(i); err != nil {
			return err
		}
	}
	m.namespaceCount = len(namespaceIDs)
	m.missingNamespaces, err = m.unknownNamespaces(ctx, lists)
	return err
}

// isOrphanedRole reports whether k is a role binding that Nacos retained for a deleted user. If it
// were copied, a new user with that name would inherit it. LDAP users have no user record, so their
// bindings are never orphans.
func (m *merger) isOrphanedRole(k transfer.Key) bool {
	if k.Kind != transfer.Role || strings.HasPrefix(k.Part, "LDAP_") {
		return false
	}
	user := m.items[transfer.Key{Kind: transfer.User, Name: k.Part}]
	return user == nil || user.stamps[sourceSide] == ""
}

// dueItems returns the items to read in this round: those that changed or are not in sync, plus a
// rotating sample of the others, because Nacos listings do not reveal every change. An unchanged
// item that has failed three times in a row is retried only every 30 seconds.
func (m *merger) dueItems() map[transfer.Kind][]*syncItem {
	const maxSampled, minSampleInterval = 20, 5 * time.Second
	const attempts, backOff = 3, 30 * time.Second
	due := map[transfer.Kind][]*syncItem{}
	var unchanged []*syncItem
	for k, it := range m.items {
		if it.failures >= attempts && it.stamps == it.readStamps && time.Since(it.readAt) < backOff {
			continue
		}
		if it.stamps != it.readStamps || it.verdict == verdictUnresolved || it.verdict == verdictWritten || it.verdict == verdictPendingDeletion {
			due[k.Kind] = append(due[k.Kind], it)
		} else if time.Since(it.readAt) > minSampleInterval {
			unchanged = append(unchanged, it)
		}
	}
	slices.SortFunc(unchanged, func(a, b *syncItem) int { return a.readAt.Compare(b.readAt) })
	for _, it := range unchanged[:min(len(unchanged), maxSampled)] {
		due[it.key.Kind] = append(due[it.key.Kind], it)
	}
	return due
}
