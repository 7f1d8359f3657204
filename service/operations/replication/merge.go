package replication

import (
	"maps"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// comparison is a record as both sides have it.
type comparison struct {
	it      *syncItem
	current [2]transfer.Record
	digests [2]string // empty if the side does not have the record
	winner  int       // the side to copy from, if the verdict is verdictWritten
}

// judge returns the verdict for a record whose ancestor is up to date. If it is verdictWritten, the caller must
// copy the record from c.winner. Unless mayDelete is set, judge returns verdictPendingDeletion for a deletion.
func (m *merger) judge(c *comparison, mayDelete bool) (v verdict) {
	it := c.it
	if c.digests == [2]string{} {
		return verdictAbsent
	} else if c.digests[sourceSide] == c.digests[targetSide] {
		return verdictEqual
	}
	it.reason = m.describeDifference(c.current)
	c.winner, v = m.decide(it, c.digests)
	switch exists := c.current[c.winner] != nil; {
	case v == verdictKept && it.key.Kind == transfer.User:
		return m.checkKeptUser(it, c.current)
	case v != verdictWritten:
		return v
	case m.state == nil: // the link only compares
		return verdictUnresolved
	case exists && it.Replaced[m.nameRank(c.winner)]:
		it.reason += "; on hold because the data store of " + m.sides[c.winner].Name + " was replaced, so its version may be outdated; " +
			"make the record identical on both servers, or delete the state file to compare them as in a first run"
		return verdictUnresolved
	case !exists && it.stamps[c.winner] != "": // delete only if the listing and the read agree
		return verdictUnresolved
	case !exists && !mayDelete:
		return verdictPendingDeletion
	}
	return verdictWritten
}

// digest returns the digest of the parts of a record that both sides can store.
func (m *merger) digest(r transfer.Record) string {
	if r["type"] == "toml" && (m.sides[sourceSide].NoTOML || m.sides[targetSide].NoTOML) {
		r = maps.Clone(r)
		r["type"] = "text"
	}
	return r.Digest(m.ignoredFields...)
}

// healthField is the record field for the health of a persistent instance. It is present only if
// the server does not run a health check for the instance.
const healthField = "healthy"

// comparableHealth returns the records without healthField if both exist but only one has the
// field, because the side without it runs its own health check.
func comparableHealth(current [2]transfer.Record) [2]transfer.Record {
	for i, r := range current {
		if other := current[1-i]; r[healthField] != "" && other != nil && other[healthField] == "" {
			current[i] = maps.Clone(r)
			delete(current[i], healthField)
		}
	}
	return current
}

// rebaseHealth updates an ancestor whose digest was computed without healthField, so that the
// field's appearance is not treated as a change. If both records are otherwise unchanged, the
// source wins, because the target's health may be left over from a check.
func (m *merger) rebaseHealth(a ancestor, current [2]transfer.Record) ancestor {
	for _, r := range []transfer.Record{current[targetSide], current[sourceSide]} {
		if r[healthField] != "" && r.Digest(slices.Concat(m.ignoredFields, []string{healthField})...) == a.Base {
			a.Base = m.digest(r)
			break
		}
	}
	return a
}

// advanceAncestor returns the new common ancestor after a read has found the given digests. The
// ancestor advances if both sides agree, or if the last write is found on its destination side.
// Otherwise the result is a.
func (m *merger) advanceAncestor(a ancestor, digests [2]string) ancestor {
	if digests[sourceSide] == digests[targetSide] {
		return ancestor{Base: digests[sourceSide]}
	}
	for i, s := range m.sides {
		if a.SentTo == s.Name && a.Sent == digests[i] {
			return ancestor{Base: a.Sent, hold: a.hold}
		}
	}
	return a
}

// decide returns the verdict for a record that differs. If the verdict is verdictWritten, winner is the side
// to copy from. A side has changed the record if its digest differs from it.Base. The digest of a missing
// record is empty.
func (m *merger) decide(it *syncItem, digests [2]string) (winner int, _ verdict) {
	kind := it.key.Kind
	// Servers discard the settings of an empty service automatically, so missing settings are not a
	// deletion.
	twoWay := m.rules.selection(kind).Direction == Both && m.sides[sourceSide].Put != nil && !kind.IsSetting()
	switch {
	case !twoWay && digests[sourceSide] == "" && (it.Base == "" || m.sides[sourceSide].Partial || kind.IsSetting()):
		// Only the target has the record, and nothing shows that the source deleted it.
		return targetSide, verdictKept
	case digests[targetSide] == it.Base, kind.IsSetting() && digests[targetSide] == "":
		// Only the source changed the record, or the target lacks the settings.
		return sourceSide, verdictWritten
	case twoWay && (digests[sourceSide] == it.Base || m.rules.Conflict == ToWins):
		// Only the target changed the record, or the target wins the conflict.
		return targetSide, verdictWritten
	case kind.IsAccount(), m.rules.Conflict == ToWins: // never lock the target's users out
		return targetSide, verdictKept
	case m.rules.Conflict == FromWins:
		return sourceSide, verdictWritten
	}
	if m.state != nil {
		it.reason += "; this is a conflict, so make the record identical on both servers or configure which server wins conflicts"
	}
	return sourceSide, verdictUnresolved
}

// describeDifference explains how two records differ, without revealing their values.
func (m *merger) describeDifference(current [2]transfer.Record) string {
	var fields []string
	for i, r := range current {
		if r == nil {
			return "exists only on " + m.sides[1-i].Name
		}
		for name, v := range r {
			if m.digest(transfer.Record{name: v}) != m.digest(transfer.Record{name: current[1-i][name]}) {
				fields = append(fields, strings.Replace(name, "fingerprint", "password", 1))
			}
		}
	}
	slices.Sort(fields)
	return "differs in " + strings.Join(slices.Compact(fields), ", ")
}

// buildChange returns the change that copies the winner's record to the other side. It preserves
// the fields that the winner cannot store.
func (m *merger) buildChange(from *comparison) transfer.Change {
	winner := from.winner
	src, old := m.sides[winner], from.current[1-winner]
	c := transfer.Change{Key: from.it.key, Record: maps.Clone(from.current[winner]), Expect: old.MD5(), Origin: src.Name}
	for _, name := range src.Lacks {
		if c.Record != nil && old[name] != "" {
			c.Record[name] = old[name]
		}
	}
	if src.NoTOML && old["type"] == "toml" && c.Record["type"] == "text" {
		c.Record["type"] = "toml"
	}
	for _, name := range m.sides[1-winner].Lacks { // writing an empty value would erase a value that the link cannot read
		if c.Record[name] == "" {
			delete(c.Record, name)
		}
	}
	return c
}
