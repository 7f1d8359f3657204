package alarm

import (
	"strconv"
	"testing"
	"time"
)

// A receiver that is unreachable for a day must not make the ledger grow with every ended alarm.
func TestLedgerIsBounded(t *testing.T) {
	l := ledger{all: map[string]*entry{}, active: map[string]*entry{}, unsaved: map[string]*entry{}}
	const each = 3 * maxFiringAlarms
	now := time.Now().UnixMilli()
	for i := range int64(each) {
		id := strconv.FormatInt(i, 10)
		l.merge(&entry{ID: "told" + id, State: Resolved, Ended: now - i, Version: 1},
			&entry{ID: "untold" + id, State: Resolved, Ended: now - i, Version: 1, Told: map[string]int64{"away": 0}})
	}
	l.merge(&entry{ID: "fires", State: Firing, Version: 1})
	l.trim()
	if want := 1 + maxEndedAlarms + maxUndelivered; len(l.all) != want || l.all["fires"] == nil || l.all["untold0"] == nil || l.all["told0"] == nil {
		t.Errorf("%d alarms are kept, want %d: the one that fires, and those that ended last", len(l.all), want)
	}
}

// Both sides of a partition can fire an alarm in the same millisecond.
func TestLedgersExchangeAlarmsOfEqualVersion(t *testing.T) {
	with := func(id string) *ledger {
		l := &ledger{all: map[string]*entry{}, active: map[string]*entry{}, unsaved: map[string]*entry{}}
		l.merge(&entry{ID: id, State: Firing, Version: 1000})
		return l
	}
	if got := with("A1").differingEntries(with("A2").digest); len(got) != 1 {
		t.Errorf("%d alarms are sent to a node that has a different alarm, want 1", len(got))
	}
}
