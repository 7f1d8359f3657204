package nodetest_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// The service web reads the configs own and shared. After the steps, it stops.
func TestCreationIsACauseOnlyForARunningService(t *testing.T) {
	for _, tt := range []struct {
		name, steps string
		undo        string // the effects of the offered undo
	}{
		{"import before the start", "own,shared,other start", ""},
		{"shared config after the start of another service", "neighbor shared start", ""},
		{"server restart", "own,shared start reboot", ""},
		{"created while stopped", "start stop own start", ""},
		{"created before the last start", "start own stop start", ""},
		{"deleted and created again", "own delete own start", ""},
		{"created while running", "start own", "delete own"},
		{"created while running, and server restart", "start own reboot", "delete own"},
		{"crash loop", "start own stop start stop start stop start", "delete own"},
		{"import while running", "start own,other", "delete own"},
		{"import that also updates", "own own,shared,other start", "update own"},
		{"import that only updates", "own,other start own,other", "update other, update own"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				_, a, b, c := startNodes(t, 3)
				for i, step := range strings.Fields(tt.steps + " stop") {
					switch step {
					case "start":
						registerHTTP(t, b, "", "web", leavingIP)
					case "neighbor":
						registerHTTP(t, b, "", "stock", stayingIP)
					case "stop":
						for _, name := range []string{"own", "shared"} {
							b.Get("/v1/cs/configs", url.Values{"group": {"G"}, "dataId": {name}}, "X-Forwarded-For", leavingIP)
						}
						sendAs(t, b, "", "DELETE /v1/ns/instance"+leavingInstance)
					case "delete":
						sendAs(t, a, "", "DELETE /v1/cs/configs?group=G&dataId=own")
					case "reboot":
						c.Stop()
						c.Start()
						faketime.Pass(70 * time.Second)
					default:
						var writes []string
						for name := range strings.SplitSeq(step, ",") {
							writes = append(writes, fmt.Sprintf(`{"groupName":"G","dataId":%q,"expect":"any","content":"%d"}`, name, i))
						}
						sendAs(t, a, "", "POST /v3/console/ext/config/apply?content=["+strings.Join(writes, ",")+"]")
					}
					faketime.Pass(4 * time.Second)
				}
				body := sendAs(t, c, "", causeOfWeb)
				if tt.undo == "" {
					expectPhrases(t, body, "!possibleCause")
					return
				}
				var found struct {
					Data struct{ PossibleCause alarm.PossibleCause }
				}
				st.Must(t, json.Unmarshal([]byte(body), &found))
				var id string
				_, err := fmt.Sscanf(found.Data.PossibleCause.UndoCommand, "pharos changes undo %s -n public --dry-run", &id)
				st.Must(t, err)
				expectPhrases(t, found.Data.PossibleCause.UndoLink, "open="+id)
				type effect struct{ Action, Name string }
				var preview struct{ Data struct{ Effects []effect } }
				st.Must(t, json.Unmarshal([]byte(sendAs(t, c, "", "POST /v3/console/ext/timeline/undo/dry-run?ids="+id)), &preview))
				st.Equal(t, "undo", st.Join(preview.Data.Effects, func(e effect) string { return e.Action + " " + e.Name }), tt.undo)
			})
		})
	}
}
