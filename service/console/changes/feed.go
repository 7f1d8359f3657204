package changes

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/internal/historytail"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
)

const (
	// feedMaxAge is the age at which a change is no longer reported. It limits the backlog of a failing
	// receiver, and skips the old history that a migration imports.
	feedMaxAge = 24 * time.Hour
	// feedMaxSeen limits the event IDs in a position. An event that arrives late from another node is
	// still reported unless this many newer events have been read.
	feedMaxSeen = 500
)

// feedPosition tracks which changes have been read. Config history is tracked by row ID, because
// its timestamps may be rounded to seconds and may come from the clock of a Nacos server. Other
// events have no order that all nodes share, so they are tracked by their IDs.
type feedPosition struct {
	historytail.Cursor

	Time int64            `json:"time"`           // events up to this time count as read, in Unix milliseconds
	Seen map[string]int64 `json:"seen,omitempty"` // the later events that have been read, with their times
}

// feed reads the changes that receivers subscribe to from the event log and the config history. It
// implements alarm.ChangeSource.
type feed struct {
	s       *Service
	history *persistence.DB

	latest   atomic.Pointer[historytail.Cursor] // how far Version has read; nil before its first call
	advances atomic.Int64                       // how often Version has found the history changed
}

// Feed returns the source of change notifications. The history argument is the database that stores
// configs.
func (s *Service) Feed(history *persistence.DB) alarm.ChangeSource {
	return &feed{s: s, history: history}
}

// End returns the position after all changes that have been recorded so far.
func (f *feed) End(ctx context.Context) (json.RawMessage, error) {
	end, err := historytail.End(ctx, f.history)
	p := feedPosition{Cursor: end, Time: time.Now().UnixMilli() - 1}
	f.readEvents(&p) // marks the events of the current millisecond as read
	return encode(&p), service.Stored(err)
}

// Version returns a value that changes when the config history or the reportable events change.
func (f *feed) Version(ctx context.Context) string {
	if f.hasHistoryChanged(ctx) {
		f.advances.Add(1)
	}
	// The number of reportable events and the sum of their times serve as a checksum. find only iterates here.
	var count, timeSum int64
	f.s.log.find(func(e *Event) bool {
		if changeKind(e) != "" {
			count++
			timeSum += e.At
		}
		return false
	})
	return fmt.Sprintf("%d/%d/%d", f.advances.Load(), count, timeSum)
}

// hasHistoryChanged reports whether the config history has changed since the last successful call.
func (f *feed) hasHistoryChanged(ctx context.Context) bool {
	if latest := f.latest.Load(); latest != nil {
		next := *latest
		// After an error, the batch is empty and the cursor has not moved, so the next call finds the rows.
		batch, _ := next.Read(ctx, f.history)
		if !batch.More {
			f.latest.Store(&next)
			return len(batch.Rows) > 0 || batch.Rewound
		}
	}
	// This is the first call, or the new rows exceed one batch. Skip to the end, and report a change.
	end, err := historytail.End(ctx, f.history)
	if err != nil {
		return false
	}
	f.latest.Store(&end)
	return true
}

// Read returns the changes after position that r subscribes to, and the position for the next read.
func (f *feed) Read(ctx context.Context, r *alarm.Receiver, position json.RawMessage) (alarm.ChangeBatch, error) {
	var p feedPosition
	if err := json.Unmarshal(position, &p); err != nil {
		return alarm.ChangeBatch{}, fmt.Errorf("invalid position in the change history; unsubscribe the receiver and subscribe it again: %w", err)
	}
	f.s.catchUp(ctx)
	events := f.readEvents(&p) // read events before rows, so that the rows of each change set event already exist
	rows, more, err := f.readRows(ctx, &p)
	if err != nil && len(events) == 0 { // an outage of an external database does not delay other events
		return alarm.ChangeBatch{}, service.Stored(err)
	}
	changes := f.changesOf(ctx, r, events, rows)
	return alarm.ChangeBatch{Changes: changes, Next: encode(&p), Incomplete: err != nil || more}, nil //nolint:nilerr // Incomplete makes the caller read the rows again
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
	// Keep p.Seen small: replace its expired and excess entries by advancing p.Time past them.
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
func (f *feed) readRows(ctx context.Context, p *feedPosition) (events []*Event, more bool, _ error) {
	ctx = persistence.OnPrimary(ctx) // a replica may lack rows that Version has seen
	next := p.Cursor
	batch, err := next.Read(ctx, f.history)
	if err != nil {
		return nil, false, err
	}
	var recent []int64
	for _, r := range batch.Rows {
		if time.Since(r.Modified) < feedMaxAge {
			recent = append(recent, r.NID)
		}
	}
	rows, err := f.history.HistoryByIDs(ctx, recent)
	if err != nil {
		return nil, false, err
	}
	slices.SortFunc(rows, func(a, b config.HistoryRow) int {
		if !f.history.Shared() { // unless the database is shared, IDs are more reliable than clocks
			return cmp.Compare(a.NID, b.NID)
		}
		return cmp.Or(a.Modified.Compare(b.Modified), cmp.Compare(a.NID, b.NID))
	})
	for i := range rows {
		release := config.ReleaseOf(&rows[i])
		release.Note = noteWithoutApproval(&release)
		events = append(events, eventOf(&release, strings.TrimSpace(rows[i].Op)))
	}
	p.Cursor = next
	return events, batch.More, nil
}

// noteWithoutApproval removes the approval that the config history appends to a note in parentheses.
func noteWithoutApproval(r *config.Release) string {
	if r.Approver == "" {
		return r.Note
	}
	// The approval names the change request, whose ID is r.Draft. Cut at that ID, and then at the opening
	// parenthesis before it.
	note := r.Note[:max(0, strings.LastIndex(r.Note, r.Draft))]
	return strings.TrimSpace(note[:max(0, strings.LastIndex(note, "("))])
}
