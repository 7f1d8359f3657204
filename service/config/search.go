package config

import (
	"context"
	"errors"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// Row is a stored config with all its metadata.
type Row = persistence.ConfigInfo

// GrayRow is a stored canary version.
type GrayRow = persistence.Gray

// RowPage is one page of a search.
type RowPage = persistence.Page[persistence.ConfigInfo]

// Search holds the criteria of a config search.
type Search = persistence.ConfigSearch

// maxPageSize limits the rows of one search page. It equals Nacos's row limit for a SQL statement.
const maxPageSize = 50_000

// maxPageBytes limits the total content size of one search page.
const maxPageBytes = 64 << 20

// Detail reads a config from the database. It returns nil if the config does not exist. To read many
// configs, use the context of ReadAhead.
func (s *Service) Detail(ctx context.Context, k Key) (*Row, error) {
	r, err := s.readRow(ctx, k)
	if err == nil && r != nil {
		err = r.Err
	}
	return r, service.Stored(err)
}

// Gray reads a canary version from the database. It returns nil if the version does not exist.
func (s *Service) Gray(ctx context.Context, k Key, name string) (*GrayRow, error) {
	r, err := s.db.Gray(ctx, k, name)
	if err == nil && r != nil {
		err = r.Err
	}
	return r, service.Stored(err)
}

func checkPage(pageNo, size int) error {
	if pageNo <= 0 || size <= 0 {
		return badParamf("pageNo and pageSize must be greater than zero").Because("too_small", "min", 1)
	}
	return nil
}

// Search returns one page of the configs that match q. It uses the cache unless the cache may be
// incomplete.
func (s *Service) Search(ctx context.Context, q Search, pageNo, size int) (RowPage, error) {
	if err := checkPage(pageNo, size); err != nil {
		return RowPage{}, service.Wrap(service.BadParam, err, "serialize page error, dataId="+q.DataID+", group="+q.Group)
	}
	if q.Blur {
		s.fuzzySearches.Add(1)
	}
	if s.isCacheComplete() {
		if q.Detail != "" && s.db.Sealed() {
			return RowPage{}, service.Wrap(service.Unsupported, persistence.ErrSealed, persistence.ErrSealed.Error()).Because("content_search_encrypted")
		}
		return s.searchCache(ctx, q, pageNo, min(size, maxPageSize))
	}
	q.Content = true
	p, err := s.db.SearchConfigs(ctx, q, pageNo, min(size, maxPageSize))
	if err == nil && s.syncIfShort(ctx, q, int(p.Total)) {
		p, err = s.db.SearchConfigs(ctx, q, pageNo, min(size, maxPageSize))
	}
	if errors.Is(err, persistence.ErrSealed) {
		return p, service.Wrap(service.Unsupported, err, err.Error()).Because("content_search_encrypted")
	}
	return p, service.Stored(err)
}

// syncIfShort syncs with an external database if a search by name has found fewer configs there than the
// cache serves. It reports whether to search again. The sync can start a hold, in which the node keeps
// serving configs that have vanished from the database, and searches include them.
func (s *Service) syncIfShort(ctx context.Context, q Search, found int) bool {
	if !s.db.Shared() || q.Detail != "" || q.AppName != "" || len(q.Types)+len(q.Tags) > 0 {
		return false
	}
	all, served := s.cache.ByID(&q.Tenant)
	// served counts the whole namespace. Narrow it to the cached configs that match q, where necessary.
	switch m := newSearchMatcher(q); {
	case found >= served: // a narrower count cannot exceed found either
	case q.DataID == "" && q.Group == "": // q matches the whole namespace
	case !q.Blur && q.DataID != "" && q.Group != "": // q names one config
		served = 0
		if s.Copy(Key{Tenant: q.Tenant, Group: q.Group, DataID: q.DataID}, "") != nil {
			served = 1
		}
	default:
		served = 0
		for x := range all {
			served += m.countMatches(x)
		}
	}
	return found < served && s.db.Sync(ctx, persistence.SyncScope{Modified: true}) == nil
}

// SearchContent returns one page of the configs that match q, a query that filters by content. Such
// a query may read every config, so its concurrency and duration are limited.
func (s *Service) SearchContent(ctx context.Context, q Search, pageNo, size int) (p RowPage, err error) {
	if err := checkPage(pageNo, size); err != nil {
		return p, errSearchBusy
	}
	if err := s.searchLimiter.acquire(ctx); err != nil {
		return p, err
	}
	defer s.searchLimiter.release()
	ctx, cancel := context.WithTimeout(ctx, s.searchLimiter.timeout)
	defer cancel()
	return s.Search(ctx, q, pageNo, size)
}

// OfNamespace lists the configs of a namespace, without their content.
func (s *Service) OfNamespace(ctx context.Context, tenant string) ([]Row, error) {
	if s.isCacheComplete() {
		found := s.Configs(&tenant)
		rows := make([]Row, 0, len(found))
		for _, x := range found {
			rows = append(rows, x.row())
		}
		return rows, nil
	}
	rows, err := s.db.ConfigsOf(ctx, tenant)
	if err == nil && s.syncIfShort(ctx, Search{Tenant: tenant}, len(rows)) {
		rows, err = s.db.ConfigsOf(ctx, tenant)
	}
	return rows, service.Stored(err)
}

var errSearchBusy = service.Errorf(service.Unavailable, "errCode: 503, errMsg: server limit match. ")

// searchLimiter limits the number of running and queued content searches.
type searchLimiter struct {
	running  chan struct{}
	admitted chan struct{} // one slot per running or queued search
	timeout  time.Duration
}

func newSearchLimiter(threads, queue int, wait time.Duration) *searchLimiter {
	return &searchLimiter{make(chan struct{}, threads), make(chan struct{}, threads+queue), wait}
}

func (l *searchLimiter) acquire(ctx context.Context) error {
	select {
	case l.admitted <- struct{}{}:
	default:
		return errSearchBusy
	}
	t := time.NewTimer(l.timeout)
	defer t.Stop()
	select {
	case l.running <- struct{}{}:
		return nil
	case <-t.C:
	case <-ctx.Done():
	}
	<-l.admitted
	return errSearchBusy
}

func (l *searchLimiter) release() {
	<-l.running
	<-l.admitted
}

// Health returns "UP" if all databases are reachable. Otherwise it names one unreachable database,
// in Nacos's wording.
func (s *Service) Health(ctx context.Context) string {
	for _, d := range s.db.Health(ctx) {
		switch {
		case d.Down == nil:
		case d.Master:
			return "DOWN:master db (" + d.Host + ") down. "
		default:
			return "WARN:slave db (" + d.Host + ") down. "
		}
	}
	return "UP"
}

// BetaIPs returns the target list of a beta version, or "" if its rule is malformed.
func BetaIPs(g *GrayRow) string {
	r, err := persistence.ParseGrayRule(g.Rule)
	if err != nil {
		return ""
	}
	return r.Expr
}
