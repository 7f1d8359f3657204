package naming_test

import (
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/naming"
)

func TestInvalidSwitchChangesNothing(t *testing.T) {
	s := start(t, "")
	defaults := *startInMemory(t).Switches()
	for _, tt := range []struct{ name, entry, value, message string }{
		{"negative status", "limitedUrlMap", "/a:-1", "illegal normal status code: -1"},
		{"zero status", "limitedUrlMap", "/a:0", "illegal normal status code: 0"},
		{"status below 100", "limitedUrlMap", "/a:99", "illegal normal status code: 99"},
		{"status above 999 after a valid rule", "limitedUrlMap", "/a:503,/b:1000", "illegal normal status code: 1000"},
		{"status is not a number", "limitedUrlMap", "/a:x", `For input string: "x"`},
		{"rule without a status", "limitedUrlMap", "/a", "invalid input for limited urls"},
		{"rule that would match every URL", "limitedUrlMap", ":503", "url can not be empty, url: "},
		{"NaN threshold", "distroThreshold", "NaN", "distroThreshold can not be zero or negative: NaN"},
		{"infinite threshold", "distroThreshold", "Inf", "distroThreshold is too large: Inf"},
		{"overflowing count", "healthCheckTimes", "2147483648", `For input string: "2147483648"`},
		{"short minimum interval", "tcpHealthParams", `{"min":499}`, "min check time for http or tcp is too small(<500)"},
		{"short maximum interval", "httpHealthParams", `{"max":2999}`, "max check time for http or tcp is too small(<3000)"},
		{"factor above 1", "tcpHealthParams", `{"factor":1.1}`, "malformed factor"},
		{"unknown client type", "pushVersion", "rust:1.0.0", "unsupported client type: rust"},
		{"negative heartbeat interval", "clientBeatInterval", "-5", "clientBeatInterval must be at least 1"},
		{"zero check times", "healthCheckTimes", "0", "healthCheckTimes must be at least 1"},
		{"zero expiry", "distroServerExpiredMillis", "0", "distroServerExpiredMillis must be at least 1"},
		{"minimum above maximum", "tcpHealthParams", `{"min":6000}`, "tcpHealthParams must have a min from 1 to max, and a factor from 0 to 1"},
		{"zero MySQL interval", "mysqlHealthParams", `{"min":0}`, "mysqlHealthParams must have a min from 1 to max, and a factor from 0 to 1"},
		{"unknown status", "overriddenServerStatus", "banana", "overriddenServerStatus must be one of UP, DOWN, STARTING, PAUSED, WRITE_ONLY, READ_ONLY, or null to clear it"},
		{"oversized value", "masters", strings.Repeat("x", 64<<10+1), "value of masters is limited to 65536 bytes"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			wantCode(t, s.SetSwitch(t.Context(), tt.entry, tt.value, false), service.BadParam, tt.message)
			assertEqual(t, *s.Switches(), defaults)
		})
	}
}

// An empty value must not replace the stored rules, or they would be lost at the next startup.
// Earlier releases stored values that are now rejected.
func TestStoredUnusableSwitchLoadsAndCanBeCorrected(t *testing.T) {
	db := openDB(t)
	_, err := db.Apply(t.Context(), persistence.SetSwitch{Entry: "healthCheckTimes", Value: "0"})
	mustSucceed(t, err)
	s := startWith(t, naming.Options{Store: store.Plain(db)})
	assertEqual(t, s.Switches().CheckTimes, 0)
	mustSucceed(t, s.SetSwitch(t.Context(), "clientBeatInterval", "7000", false))
	mustSucceed(t, s.SetSwitch(t.Context(), "healthCheckTimes", "2", false))
	assertEqual(t, s.Switches().CheckTimes, 2)
}

func TestEmptyLimitedURLsKeepsRules(t *testing.T) {
	db := openDB(t)
	s := startWith(t, naming.Options{Store: store.Plain(db)})
	for _, value := range []string{"/a:503", ""} {
		mustSucceed(t, s.SetSwitch(t.Context(), "limitedUrlMap", value, false))
	}
	for _, s := range []*naming.Service{s, startWith(t, naming.Options{Store: store.Plain(db)})} {
		assertEqual(t, []int{s.Switches().Limited("/a/b?c=d"), s.Switches().Limited("/b")}, []int{503, 0})
	}
}
