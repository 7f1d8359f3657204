package timeline

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/alarm"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
)

const (
	// feedMaxAge is the age at which a change is no longer reported. It limits the backlog of a failing
	// receiver, and skips the old history that a migration imports.
	feedMaxAge = 24 * time.Hour
	// feedMaxRows limits the rows of config history in one read. The next read continues with the rest.
	feedMaxRows = 20_000
	// feedMaxSeen limits the event IDs in a position. An event that arrives late from another node is
	// still reported unless this many newer events have been read.
	feedMaxSeen = 500
	// A row ID that an external database has skipped may belong to a transaction that commits
	// later. The feed therefore keeps rereading the newest feedMaxGaps ranges of skipped IDs until
	// they are feedGapAge old.
	feedMaxGaps = 64
	feedGapAge  = 5 * time.Minute
)

// feedPosition tracks which changes have been read. Config history is tracked by row ID, because
// its timestamps may be rounded to seconds and may come from the clock of a Nacos server. Other
// events have no order that all nodes share, so they are tracked by their IDs.
type feedPosition struct {
	Row  int64      `json:"row"`            // rows up to this ID have been read, except for Gaps
	Gaps []rowRange `json:"gaps,omitempty"` // newest first

	Time int64            `json:"time"`           // events up to this time count as read, in Unix milliseconds
	Seen map[string]int64 `json:"seen,omitempty"` // the later events that have been read, with their times
}

// rowRange is the row IDs greater than After and less than Before.
type rowRange struct {
	After  int64 `json:"after"`
	Before int64 `json:"before"`
	Missed int64 `json:"missed,omitempty"` // when a read first found the range empty, in Unix milliseconds; 0 if it is unread
}

// feed reads the changes that receivers subscribe to from the event log and the config history. It
// implements alarm.ChangeSource.
type feed struct {
	s       *Service
	history *persistence.DB
}

// Feed returns the source of change notifications. The history argument is the database that stores
// configs.
func (s *Service) Feed(history *persistence.DB) alarm.ChangeSource { return &feed{s, history} }

// End returns the position after all changes that have been recorded so far.
func (f *feed) End(ctx context.Context) (json.RawMessage, error) {
	row, err := f.history.LastHistory(ctx)
	p := feedPosition{Row: row, Time: time.Now().UnixMilli() - 1}
	f.readEvents(&p) // marks the events of the current millisecond as read
	return encode(&p), service.Stored(err)
}

// Version returns a value that changes when the config history or the reportable events change.
func (f *feed) Version(ctx context.Context) string {
	row, _ := f.history.LastHistory(ctx) // 0 while the database is down, so its recovery changes the version
	var count, times int64
	f.s.log.find(func(e *Event) bool {
		if changeKind(e) != "" {
			count, times = count+1, times+e.At
		}
		return false
	})
	return fmt.Sprintf("%d/%d/%d", row, count, times)
}

// Read returns the changes after position that r subscribes to, and the position for the next read.
func (f *feed) Read(ctx context.Context, r *alarm.Receiver, position json.RawMessage) (alarm.ChangeBatch, error) {
	var p feedPosition
	if err := json.Unmarshal(position, &p); err != nil {
		return alarm.ChangeBatch{}, fmt.Errorf("invalid position in the change history; unsubscribe the receiver and subscribe it again: %w", err)
	}
	f.s.catchUp(ctx)
	events := f.readEvents(&p) // read events before rows, so that the rows of each change set event already exist
	rows, err := f.readRows(ctx, &p)
	if err != nil && len(events) == 0 { // an outage of an external database does not delay other events
		return alarm.ChangeBatch{}, service.Stored(err)
	}
	changes := f.changesOf(ctx, r, events, rows)
	return alarm.ChangeBatch{Changes: changes, Next: encode(&p), Incomplete: err != nil || len(p.Gaps) > 0}, nil //nolint:nilerr // Incomplete makes the caller read the rows again
}

// catchUp fetches the events that only other nodes have, but does not wait long for an unresponsive node.
func (s *Service) catchUp(ctx context.Context) {
	const timeout = 400 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s.fetchFromPeers(ctx)
}

// readEvents returns the unread events of the log, oldest first, and advances p. It skips events
// that are older than feedMaxAge or are never reported.
func (f *feed) readEvents(p *feedPosition) []*Event {
	if wallclock.IsFuture(p.Time) { // the clock was set back
		p.Time = time.Now().Add(-time.Minute).UnixMilli()
	}
	oldest := max(p.Time, time.Now().Add(-feedMaxAge).UnixMilli())
	events := f.s.log.find(func(e *Event) bool {
		return e.At > oldest && !wallclock.IsFuture(e.At) && p.Seen[e.ID] == 0 && changeKind(e) != ""
	})
	slices.SortFunc(events, func(a, b *Event) int { return newestFirst(b, a) })
	if p.Seen == nil {
		p.Seen = map[string]int64{}
	}
	for _, e := range events {
		p.Seen[e.ID] = e.At
	}
	if excess := len(p.Seen) - feedMaxSeen; excess > 0 {
		oldest = max(oldest, slices.Sorted(maps.Values(p.Seen))[excess-1])
	}
	for id, at := range p.Seen {
		if at <= oldest {
			p.Time = max(p.Time, at)
			delete(p.Seen, id)
		}
	}
	return events
}

// readRows returns the unread rows of config history as events, oldest first, skipping rows older
// than feedMaxAge. It advances p unless it fails.
func (f *feed) readRows(ctx context.Context, p *feedPosition) ([]*Event, error) {
	last, err := f.history.LastHistory(ctx)
	if err != nil {
		return nil, err
	}
	rows, gaps, err := readRanges(append([]rowRange{{After: p.Row, Before: last + 1}}, p.Gaps...), func(before int64, limit int) ([]config.HistoryRow, error) {
		return f.history.HistoryPage(ctx, config.HistoryFilter{Before: before}, limit)
	})
	if err != nil {
		return nil, err
	}
	missed := 0
	p.Row, p.Gaps = last, slices.DeleteFunc(gaps, func(g rowRange) bool { // last is less than p.Row after a restore
		if g.Missed == 0 {
			return false
		}
		missed++
		return !f.history.Shared() || missed > feedMaxGaps || wallclock.Age(g.Missed) > feedGapAge
	})
	var events []*Event
	for i := len(rows) - 1; i >= 0; i-- {
		if h := &rows[i]; time.Since(h.Modified) < feedMaxAge {
			release := config.ReleaseOf(h)
			release.Note = noteWithoutApproval(&release)
			events = append(events, eventOf(&release, strings.TrimSpace(h.Op)))
		}
	}
	return events, nil
}

// readRanges reads up to about feedMaxRows rows, newest first. It also returns the ranges that had
// no rows or were not read. The readPage function returns the newest rows whose IDs are less than
// its first argument.
func readRanges(ranges []rowRange, readPage func(before int64, limit int) ([]config.HistoryRow, error)) (rows []config.HistoryRow, gaps []rowRange, _ error) {
	for _, r := range ranges {
		missed := cmp.Or(r.Missed, time.Now().UnixMilli())
		for r.Before-r.After > 1 && len(rows) < feedMaxRows {
			found, err := readPage(r.Before, int(min(r.Before-r.After-1, config.MaxHistoryPage)))
			if err != nil {
				return nil, nil, err
			}
			found = slices.DeleteFunc(found, func(h config.HistoryRow) bool { return h.NID <= r.After })
			if len(found) == 0 {
				r.Missed = missed
				break
			}
			for i := range found {
				gaps = append(gaps, rowRange{found[i].NID, r.Before, missed})
				r.Before = found[i].NID
			}
			rows, r.Missed = append(rows, found...), 0
			if r.Before-r.After > 1 && len(found) < config.MaxHistoryPage { // the page covered the rest of the range
				r.Missed = missed
				break
			}
		}
		gaps = append(gaps, r)
	}
	return rows, slices.DeleteFunc(gaps, func(g rowRange) bool { return g.Before-g.After <= 1 }), nil
}

// noteWithoutApproval removes the approval that the config history appends to a note in parentheses.
func noteWithoutApproval(r *config.Release) string {
	if r.Approver == "" {
		return r.Note
	}
	note := r.Note[:max(0, strings.LastIndex(r.Note, r.Draft))]
	return strings.TrimSpace(note[:max(0, strings.LastIndex(note, "("))])
}
