package restore

import (
	"context"
	"maps"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

// rewind undoes the config changes in st that were made after t, and marks a config as unknown if
// its history is incomplete. The caller read st before rewind reads the history, so the history
// includes every change that st reflects.
func (st state) rewind(ctx context.Context, scope persistence.Scope, t time.Time, rules []persistence.Retention, start persistence.HistoryStart) error {
	changes, err := scope.FirstChanges(ctx, t)
	if err != nil {
		return err
	}
	coverage, err := loadCoverage(ctx, scope, t, rules, maps.Clone(st), changes)
	if err != nil {
		return err
	}
	for k, it := range st { // rows that were imported or inserted with SQL have no history
		if c, ok := it.row.(*persistence.ConfigInfo); ok && c.Modified.After(t) {
			st[k] = item{unknown: true}
		}
	}
	for i := range changes {
		switch h, k := &changes[i], configKey(changes[i].ConfigKey); {
		case start.Excludes(h): // the row belongs to a deleted namespace, and came from a node whose clock was ahead
			delete(st, k)
		case !coverage.isFirstChange(h), !config.Revertible(h):
			st[k] = item{unknown: true}
		case operation(h) == "I": // the config was created after t
			delete(st, k)
		default:
			if st[k], err = itemBefore(ctx, scope.DB, h); err != nil {
				return err
			}
		}
	}
	for _, k := range coverage.trimmed {
		st[configKey(k)] = item{unknown: true}
	}
	return nil
}

func operation(h *persistence.History) string { return strings.TrimSpace(h.Op) }

// historyCoverage holds the data needed to decide whether a config's history is complete from a
// given time on.
type historyCoverage struct {
	targetTime   time.Time
	horizon      time.Time // history rows before this time may have expired
	presentState state
	byTime       bool                         // row IDs do not show the order of the changes
	lastChange   map[Key]*persistence.History // each changed config's last history row at or before targetTime
	trimmed      []persistence.ConfigKey      // configs whose history a retention rule has trimmed
}

func loadCoverage(ctx context.Context, scope persistence.Scope, t time.Time, rules []persistence.Retention, now state, changes []persistence.History) (*historyCoverage, error) {
	if err := checkClock(ctx, scope); err != nil {
		return nil, err
	}
	coverage := &historyCoverage{targetTime: t, presentState: now, byTime: scope.DB.HistoryByTime(), lastChange: map[Key]*persistence.History{}}
	for _, r := range rules {
		trimmed, err := scope.TrimmedBy(ctx, t, r)
		if err != nil {
			return nil, err
		}
		coverage.trimmed = append(coverage.trimmed, trimmed...)
		if r.Horizon().After(coverage.horizon) {
			coverage.horizon = r.Horizon()
		}
	}
	changed := make([]persistence.ConfigKey, len(changes))
	for i := range changes {
		changed[i] = changes[i].ConfigKey
	}
	rows, err := scope.LastChanges(ctx, changed, t)
	for i := range rows {
		coverage.lastChange[configKey(rows[i].ConfigKey)] = &rows[i]
	}
	return coverage, err
}

// checkClock rejects a history that contains a timestamp in the future that a wrong time zone can
// explain, because its other timestamps cannot be trusted either.
func checkClock(ctx context.Context, scope persistence.Scope) error {
	const maxZoneDifference = 26 * time.Hour
	ahead, err := scope.DB.HistoryPage(ctx, persistence.HistoryFilter{Tenant: &scope.Tenant, From: time.Now().Add(time.Minute), To: time.Now().Add(maxZoneDifference)}, 1)
	if len(ahead) == 0 {
		return err
	}
	return service.Errorf(service.BadParam, "the history of config %s contains a change with the future timestamp %s, caused by a different time zone or an incorrect clock; correct the time zone, wait until that time, or restore from a backup",
		ahead[0].DataID, ahead[0].Modified.UTC().Format(time.RFC3339)).
		Because("history_in_future", "name", ahead[0].DataID, "time", ahead[0].Modified.UTC().Format(time.RFC3339))
}

// isFirstChange reports whether h, the earliest surviving history row after the target time, is
// really the first change after that time. It is not if earlier rows may have been pruned.
func (cov *historyCoverage) isFirstChange(h *persistence.History) bool {
	k := configKey(h.ConfigKey)
	// The history is anchored if it still has a row from the target time or earlier.
	last, anchored := cov.lastChange[k]
	switch {
	case anchored && !cov.byTime && last.NID > h.NID, time.Until(h.Modified) > time.Minute: // a wrong clock dated one of the rows
		return false
	case !anchored && cov.targetTime.Before(cov.horizon): // rows after the target time may have expired
		return false
	case operation(h) == "I":
		// A creation is the first change unless an earlier row shows that the config already existed. A
		// migration from another server is not a creation.
		return !h.Arrived() && (!anchored || operation(last) == "D")
	case anchored: // pruning removes the oldest rows first, so none is missing
		return true
	case h.ID == 0 && !h.IsDirect(): // the row was imported without its predecessors
		return false
	}
	// The creation row is missing. If it is too recent to have expired, it was pruned, possibly
	// along with later rows.
	c, ok := cov.presentState[k].row.(*persistence.ConfigInfo)
	creationWasPruned := ok && c.ID == h.ID && c.Created.After(cov.horizon)
	return !creationWasPruned
}
