package alarm_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// databaseFault is a cluster whose nodes can report one condition.
type databaseFault struct {
	*inbox

	members []member
	failing [3]atomic.Bool
}

func startDatabaseFault(t *testing.T, condition string) *databaseFault {
	t.Helper()
	f := new(databaseFault)
	f.inbox, f.members = startClusterWith(t, func(i int, address string) []alarm.Finding {
		if !f.failing[i].Load() {
			return nil
		}
		return []alarm.Finding{alarm.Found(condition, service.Subject{Kind: "node", Name: address}, "host", "db:3306", "error", "timeout on "+address)}
	})
	f.expect(t, 2*time.Minute)
	return f
}

// set changes the given nodes, each one evaluation round after the other.
func (f *databaseFault) set(failing bool, nodes ...int) {
	for _, i := range nodes {
		f.failing[i].Store(failing)
		faketime.Pass(round)
	}
}

func TestOneFaultOfTheDatabaseIsOneAlarm(t *testing.T) {
	for _, condition := range []string{alarm.DatabaseDown, "configs_vanished", "changes_lost", "copy_unheld"} {
		synctest.Test(t, func(t *testing.T) {
			f := startDatabaseFault(t, condition)
			f.set(true, 2, 0, 1)
			f.expect(t, 2*time.Minute, "firing "+condition+" database")
			for _, m := range f.members {
				st.Equal(t, "firing alarms", m.alarms.Counts(), map[string]map[string]int{condition: {"": 1}})
			}
			f.set(false, 0, 2, 1)
			f.expect(t, 2*time.Minute, "resolved "+condition+" database")
			st.Equal(t, "ended alarms", len(f.members[0].alarms.List(true, "en", unrestricted)), 1)
		})
	}
}

func TestNodeThatCannotReachTheDatabaseHasItsOwnAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startDatabaseFault(t, alarm.DatabaseDown)
		own := " database_down " + f.members[1].address
		f.set(true, 1)
		f.expect(t, 2*time.Minute, "firing"+own)
		f.set(true, 0, 2)
		f.expect(t, 2*time.Minute, "firing database_down database")
		f.set(false, 0, 2)
		f.expect(t, 2*time.Minute, "resolved database_down database")
		f.set(false, 1)
		f.expect(t, 2*time.Minute, "resolved"+own)

		f.set(true, 0, 1, 2)
		summary := f.expect(t, 2*time.Minute, "firing database_down database")[0].Alarms[0].Summary
		nodes := " (nodes: " + f.members[0].address + ", " + f.members[1].address + ", " + f.members[2].address + ")"
		st.Equal(t, summary, strings.HasSuffix(summary, nodes), true)
		f.set(false, 0, 2)
		faketime.Pass(2 * time.Minute)
		st.Equal(t, "alarms after one node has failed to recover", f.members[0].alarms.Counts(), map[string]map[string]int{alarm.DatabaseDown: {f.members[1].address: 1}})
	})
}

func TestDatabaseAlarmIsSilentOnlyIfItOrEachNodeIsSilenced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startDatabaseFault(t, alarm.DatabaseDown)
		alarms := f.members[0].alarms
		silence := func(name string) string {
			x, err := alarms.AddSilence(t.Context(), alarm.Silence{Condition: alarm.DatabaseDown, Name: name}, time.Hour)
			st.Must(t, err)
			return x.ID
		}
		isSilenced := func() bool { return alarms.List(false, "en", unrestricted)[0].Silenced }
		silence(f.members[0].address)
		silence(f.members[1].address)
		f.set(true, 0, 1)
		f.expect(t, 2*time.Minute)
		st.Equal(t, "silenced through its nodes", isSilenced(), true)

		id := silence("database")
		f.set(true, 2)
		f.expect(t, 2*time.Minute)
		st.Must(t, alarms.RemoveSilence(t.Context(), id))
		f.expect(t, time.Minute, "firing database_down database")
		st.Equal(t, "silenced with one node left out", isSilenced(), false)
	})
}
