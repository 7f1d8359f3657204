package persistence

import (
	"context"
	"errors"
	"slices"
	"time"
)

// HistoryFilter selects history rows. A zero field matches every row.
type HistoryFilter struct {
	Tenant   *string // nil matches all namespaces
	Before   int64   // only rows that precede the row with this NID
	From, To time.Time
	Removals bool // only deletions of configs, not of canary versions
	DataID   string
}

// HistoryPage returns up to limit rows that match f, newest first and without content. Unlike
// SearchHistory, it reads the whole history if necessary.
func (d *DB) HistoryPage(ctx context.Context, f HistoryFilter, limit int) ([]History, error) {
	all := []History{}
	for {
		rows, stop, err := d.SearchHistory(ctx, f, limit-len(all))
		if err != nil {
			return nil, err
		}
		all = append(all, rows...)
		f.Before = stop.NID
		if stop.NID == 0 {
			return all, nil
		}
	}
}

// SearchHistory returns up to limit rows that match f, newest first and without content. In an
// external database, it examines a limited number of rows. If that ends the search early, stop has
// the NID and time of the last row examined, and the search can continue with that NID as f.Before.
// Otherwise, stop is zero.
func (d *DB) SearchHistory(ctx context.Context, f HistoryFilter, limit int) (rows []History, stop Change, err error) {
	q, err := d.querier(liveOnly)
	if err != nil {
		return nil, Change{}, err
	}
	s := historySearch{q: q, f: f, order: q.layout.newestFirst()}
	if f.Before > 0 {
		earlier, position, err := q.relativeTo(ctx, "<", f.Before)
		if err != nil {
			return nil, Change{}, err
		}
		s.scanned = predicateOf(earlier, position)
	}
	if err = s.plan(ctx); err != nil {
		return nil, Change{}, err
	}
	p := s.scanned.with(s.period()).with(s.subject())
	rows, err = q.historyRows(ctx, false, p.where()+" ORDER BY "+s.order+" LIMIT ?", append(slices.Clip(p.args), limit)...)
	if f.DataID != "" && errors.Is(err, ErrValue) { // the column cannot store this name
		return nil, Change{}, nil
	}
	if err != nil || len(rows) == limit {
		return rows, Change{}, err
	}
	return rows, s.stop, nil
}

// historySearch is the plan of one call of SearchHistory.
type historySearch struct {
	q querier
	f HistoryFilter

	scanned predicate // the rows to examine, which one index selects
	order   string
	stop    Change // the last row in scanned, if older rows were left out
}

// period returns the filter's conditions on the time.
func (s *historySearch) period() (p predicate) {
	if !s.f.From.IsZero() {
		p = p.and("gmt_modified >= ?", s.q.layout.timeValue(s.f.From))
	}
	if !s.f.To.IsZero() {
		p = p.and("gmt_modified <= ?", s.q.layout.timeValue(s.f.To))
	}
	return p
}

// subject returns the filter's conditions on the config and the operation.
func (s *historySearch) subject() (p predicate) {
	f, l := s.f, s.q.layout
	if f.Tenant != nil {
		column := "tenant_id"
		hasClosedPeriod := !f.From.IsZero() && !f.To.IsZero()
		if !l.external && (f.DataID != "" || hasClosedPeriod) {
			column = "+" + column // makes SQLite use the more selective index
		}
		p = predicateOf(l.match(column, l.storedTenant(*f.Tenant)))
	}
	if f.DataID != "" {
		p = p.with(predicateOf(l.match("data_id", f.DataID)))
	}
	if f.Removals {
		p = p.and("op_type = 'D'").with(l.mainVersionRows())
	}
	return p
}

// plan limits the rows to examine.
func (s *historySearch) plan(ctx context.Context) error {
	l, period := s.q.layout, s.period()
	switch {
	case !l.external:
		return nil
	case s.f.DataID != "":
		s.order = l.withinConfig(s.order)
		return nil
	case l.isHistoryByTime(): // only the time index has this order
		s.scanned = s.scanned.with(period)
		if s.f.Tenant == nil && !s.f.Removals {
			return nil
		}
		return s.limitToWindow(ctx)
	case len(period.conds) > 0:
		// beyond is zero if the period has at most historyWindow rows.
		if beyond, err := s.q.historyAt(ctx, period, "gmt_modified", historyWindow); beyond.NID == 0 {
			s.order = unindexedNID + " DESC" // the period is short enough to sort
			return err
		}
		if err := s.skipToPeriod(ctx); err != nil {
			return err
		}
	}
	if covered, err := s.useIndex(ctx); err != nil || (covered && len(period.conds) == 0) {
		return err
	}
	return s.limitToWindow(ctx)
}

// skipToPeriod starts the search at the next row that is within the period. A wrong clock can put
// that row anywhere, so a row outside the period does not end the search.
func (s *historySearch) skipToPeriod(ctx context.Context) error {
	next, err := s.q.historyAt(ctx, s.scanned, s.order, 0)
	tooEarly := next.Modified.Before(s.f.From)
	tooLate := !s.f.To.IsZero() && next.Modified.After(s.f.To)
	if next.NID == 0 || (!tooEarly && !tooLate) { // there is nothing to skip
		return err
	}
	next, err = s.q.historyAt(ctx, s.period().and(unindexedNID+" <= ?", next.NID), unindexedNID+" DESC", 0)
	s.scanned = predicate{}.and("nid <= ?", next.NID)
	return err
}

// useIndex restricts the search to the deletions or the namespace if the table has an index for
// them. It reports whether that covers the filter's subject.
func (s *historySearch) useIndex(ctx context.Context) (covered bool, _ error) {
	if s.f.Tenant == nil && !s.f.Removals {
		return true, nil
	}
	indexes, err := s.q.historyIndexes(ctx)
	if s.f.Removals && indexes.has("op_type,nid") {
		s.scanned = s.scanned.and("op_type = 'D'")
		return s.f.Tenant == nil, err
	}
	if err != nil || s.f.Tenant == nil || !indexes.has("tenant_id,nid") {
		return false, err
	}
	tenant := s.q.layout.storedTenant(*s.f.Tenant)
	if tenant == "" { // NULL means the same, but the index does not order both values together
		if null, err := s.q.historyAt(ctx, predicate{}.and("tenant_id IS NULL"), "tenant_id", 0); err != nil || null.NID != 0 {
			return false, err
		}
	}
	s.scanned = s.scanned.and("tenant_id = ?", tenant)
	return !s.f.Removals, nil
}

// limitToWindow ends the search after historyWindow rows.
func (s *historySearch) limitToWindow(ctx context.Context) (err error) {
	if s.stop, err = s.q.historyAt(ctx, s.scanned, s.order, historyWindow); s.stop.NID == 0 {
		return err
	}
	within, position, err := s.q.relativeTo(ctx, ">=", s.stop.NID)
	s.scanned = s.scanned.and(within, position...)
	return err
}
