package config

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
)

// loadPageSize is the number of canary versions read per query in a full scan.
const loadPageSize = 1000

// loadState tracks the full loads of the cache.
type loadState struct {
	requested service.Signal // asks Run to call Load
	done      atomic.Bool    // the first Load has finished
	// orphans holds the removals of orphaned canary versions. It needs no lock: only the first Load
	// adds to it, and Run drains it afterward.
	orphans []persistence.RemoveGray
}

func (l *loadState) addOrphan(r *persistence.Gray) {
	l.orphans = append(l.orphans, persistence.RemoveGray{ConfigKey: r.ConfigKey, Name: r.Name})
}

// drainOrphans calls remove for each orphan, and clears the list unless a call fails.
func (l *loadState) drainOrphans(remove func(persistence.RemoveGray) error) error {
	for _, op := range l.orphans {
		if err := remove(op); err != nil {
			return err
		}
	}
	l.orphans = nil
	return nil
}

// Load fills the cache with the metadata of all configs in the database. Writes that commit during
// the load take precedence over the loaded rows.
func (s *Service) Load(ctx context.Context) error {
	ctx = persistence.OnPrimary(ctx)
	if s.db.Shared() && s.loads.done.Load() {
		return cmp.Or(s.db.Sync(ctx, persistence.SyncScope{All: true}), s.joinFeed(ctx))
	}
	// The load replaces a cached item only by compare-and-swap, so that it cannot undo a concurrent write.
	// before holds the item that the next swap of each config expects, and seen records the versions that
	// the database has. A config with only a main version leaves before once its row is loaded, and is not
	// added to seen. After the scans, the versions in before that were not seen are removed from the cache.
	before := s.cache.snapshot()
	seen := map[versionRef]bool{}
	if err := s.db.ScanConfigs(ctx, func(r *Row) error { return s.loadMainVersion(ctx, r, before, seen) }); err != nil {
		return fmt.Errorf("load configs: %w", err)
	}
	if err := s.loadGrays(ctx, before, seen); err != nil {
		return fmt.Errorf("load gray configs: %w", err)
	}
	for k, it := range before {
		if now := withoutUnseen(k, it, seen); now != it {
			s.storeLoaded(k, it, now)
		}
	}
	if s.db.Shared() {
		if err := s.joinFeed(ctx); err != nil && !errors.Is(err, persistence.ErrUnavailable) {
			return fmt.Errorf("load configs: %w", err)
		}
	}
	s.loads.done.Store(true)
	return nil
}

// storeLoaded replaces the cached item old with now, unless a write has replaced it meanwhile.
func (s *Service) storeLoaded(k Key, old, now *Item) {
	if s.cache.compareAndSwap(k, old, now) {
		s.countIfStale(k, old)
	}
}

// withoutUnseen returns the item without the versions that Load did not find in the database, or
// nil if no version remains.
func withoutUnseen(k Key, it *Item, seen map[versionRef]bool) *Item {
	if it == nil {
		return nil
	}
	grays := it.grays
	if it.Formal != nil && !seen[versionRef{key: k}] {
		if len(grays) == 0 {
			return nil
		}
		it = &Item{grays: grays}
	}
	for i := range grays {
		if !seen[versionRef{k, grays[i].Gray}] {
			it = it.withoutGray(grays[i].Gray)
		}
	}
	return it
}

// loadMainVersion caches the metadata of a main version. Load describes before and seen.
func (s *Service) loadMainVersion(ctx context.Context, r *Row, before map[Key]*Item, seen map[versionRef]bool) error {
	c, err := s.copyFromSummary(ctx, r, textutil.Deref(r.Tags))
	if err != nil {
		return err
	}
	k := r.ConfigKey
	it, expected := before[k]
	if !expected {
		if cached := s.cache.Get(k); cached.isListed() && cached.Formal.About.ID < r.ID {
			it = cached // the config was deleted and created again during the scan
		}
	}
	if c != nil { // nil if the config is gone or unreadable
		old := it
		upToDate := old.isListed() && old.Formal.MD5 == c.MD5 && old.Formal.sameRow(c)
		if !upToDate {
			it = old.withMainVersion(c)
			s.storeLoaded(k, old, it)
		}
	}
	if it != nil && len(it.grays) > 0 {
		before[k] = it // the canary versions have yet to be compared with the database
		seen[versionRef{key: k}] = true
	} else {
		delete(before, k)
	}
	return nil
}

// copyFromSummary builds a Copy from a row that was read without content. It reads the content only
// if the row has no MD5 or is the switch config, and then returns nil if the config is gone or
// unreadable.
func (s *Service) copyFromSummary(ctx context.Context, r *persistence.ConfigInfo, tags string) (*Copy, error) {
	if r.MD5 != "" && r.DataID != switchDataID {
		c := newCopyWithoutContent(r.Size, r.MD5, r.EncryptedDataKey, textutil.Deref(r.Type), "", r.Modified)
		c.About = aboutOf(r, tags)
		return c, nil
	}
	full, err := s.db.Config(ctx, r.ConfigKey)
	if err != nil || full == nil {
		return nil, err
	}
	return s.copyFromRow(full, tags), nil
}

// loadGrays caches the metadata of all canary versions, page by page. Load describes before and seen.
func (s *Service) loadGrays(ctx context.Context, before map[Key]*Item, seen map[versionRef]bool) error {
	for after := int64(0); ; {
		rows, err := s.db.GraySizes(ctx, after, loadPageSize)
		if err != nil {
			return err
		}
		if s.expectItems(rows, before, seen) {
			// Read the same page again. The rows must be newer than the items in before, or they could
			// undo a write.
			continue
		}
		for i := range rows {
			after = rows[i].ID
			if err := s.loadGray(ctx, &rows[i], before, seen); err != nil {
				return err
			}
		}
		if len(rows) < loadPageSize {
			return nil
		}
	}
}

// expectItems adds the cached item of each row's config to before, unless before has the config already, and
// reports whether it added any. It marks their main versions as seen, so that Load does not remove them.
func (s *Service) expectItems(rows []persistence.Gray, before map[Key]*Item, seen map[versionRef]bool) (added bool) {
	for i := range rows {
		k := rows[i].ConfigKey
		if _, ok := before[k]; !ok {
			before[k] = s.cache.Get(k)
			seen[versionRef{key: k}] = true
			added = true
		}
	}
	return added
}

func (s *Service) loadGray(ctx context.Context, r *persistence.Gray, before map[Key]*Item, seen map[versionRef]bool) error {
	if orphaned, err := s.recordIfOrphaned(ctx, r); orphaned || err != nil {
		return err
	}
	k := r.ConfigKey
	seen[versionRef{k, r.Name}] = true
	g, ok, err := s.grayFromSummary(ctx, r)
	if err != nil || !ok {
		return err
	}
	old := before[k]
	before[k] = old.withGray(g)
	s.storeLoaded(k, old, before[k])
	return nil
}

// recordIfOrphaned reports whether a canary version predates the removal of its config, and if so
// records the version for deletion. Earlier releases left such rows behind. After the first Load,
// it always reports false.
func (s *Service) recordIfOrphaned(ctx context.Context, r *persistence.Gray) (bool, error) {
	if s.loads.done.Load() {
		return false, nil
	}
	removedAt, err := s.db.RemovedAt(ctx, r.ConfigKey)
	if err != nil || !removedAt.After(r.Modified) {
		return false, err
	}
	// An unknown or future time, as in a row that was edited by hand, does not show which came first.
	if r.Modified.Unix() <= 0 || time.Until(removedAt) > time.Minute {
		return false, nil
	}
	s.loads.addOrphan(r)
	return true, nil
}

// removeOrphanedGrays deletes the orphaned canary versions that Load found, unless they have been
// published again.
func (s *Service) removeOrphanedGrays(ctx context.Context) error {
	return s.loads.drainOrphans(func(op persistence.RemoveGray) error {
		if s.Copy(op.ConfigKey, op.Name) != nil {
			return nil
		}
		op.Time = time.Now()
		if _, err := s.write(Approved(ctx), op); ignoreNotFound(err) != nil {
			return err
		}
		return nil
	})
}

// grayFromSummary builds a canary version from a row that was read without content. It reads the
// content only if the row has no MD5. It reports false if the rule is unsupported, or if that read
// finds the version gone or unreadable.
func (s *Service) grayFromSummary(ctx context.Context, r *persistence.Gray) (grayEntry, bool, error) {
	if r.MD5 != "" {
		match, ok := s.ruleFromRow(r)
		return grayEntry{match, r.Rule, newCopyWithoutContent(r.Size, r.MD5, r.EncryptedDataKey, "", r.Name, r.Modified)}, ok, nil
	}
	full, err := s.db.Gray(ctx, r.ConfigKey, r.Name)
	if err != nil || full == nil {
		return grayEntry{}, false, err
	}
	g, ok := s.grayFromRow(full)
	return g, ok, nil
}

// copyFromRow builds a Copy from a full row. It logs an error and returns nil if the content is
// unreadable.
func (s *Service) copyFromRow(r *persistence.ConfigInfo, tags string) *Copy {
	if r.Err != nil {
		s.o.Log.Error("failed to read config", "data_id", r.DataID, "group", r.Group, "namespace", r.Tenant, "error", r.Err)
		return nil
	}
	md5 := r.MD5
	if md5 == "" {
		md5 = Digest(r.Content)
	}
	c := s.newCopy(&r.ConfigKey, r.Content, md5, r.EncryptedDataKey, textutil.Deref(r.Type), "", r.Modified)
	c.About = aboutOf(r, tags)
	return c
}

// grayFromRow builds a canary version from a full row. It reports false if the content is
// unreadable or the rule is unsupported.
func (s *Service) grayFromRow(r *persistence.Gray) (grayEntry, bool) {
	if r.Err != nil {
		s.o.Log.Error("failed to read rollout version of config", "data_id", r.DataID, "group", r.Group, "namespace", r.Tenant, "gray", r.Name, "error", r.Err)
		return grayEntry{}, false
	}
	match, ok := s.ruleFromRow(r)
	if !ok {
		return grayEntry{}, false
	}
	md5 := r.MD5
	if md5 == "" {
		md5 = Digest(r.Content)
	}
	return grayEntry{match, r.Rule, s.newCopy(&r.ConfigKey, r.Content, md5, r.EncryptedDataKey, "", r.Name, r.Modified)}, true
}

func (s *Service) ruleFromRow(r *persistence.Gray) (compiledRule, bool) {
	parsed, err := persistence.ParseGrayRule(r.Rule)
	match, ok := s.compileFor(r.ConfigKey, parsed)
	if err != nil || !ok {
		s.o.Log.Warn("ignoring config rollout with an unsupported gray rule", "data_id", r.DataID, "group", r.Group, "namespace", r.Tenant, "rule", r.Rule)
		return compiledRule{}, false
	}
	return match, true
}

// Current reloads config k from the database if other programs also write to that database, so that
// the next Read returns the stored state.
func (s *Service) Current(ctx context.Context, k Key) error {
	if !s.o.Shared {
		return nil
	}
	return service.Stored(s.db.Sync(ctx, persistence.SyncScope{Keys: []Key{k}}))
}

// Reload requests a Load in the background.
func (s *Service) Reload() { s.loads.requested.Notify() }
