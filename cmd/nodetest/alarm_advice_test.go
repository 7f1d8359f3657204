package nodetest_test

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/offline"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/need"
)

const (
	payInstance = " /v1/ns/instance?serviceName=pay&ephemeral=false&port=80&ip=127.0.2."
	payRollout  = " /v3/admin/governance/split?serviceName=pay"
)

// adviceTests has a test for each alarm, which raises it, follows its advice, and sees it clear.
// A row has either the steps of a drill, or the file and function of a test with its own setup.
var adviceTests = map[string]struct {
	nodes      int // the default is a standalone server
	steps      func(*drill)
	file, test string
}{
	"change_set_stuck": {file: "cmd/node/changeset_interrupted_test.go", test: "TestInterruptedChangeRequestReportsMissingKey"},
	"changes_lost":     {file: "test/cluster/routine_dba_test.go", test: "restoreWith"},
	"clock_skew":       {file: "service/monitoring/doctor/doctor_test.go", test: "TestClockSkewIsAttributedToTheOutlier"},
	"configs_vanished": {file: "test/cluster/routine_dba_test.go", test: "deleteByAccident"},
	"copy_unheld":      {file: "test/cluster/routine_overlap_test.go", test: "shareForGood"},
	"database_down":    {file: "test/cluster/routine_dba_test.go", test: "leaveReadOnly"},
	"disk_low":         {file: "cmd/nodetest/fulldisk_test.go", test: "TestLowDiskAlarmClears"},
	"disk_stalled":     {file: "cmd/nodetest/stalled_disk_test.go", test: "TestStalledDiskAlarmClears"},
	"memory_high":      {file: "test/doctor/findings_test.go", test: "TestRiskySettings"},
	"stale_responses":  {file: "cmd/nodetest/behind_test.go", test: "TestStaleResponsesAreReported"},
	"token_rejected":   {file: "cmd/nodetest/rejected_tokens_test.go", test: "TestAlarmNamesClientsThatKeepARejectedToken"},

	"service_down": {steps: func(d *drill) {
		d.send("PUT"+payInstance+"1&enabled=false", "PUT"+payInstance+"2&enabled=false")
		d.advises("enable an instance")
		d.send("PUT"+payInstance+"1&enabled=true", "PUT"+payInstance+"2&enabled=true")
	}},
	"service_shrunk": {steps: func(d *drill) {
		d.send("DELETE" + payInstance + "2")
		d.advises("add instances")
		d.send("POST" + payInstance + "2")
	}},
	"service_flapping": {steps: func(d *drill) {
		for _, method := range slices.Repeat([]string{"DELETE", "POST"}, 5) {
			d.send(method + payInstance + "2")
			time.Sleep(10 * time.Second)
		}
		d.advises("SLA report", "crash loop")
		expectPhrases(d.t, d.send("GET /v3/admin/governance/sla?serviceName=pay"), "127.0.2.2")
	}},
	"rollout_stopped": {steps: func(d *drill) {
		const start = "PUT" + payRollout + "&instances=127.0.2.2:80&share=50&guard=back"
		d.send(start)
		time.Sleep(10 * time.Second)
		d.send("DELETE" + payInstance + "2")
		d.advises("roll it out again")
		d.send("POST"+payInstance+"2", start)
	}},
	"rollout_withholds": {steps: func(d *drill) {
		d.send("PUT"+payRollout+"&instances=127.0.2.2:80&share=100", "POST"+payInstance+"3")
		d.advises("end the rollout")
		d.send("DELETE" + payRollout)
	}},
	"plan_held": {steps: func(d *drill) {
		d.send("POST"+payInstance+"3&enabled=false&healthy=false", "POST /v3/admin/governance/plan?serviceName=pay&kind=ramp&instances=127.0.2.3:80&seconds=5")
		d.advises("Repair the instances")
		d.send("POST" + payInstance + "3&healthy=true")
	}},
	"sync_stalled": {steps: func(d *drill) { // the tests of cmd/internal/agent repair a sync; this one was removed
		const pod = " /v1/ns/instance?serviceName=web&ip=192.0.2.1&port=80"
		d.send("POST" + pod + "&metadata=pharos.origin=kubernetes/east,pharos.sync.current=true,preserved.ip.delete.timeout=3600000")
		d.advises("removed the sync on purpose", "pharos instance delete")
		expectPhrases(d.t, d.send("GET /v3/admin/core/doctor"), "public/east is not updating these services (1): web")
		d.send("DELETE" + pod)
	}},
	"config_behind": {steps: func(d *drill) {
		listen := func(content string) *sdk {
			c := dial(d.t, d.lab, d.m, "config")
			c.mustRequest("ConfigQueryRequest", `{"dataId":"a","group":"G"}`)
			c.mustRequest("ConfigBatchListenRequest", `{"listen":true,"configListenContexts":[{"dataId":"a","group":"G","md5":"`+config.Digest(content)+`"}]}`)
			return c
		}
		publish(d.t, d.m, "a", "1")
		frozen := listen("1")
		publish(d.t, d.m, "a", "2")
		d.advises("restart the outdated clients")
		frozen.close()
		d.t.Cleanup(listen("2").close)
	}},
	"draft_waiting": {steps: func(d *drill) {
		d.restartWith(func(s *settings.Settings) { s.Auth.Mode = string(settings.AuthObserve) }) // management needs a login
		d.send("POST /v1/auth/users?username=bob&password="+drillPassword, "POST /v1/auth/roles?role=team&username=bob",
			"POST /v1/auth/permissions?role=team&resource=:*:*&action=rw", "PUT /v3/admin/cs/draft/policy?namespaceId=public&approvers=")
		sendAs(d.t, d.m, login(d.t, d.m, "bob", drillPassword), "POST /v3/admin/cs/config/propose?groupName=G&dataId=a&content=new")
		d.send("POST /v3/admin/cs/draft/approve?draftId=" + d.advises("Approve").Subject.Name)
		expectConfig(d.t, d.m, "a", "new")
	}},
	"receiver_failing": {steps: func(d *drill) {
		const test = "POST /v3/admin/governance/alarm/receiver/test?name=ops"
		d.hooks.fail("ops")
		d.send(d.hooks.receiver("ops", ""))
		callAs(d.t, d.m, d.admin, test)
		d.advises("Correct the receiver", "send a test")
		d.send(saveReceiver+"ops&secretUrl="+d.hooks.url+"/corrected", test)
	}},
	"backup_failing": {steps: func(d *drill) {
		obstacle := filepath.Join(d.t.TempDir(), "volume")
		st.Must(d.t, os.WriteFile(obstacle, nil, 0o600))
		d.restartWith(func(s *settings.Settings) {
			s.Backup.Target, s.Backup.Interval = filepath.Join(obstacle, "backups"), time.Hour
		})
		d.advises("pharos.backup.target", "pharos backup create")
		st.Must(d.t, os.Remove(obstacle))
		d.send("POST /v3/console/ext/backups")
	}},
	"certificate_expiring": {steps: func(d *drill) {
		file := filepath.Join(d.t.TempDir(), "tls.pem")
		issueCertificate(d.t, file, 3)
		d.restartWith(func(s *settings.Settings) { s.TLS.Enabled, s.TLS.CertFile, s.TLS.KeyFile = true, file, file })
		d.advises("Renew")
		issueCertificate(d.t, file, 300)
	}},
	"token_expires": {steps: func(d *drill) {
		secret := createToken(d.t, d.m, d.admin, "ci", "720h")
		d.m.Stop()
		time.Sleep(20 * 24 * time.Hour)
		d.start(d.m)
		login(d.t, d.m, "anybody", secret)
		d.advises("pharos token extend ci --of nacos")
		d.send("PUT " + tokenRoute + "?name=ci&username=nacos")
	}},
	"connections_high": {steps: func(d *drill) {
		connectClients := func(limit int) {
			d.restartWith(func(s *settings.Settings) { s.Limits.MaxConnections = limit })
			for range 8 {
				d.t.Cleanup(dial(d.t, d.lab, d.m, "config").close)
			}
		}
		connectClients(10)
		d.advises("Raise pharos.limits.connections")
		connectClients(100)
	}},
	"drained": {steps: func(d *drill) {
		d.send("PUT /v3/admin/core/drain?force=true")
		d.advises("pharos drain " + d.m.Addr() + " --undo")
		d.send("DELETE /v3/admin/core/drain?node=" + d.m.Addr())
	}},
	"storage_damaged": {steps: func(d *drill) {
		need.Unix(d.t, "to damage open files")
		set := settings.Default()
		set.Data.Dir, set.Cluster.Standalone, set.Backup.Target = d.m.Dir(), true, d.t.TempDir()
		d.restartWith(func(s *settings.Settings) { s.Backup.Target = set.Backup.Target })
		backup := regexp.MustCompile(`pharos-[^"]+\.zip`).FindString(d.send("POST /v3/console/ext/backups"))
		flipBits(d.t, d.m, "pharos.db")
		d.advises("move its data directory away", "pharos storage restore")
		d.m.Stop()
		st.Must(d.t, os.Rename(d.m.Dir(), d.m.Dir()+".old"))
		_, err := offline.Restore{Settings: &set, From: backup}.Run(d.t.Context())
		st.Must(d.t, err)
		d.start(d.m)
		time.Sleep(2 * time.Minute) // until the restored data has been verified
	}},

	"storage_repaired": {nodes: 3, steps: func(d *drill) {
		m := d.lab.Nodes[2]
		m.Stop()
		flipBits(d.t, m, "pharos.db")
		d.start(m)
		d.advises("move the directory `damaged` out")
		st.Must(d.t, os.Rename(filepath.Join(m.Dir(), "damaged"), m.Dir()+".damaged"))
	}},
	"data_differs": {nodes: 3, steps: func(d *drill) {
		m := d.lab.Nodes[2]
		tamperWithConfigs(d.t, m, "wrong", config.Digest("wrong"))
		sendAs(d.t, m, d.admin, "POST /v1/cs/ops/localCache")
		d.advises("restart the node", "move its data directory aside")
		m.Stop()
		d.start(m)
		expectConfig(d.t, m, "kept", "wrong") // a restart cannot repair stored rows
		m.Stop()
		st.Must(d.t, os.Rename(m.Dir(), m.Dir()+".old"))
		d.start(m)
	}},
	"node_lagging": {nodes: 3, steps: func(d *drill) {
		d.lab.Nodes[2].Crash()
		d.advises("Check the node's process")
		d.start(d.lab.Nodes[2])
	}},
	"no_leader": {nodes: 3, steps: func(d *drill) {
		stopEach(d.lab.Nodes[1:]...)
		d.advises("back online")
		d.start(d.lab.Nodes[1:]...)
	}},
}

func TestEveryAlarmHasAnAdviceTest(t *testing.T) {
	st.Equal(t, "alarms with a test", slices.Sorted(maps.Keys(adviceTests)), slices.Sorted(slices.Values(alarm.Conditions())))
	for condition, row := range adviceTests {
		if row.steps != nil {
			continue
		}
		source, err := os.ReadFile(filepath.Join("..", "..", row.file))
		st.Must(t, err)
		body := regexp.MustCompile(`(?ms)^func (\([^)]*\) )?` + row.test + `\(.*?^}`).Find(source)
		if !strings.Contains(string(body), condition) {
			t.Errorf("%s has no function %s that tests %s", row.file, row.test, condition)
		}
	}
}

func TestAdviceClearsAlarm(t *testing.T) {
	t.Parallel()
	hooks := newWebhooks(t)
	for condition, row := range adviceTests {
		if row.steps == nil {
			continue
		}
		t.Run(condition, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDrill(t, cmp.Or(row.nodes, 1))
				d.hooks = hooks
				d.run(condition, row.steps)
			})
		})
	}
}
