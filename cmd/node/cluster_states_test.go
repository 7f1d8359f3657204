package node

import (
	"testing"
	"time"

	"github.com/pharos-registry/pharos/consistency/readiness"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// Under OrderedReady, the second of two deleted pods is created only when the first passes its probe.
func TestSurvivorDoesNotBlockTheThirdPod(t *testing.T) {
	t.Parallel()
	startSharedDatabase(t).simulate(t, 3, true, func(d *deployment) {
		d.stop(podCrashed, d.pods[1])
		d.listed.Delete(d.pods[1].ip)
		d.replace(podCrashed, 0, 0)
		time.Sleep(15 * time.Second)
		st.Must(d.t, d.pods[0].running.Load().cluster.readiness.Check(readiness.FailsProbe))
		d.replace(podCrashed, 0, 1)
	})
}
