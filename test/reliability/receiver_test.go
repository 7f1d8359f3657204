package reliability

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
)

func TestFailingReceiverIsReported(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "reads the metrics of one node")
	var fixed atomic.Bool
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !fixed.Load() {
			w.WriteHeader(http.StatusGone)
		}
	}))
	defer hook.Close()
	need.Program(t, "curl")
	sh := manual.NewShell(t, server.Start(t, server.Options{}))
	run := func(line, want string) {
		t.Helper()
		sh.Await("$ " + line + "\n" + want)
	}
	const curl = "curl -s localhost:8848/nacos"
	const test, doctor = curl + api + "/alarm/receiver/test -d name=ops", curl + "/v3/admin/core/doctor"
	const metric = curl + "/actuator/prometheus | grep ^pharos_alarm_receivers_failing"
	run(curl+api+"/alarm/receiver -X PUT -d 'name=ops&type=webhook&secretUrl="+hook.URL+"'", `…"data":true}`)
	run(test, "…HTTP 410…")
	run(doctor, `…"receiver_failing"…to the receiver ops failed…HTTP 410…`)
	run(metric, "… 1")
	fixed.Store(true)
	run(test, `…"test":true…`)
	run(doctor+" | grep -c receiver_failing", "0\nexit status 1")
	run(metric, "… 0")
}
