package nodetest_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/settings"
)

// The server runs for a few seconds every other week, because a year of its timers would take too long. Each
// use therefore also has to survive a restart.
func TestNoTokenInUseExpiresWithoutAnAlarm(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const day, notice = 24 * time.Hour, 14
		d := newDrill(t, 1)
		d.tune = func(s *settings.Settings) { s.Auth.Enabled, s.Auth.MaxTokenLifetime = settings.Yes, 364*day }
		d.start(d.m)
		secrets := map[string]string{"default": createToken(t, d.m, d.admin, "default", ""), "fixed": createToken(t, d.m, d.admin, "fixed", "2352h")}
		createToken(t, d.m, d.admin, "unused", "2352h")
		created, firstAlarm, firstDenial := time.Now(), map[string]int{}, map[string]int{}
		for today := 0; today <= 364; today += notice {
			if today > 0 {
				d.m.Stop()
				time.Sleep(time.Until(created.Add(time.Duration(today) * day)))
				d.start(d.m)
			}
			for name, secret := range secrets {
				if status, _ := d.m.Get("/v1/ns/instance/list", query("serviceName", "pay", "accessToken", secret)); status != http.StatusOK && firstDenial[name] == 0 {
					firstDenial[name] = today
				}
			}
			time.Sleep(10 * time.Second)
			alarms := d.send("GET /v3/admin/governance/alarm/list")
			for _, name := range []string{"default", "fixed", "unused"} {
				if strings.Contains(alarms, "The token "+name+" of nacos is in use") && firstAlarm[name] == 0 {
					firstAlarm[name] = today
				}
			}
		}
		for name, want := range map[string][2]int{"default": {364 - notice, 364}, "fixed": {98 - notice, 98}, "unused": {}} {
			if got := [2]int{firstAlarm[name], firstDenial[name]}; got != want {
				t.Errorf("%s: days of the first alarm and the first denial = %v, want %v", name, got, want)
			}
		}
	})
}
