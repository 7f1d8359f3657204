package persistence

import (
	"context"
	"time"
)

// clockTolerance is how far the time of a history row may be ahead of another node's clock.
const clockTolerance = time.Minute

// HistoryStart separates the history of a namespace from the history of a deleted namespace that
// had the same ID. The zero value excludes nothing.
//
// Neither field is enough on its own: an external database stores times in whole seconds, and a
// move to another database renumbers the rows.
type HistoryStart struct {
	Time    int64 `json:"time"`              // when the namespace was created, in Unix ms
	LastNID int64 `json:"lastNid,omitempty"` // highest NID of the older rows that Time does not exclude
}

// StartHistory returns the HistoryStart of a namespace that is created at the given time.
func (d *DB) StartHistory(ctx context.Context, tenant string, at time.Time) (HistoryStart, error) {
	start := HistoryStart{Time: at.UnixMilli()}
	s, err := d.querier(liveOnly)
	if err != nil {
		return start, err
	}
	// Earlier rows are excluded by their time. If IDs come from blocks, their NIDs would hide new rows.
	earliest, _ := start.bounds()
	cond, args := s.layout.match("tenant_id", s.layout.storedTenant(tenant))
	_, err = s.queryRow(ctx, "SELECT COALESCE(MAX("+unindexedNID+"), 0) FROM his_config_info WHERE "+cond+" AND gmt_modified >= ?", append(args, s.layout.timeValue(earliest)), &start.LastNID)
	return start, err
}

// bounds returns the range of times in which a row's NID decides whether it is excluded. Earlier
// rows are always excluded, and later rows never are.
func (hs HistoryStart) bounds() (earliest, latest time.Time) {
	t := time.UnixMilli(hs.Time)
	return t.Truncate(time.Second), t.Add(clockTolerance)
}

// Excludes reports whether h belongs to the deleted namespace.
func (hs HistoryStart) Excludes(h *History) bool {
	earliest, latest := hs.bounds()
	return hs.Time != 0 && (h.Modified.Before(earliest) || (h.NID <= hs.LastNID && !h.Modified.After(latest)))
}

// HistoryFrom returns one page of the history of a config and its canary versions, newest first and
// without content. It omits the rows for which start.Excludes is true, which belong to a deleted
// namespace with the same ID.
func (d *DB) HistoryFrom(ctx context.Context, k ConfigKey, start HistoryStart, pageNo, size int) (Page[History], error) {
	s, err := d.querier(liveOnly)
	if err != nil {
		return Page[History]{}, err
	}
	cond, args := s.layout.matchKey("h.", k)
	from := " FROM his_config_info h WHERE " + cond
	if start.Time != 0 {
		earliest, latest := start.bounds()
		from += " AND h.gmt_modified >= ? AND (h.nid > ? OR h.gmt_modified > ?)"
		args = append(args, s.layout.timeValue(earliest), start.LastNID, s.layout.timeValue(latest))
	}
	p, err := queryPage(ctx, s, s.layout.historyCols(false), from, args, " ORDER BY "+s.layout.withinConfig(s.layout.newestFirst()), pageNo, size, s.scanHistory)
	if err != nil {
		return p, err
	}
	return p, s.completeHistory(ctx, p.Items, false)
}
