package apply

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
)

const (
	commitsKind = "applied commits" // also the lock of a change set that records a commit

	// Limits of one namespace's record. Beyond them, the commits that were applied first are forgotten.
	maxCommits        = 500
	maxCommittedNames = 100_000

	// everyName is recorded for a commit that pruned the whole namespace.
	everyName = "*"
)

// commitRecord holds the commit that was last applied to each config of a namespace, including the pruned configs.
// It is one record, so that a commit costs a single conditional write however many configs it leaves unchanged.
type commitRecord struct {
	Commits []appliedCommit `json:"commits"` // the last applied comes first
}

type appliedCommit struct {
	Commit

	Names []byte `json:"names"` // a series of digests of GROUP/NAME
}

// byName returns the commits by the digest of a name. r may be nil.
func (r *commitRecord) byName() map[string]Commit {
	all := map[string]Commit{}
	for _, c := range cmp.Or(r, &commitRecord{}).Commits {
		for digest := range slices.Chunk(c.Names, digestSize) {
			all[string(digest)] = c.Commit
		}
	}
	return all
}

// with returns a record in which the names belong to c. It returns r, which may be nil, if they already do.
func (r *commitRecord) with(c Commit, names []string) *commitRecord {
	owners, isChanged := r.byName(), false
	for _, name := range names {
		digest := keyDigest(name)
		isChanged, owners[digest] = isChanged || owners[digest].ID != c.ID, c
	}
	if !isChanged {
		return r
	}
	digests := map[string][]byte{} // by commit ID
	for _, digest := range slices.Sorted(maps.Keys(owners)) {
		digests[owners[digest].ID] = append(digests[owners[digest].ID], digest...)
	}
	next, count := &commitRecord{}, 0
	for _, x := range append([]appliedCommit{{Commit: c}}, cmp.Or(r, &commitRecord{}).Commits...) {
		x.Names = digests[x.ID]
		delete(digests, x.ID)
		if len(x.Names) > 0 && len(next.Commits) < maxCommits && count < maxCommittedNames {
			next.Commits, count = append(next.Commits, x), count+len(x.Names)/digestSize
		}
	}
	return next
}

// errCommitRaced means that another apply came between the plan of an apply and its write.
var errCommitRaced = service.Errorf(service.Conflict, "another apply changed the same configs while this one was running; run the apply again").Because("changed")

// check returns an error unless source may write the named configs. r may be nil.
func (r *commitRecord) check(source *Source, names []string) error {
	owners := r.byName()
	var later []string
	var raced error
	for _, name := range names {
		owner, isRecorded := owners[keyDigest(name)]
		if !isRecorded { // a pruning commit had no such file, which says nothing about the files of another repository
			owner = owners[keyDigest(everyName)]
			isRecorded = source.Known[owner.ID] == Descendant
		}
		switch {
		case !isRecorded || source.mayReplace(owner):
		case source.precedes(owner) && !source.AllowOlder:
			later = append(later, name+" by "+owner.String())
		default:
			raced = errCommitRaced
		}
	}
	if len(later) == 0 {
		return raced
	}
	if more := len(later) - maxListedConfigs; more > 0 {
		later = append(later[:maxListedConfigs], fmt.Sprintf("and %d more configs", more))
	}
	return service.Errorf(service.Conflict, "nothing was written, because commit %s would replace what a later commit applied: %s",
		source.Commit, strings.Join(later, "; ")).Keyed("older_commit")
}

func commitsKey(tenant string) records.Key {
	return records.Key{Namespace: service.NamespaceID(tenant)}
}

func namesOf(versions []Version) []string {
	names := make([]string, len(versions))
	for i, v := range versions {
		names[i] = v.Group + "/" + v.DataID
	}
	return names
}

// Commits returns the recorded commits of a namespace, the last applied first.
func (s *Service) Commits(ctx context.Context, tenant string) ([]Commit, error) {
	last, err := s.commits.Latest(ctx, records.Ref{Key: commitsKey(tenant)})
	all := []Commit{}
	for _, c := range cmp.Or(last.Value, &commitRecord{}).Commits {
		all = append(all, c.Commit)
	}
	return all, service.Stored(err)
}

// commitLocks returns the locks of a change set with the extra data.
func commitLocks(data []byte) []string {
	var w written
	if json.Unmarshal(data, &w) == nil && w.Source == nil {
		return nil
	}
	return []string{commitsKind}
}

// recordCommit checks and records the commit of a change set before its first write. The change set holds its
// locks by then, and may have waited for approval since it was planned.
func (s *Service) recordCommit(ctx context.Context, data []byte, _ *config.Applied) error {
	var w written
	if err := json.Unmarshal(data, &w); err != nil || w.Source == nil {
		return err
	}
	names := namesOf(w.Configs)
	_, err := s.commits.Change(ctx, records.Ref{Key: commitsKey(w.Tenant)}, func(old records.Record[commitRecord]) (*commitRecord, error) {
		return old.Value.with(w.Source.Commit, names), old.Value.check(w.Source, names)
	})
	return service.Stored(err)
}

// recordUnchangedCommit records the commit of configs that already match their files, except where a later commit
// is recorded. It fails if an apply has changed such a config since the plan, or may be about to.
func (s *Service) recordUnchangedCommit(ctx context.Context, u *Unchanged, names []string) error {
	last, err := s.commits.Latest(ctx, records.Ref{Key: commitsKey(u.Tenant)})
	if err != nil {
		return service.Stored(err)
	}
	owners := last.Value.byName()
	isLater := func(name string) bool {
		owner, isRecorded := owners[keyDigest(name)]
		return isRecorded && u.Source.precedes(owner) && !u.Source.mayReplace(owner)
	}
	next := last.Value.with(u.Source.Commit, slices.DeleteFunc(names, isLater))
	if next == last.Value {
		return nil
	}
	// An apply that recorded its commit before last has either finished or still holds a lock. Any other
	// apply makes the conditional write fail, or sees its result.
	if err := cmp.Or(s.configs.Unlocked(ctx, u.Tenant, config.WholeNamespace), s.configs.Unlocked(ctx, u.Tenant, commitsKind)); err != nil {
		return err
	}
	for _, v := range u.Configs {
		if isLater(v.Group + "/" + v.DataID) {
			continue
		}
		if err := s.checkUnchanged(ctx, v.key(u.Tenant), v.MD5); err != nil {
			return err
		}
	}
	_, err = s.commits.Put(ctx, commitsKey(u.Tenant), last.Revision, "", next)
	return err
}

// checkUnchanged fails if an apply has written a config since it had the given digest.
func (s *Service) checkUnchanged(ctx context.Context, k config.Key, digest string) error {
	if last := s.records.Read(recordKey(k)).Value; cmp.Or(last, &record{MD5: config.ExpectAbsent}).MD5 == digest {
		return nil
	}
	row, err := s.configs.Detail(ctx, k)
	if err == nil && cmp.Or(row, &config.Row{MD5: config.ExpectAbsent}).MD5 != digest {
		return errCommitRaced
	}
	return err
}
