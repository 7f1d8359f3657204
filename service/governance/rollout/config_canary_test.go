package rollout_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service/governance/rollout"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

const noCanary = "no-canary.invalid"

func TestAutomaticRolloutPicksOnlyObservableCanaries(t *testing.T) {
	const running, paused = "running ", "paused health_path"
	for _, tt := range []struct{ name, script, want, exposed, remedy string }{
		{"protected path", "protect a b c, roll", paused, "", "permit unauthenticated requests"},
		{"wrong port", "stall a b c, roll", paused, "", "set the health port"},
		{"containers", "stop a b c, listen x y, wait 1s, roll", "paused no_instance", "", "com.alibaba.nacos.client.local.ip"},
		{"one service of two", "start billing-1, protect billing-1, roll", paused, "", "billing-1"},
		{"one instance of three", "protect a, roll", running, "b", ""},
		{"address with two instances", "double a, wait 5s, roll", running, "b", ""},
		{"only observable address has two instances", "double a, protect b c, wait 5s, roll", running, "a", ""},
		{"status 503", "protect a b, break c, roll", "waiting health_path", "c", ""},
		{"no health path", "protect a b c, pathless, roll", running, "a", ""},
		{"named client", "protect a b c, to b, roll", "waiting health_path", "b", "status 401"},
		{"named client and another service", "start billing-1, protect billing-1, to b, roll", paused, "b", "status 401"},
		{"service that starts later", "roll, start billing-1, protect billing-1, wait 2m", paused, "a", "status 401"},
		{"canary of a later service", "roll, start billing-1 billing-2, protect billing-1, wait 15s", running, "a billing-2", ""},
		{"new leader after the fix", "protect a b c, roll, permit a b c, elect, wait 1m", paused, "", ""},
		{"resumed too early", "protect a b c, roll, wait 30s, to " + noCanary + ", roll", paused, "", "status 401"},
		{"resumed after the fix", "protect a b c, roll, wait 30s, permit a b c, to " + noCanary + ", roll", running, "a", ""},
		{"rolled back", "protect a b c, roll, wait 2s, abort", "rolledBack ", "", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t)
				f.run(tt.script + ", wait 3s")
				p := f.status().Progress
				st.Equal(t, "progress, and exposed hosts", []string{p.State + " " + p.Reason, f.exposed()}, []string{tt.want, tt.exposed})
				st.Equal(t, "remedy in "+p.Message, strings.Contains(p.Message, tt.remedy), true)
				st.Equal(t, "content of a new client", f.served("z"), oldContent)
			})
		})
	}
}

// The guard has no room for the instances of billing, which come after those of accounts.
func TestCanariesOfALargeFleetAreProbed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		for i := range 100 {
			f.act("start", fmt.Sprint("accounts-", i))
		}
		f.run("start billing-1 billing-2, protect billing-1 billing-2, roll")
		st.Equal(t, "progress, and exposed hosts", []string{f.status().Progress.State, f.exposed()}, []string{"paused", ""})
		f.run("permit billing-2, roll")
		st.Equal(t, "exposed hosts", f.exposed(), "a accounts-0 billing-2")
	})
}

func TestManualTargetNeverBecomesBlank(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		for target, want := range map[string]string{noCanary: noCanary, noCanary + ",b": "b", "share:10," + noCanary: "share:10"} {
			got, err := f.configs.ResolveTarget(t.Context(), ordersConfig(), target, rollout.GuardRequest{})
			st.Must(t, err)
			st.Equal(t, target, got, want)
		}
	})
}
