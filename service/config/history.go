package config

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
)

// HistoryRow is a stored row of the config history.
type HistoryRow = persistence.History

// HistoryPage is one page of a config's history.
type HistoryPage = persistence.Page[persistence.History]

// MaxHistoryPage is the maximum page size of the config history, as in Nacos.
const MaxHistoryPage = 500

type fullHistoryKey struct{}

// WithFullHistory returns a context for an administrator's request. In any other context, the
// history of a namespace omits the versions of a deleted namespace that had the same ID.
func WithFullHistory(ctx context.Context) context.Context {
	return context.WithValue(ctx, fullHistoryKey{}, true)
}

// HistoryStart returns the earliest point in a namespace's history that the caller in ctx may see.
func (s *Service) HistoryStart(ctx context.Context, tenant string) persistence.HistoryStart {
	if s.o.HistoryStart == nil || ctx.Value(fullHistoryKey{}) != nil {
		return persistence.HistoryStart{}
	}
	return s.o.HistoryStart(tenant)
}

// isHidden reports whether h belongs to a deleted namespace that the caller in ctx may not see.
func (s *Service) isHidden(ctx context.Context, h *HistoryRow) bool {
	return s.HistoryStart(ctx, h.Tenant).Excludes(h)
}

// History lists the past main and canary versions of a config, newest first, without their
// content.
func (s *Service) History(ctx context.Context, k Key, pageNo, size int) (HistoryPage, error) {
	if err := checkPage(pageNo, size); err != nil {
		return HistoryPage{}, err
	}
	p, err := s.db.HistoryFrom(ctx, k, s.HistoryStart(ctx, k.Tenant), pageNo, min(size, MaxHistoryPage))
	return p, service.Stored(err)
}

// RecentHistory returns at most limit history rows that match f, newest first and without content.
// It caps limit at MaxHistoryPage, and omits the rows of a deleted namespace that the caller may not
// see. It examines a limited number of rows, and partial reports that this limit ended the search,
// so that older rows may match too.
func (s *Service) RecentHistory(ctx context.Context, f HistoryFilter, limit int) (_ []HistoryRow, partial bool, _ error) {
	rows, stop, err := s.db.SearchHistory(ctx, f, min(limit, MaxHistoryPage))
	return slices.DeleteFunc(rows, func(h HistoryRow) bool { return s.isHidden(ctx, &h) }), stop.NID != 0, service.Stored(err)
}

// Version returns the history row nid with its content, or nil if the row does not exist or is
// hidden from the caller. k is the config for which the caller is authorized; a row of another
// config is denied.
func (s *Service) Version(ctx context.Context, k Key, nid int64) (*HistoryRow, error) {
	return s.historyRowFilter(ctx, k)(s.db.History(ctx, nid))
}

// Previous returns the newest history row of the config with the given database ID, or nil if no
// row is visible. k is the config for which the caller is authorized; a row of another config is
// denied.
func (s *Service) Previous(ctx context.Context, k Key, id int64) (*HistoryRow, error) {
	return s.historyRowFilter(ctx, k)(s.db.HistoryPreviousOf(ctx, k.DataID, id))
}

// historyRowFilter returns a function that checks the result of a history read. It hides rows of a
// deleted namespace, and denies rows of a config other than k.
func (s *Service) historyRowFilter(ctx context.Context, k Key) func(*HistoryRow, error) (*HistoryRow, error) {
	return func(h *HistoryRow, err error) (*HistoryRow, error) {
		switch {
		case err != nil:
			return nil, service.Stored(err)
		case h == nil, s.isHidden(ctx, h):
			return nil, nil //nolint:nilnil // nil means not found
		case h.ConfigKey != k:
			return nil, service.Errorf(service.Forbidden, "Please check dataId, group or namespaceId.")
		}
		return h, service.Stored(h.Err)
	}
}

// After is the config version that resulted from a change, with its content.
type After struct {
	MD5, Content, EncryptedKey string
	ExtInfo                    *string // nil if unknown, as for the current version
}

// ReplacedBy returns the version that the update h produced, taken from the next history row or
// from the current config. It returns nil if neither exists.
func (s *Service) ReplacedBy(ctx context.Context, h *HistoryRow) (*After, error) {
	if next, err := nextVersion(ctx, s.db, h); next != nil || err != nil {
		return next, err
	}
	now, err := currentVersion(ctx, s, h)
	if err != nil {
		return nil, err
	}
	next, err := nextVersion(ctx, s.db, h) // a publish may have happened between the two reads
	return cmp.Or(next, now), err
}

func nextVersion(ctx context.Context, db *persistence.DB, h *HistoryRow) (*After, error) {
	next, err := db.HistoryNext(ctx, *h)
	if err == nil && next != nil {
		err = next.Err
	}
	if err != nil || next == nil {
		return nil, service.Stored(err)
	}
	return &After{next.MD5, next.Content, next.EncryptedDataKey, next.ExtInfo}, nil
}

func currentVersion(ctx context.Context, s *Service, h *HistoryRow) (*After, error) {
	if h.PublishType == "gray" {
		g, err := s.Gray(ctx, h.ConfigKey, textutil.Deref(h.GrayName))
		if err != nil || g == nil {
			return nil, err
		}
		return &After{MD5: g.MD5, Content: g.Content, EncryptedKey: g.EncryptedDataKey}, nil
	}
	c, err := s.Detail(ctx, h.ConfigKey)
	if err != nil || c == nil {
		return nil, err
	}
	return &After{MD5: c.MD5, Content: c.Content, EncryptedKey: c.EncryptedDataKey}, nil
}

const historyCleanupInterval = 10 * time.Minute

// Run performs background maintenance until ctx is canceled. It handles Reload requests and, on the
// leader, cleans up the history and legacy data and recounts capacity usage.
func (s *Service) Run(ctx context.Context) error {
	var loops sync.WaitGroup
	defer loops.Wait()
	merged := s.o.Leads() && s.cleanUpLegacyData(ctx)
	loops.Go(func() {
		cleaner := &persistence.HistoryCleaner{DB: s.db, Write: s.write, Keep: s.o.HistoryKeep}
		_ = s.leaderLoop("config history cleanup", historyCleanupInterval).Run(ctx, func(ctx context.Context) error {
			merged = merged || s.cleanUpLegacyData(ctx)
			return s.purgeHistory(ctx, cleaner)
		})
	})
	if s.o.CountUsage {
		loops.Go(func() { _ = s.leaderLoop("capacity usage recount", s.o.Recount).Run(ctx, s.recountUsage) })
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.loads.requested:
		}
		if err := s.Load(ctx); err != nil && ctx.Err() == nil {
			s.o.Log.Warn("failed to reload configs", "error", err)
		}
	}
}

func (s *Service) leaderLoop(name string, every time.Duration) service.LeaderLoop {
	return service.LeaderLoop{Name: name, Leads: s.o.Leads, Elected: s.o.Elected, Every: every, Late: true, Log: s.o.Log}
}

// cleanUpLegacyData removes orphaned canary versions and merges aggregate configs. The leader runs
// it once. It only logs failures, and returns false only if ctx was canceled.
func (s *Service) cleanUpLegacyData(ctx context.Context) bool {
	if err := s.removeOrphanedGrays(ctx); err != nil && ctx.Err() == nil {
		s.o.Log.Warn("failed to remove rollouts of deleted configs from the database", "error", err)
	}
	if err := s.mergeAggregates(ctx); err != nil && ctx.Err() == nil {
		s.o.Log.Warn("failed to merge Nacos 1.x aggregate configs", "error", err)
	}
	return ctx.Err() == nil
}

func (s *Service) purgeHistory(ctx context.Context, cleaner *persistence.HistoryCleaner) error {
	if e := s.o.Embedded; e != nil {
		if err := e.DB.RecordRetention(ctx, e.Write, persistence.Retention{Days: s.o.RetentionDays, Keep: s.o.HistoryKeep}); err != nil {
			return err
		}
	}
	return cleaner.Run(ctx, wallclock.Now(s.o.Retention).AddDate(0, 0, -s.o.RetentionDays))
}

// RestoredType returns the type that k would have if it were deleted and restored, and true, if the
// history does not record attributes. Its other attributes would then be lost.
func (s *Service) RestoredType(k Key) (_ string, isGuess bool) {
	return typeFromExtension(k.DataID), s.db.HistoryLacksAttributes()
}
