package node

import (
	"math"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// TestStalledWorkRaisesAlarms checks that a node detects failing and stalled work. Package
// cmd/nodetest checks that all views then report the same alarms.
func TestStalledWorkRaisesAlarms(t *testing.T) {
	t.Parallel()
	set := shopSettings(t.TempDir())
	set.Doctor.MinFree = math.MaxInt64
	set.Backup.Target, set.Backup.Interval = filepath.Join(set.Data.Dir, datadir.Database, "backups"), time.Hour
	synctest.Test(t, func(t *testing.T) {
		f := openShopNode(t, set)
		f.addMember("carl", "shop")
		f.submit(f.prepare("apply"))
		const persistent = "POST /v1/ns/instance" + payQuery + "&ephemeral=false&port=80&ip="
		f.mustDo(persistent+"127.0.0.7", persistent+"127.0.0.8&enabled=false&healthy=false", "POST /v3/admin/governance/plan"+payQuery+"&kind=ramp&instances=127.0.0.8:80&seconds=5")
		_, err := f.store.embeddedDB.Apply(t.Context(), persistence.PutDocument{
			Rows: 1,
			Kind: "change set", Key: "other\nlock", Modified: time.Now().UnixMilli(), Body: seal.Prefix + "with a key that this node lacks",
		})
		st.Must(t, err)
		f.run(f.config.journal.Run, f.governance.rollouts.Run, f.operations.backups.Run, f.alarms.service.Run)
		time.Sleep(6 * time.Minute)
		firing := func(user string) string {
			var page struct{ PageItems []alarm.View }
			f.mustSucceed(user, request{line: "GET /v3/admin/governance/alarm/list"}, &page)
			return st.Join(page.PageItems, func(v alarm.View) string { return v.Condition })
		}
		st.Equal(t, "for an administrator", firing("ann"), "backup_failing, change_set_stuck, plan_held, disk_low, draft_waiting")
		st.Equal(t, "for the team", firing("carl"), "plan_held, draft_waiting")
		var report doctor.Report
		f.mustSucceed("ann", request{line: "GET /v3/admin/core/doctor"}, &report)
		found := slices.DeleteFunc(report.Findings, func(x doctor.Finding) bool { return x.Condition == "" })
		st.Equal(t, "for the doctor", st.Join(found, func(x doctor.Finding) string { return x.Check }), firing("ann"))
		f.stop()
	})
}
