package dns

import (
	"testing"

	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/need"
)

// The quick start is tested in this package because it needs the default ports. Its last command
// is "pharos doctor", so the test also checks that the steps leave no error or warning.
func TestQuickStartPage(t *testing.T) {
	if !enterNamespaces(t, "curl") {
		return
	}
	// The result must not depend on this machine's free disk space.
	manual.NewShell(t, nil, "PHAROS_DOCTOR_MIN_FREE_DISK=0").Await(manual.Code(t, "quickstart.md", "console"))
}

func TestQuickStartRollout(t *testing.T) {
	need.Long(t)
	if !enterNamespaces(t) {
		return
	}
	sh := manual.NewShell(t, nil)
	sh.Await("$ pharos dev --demo &\n$ pharos instance list orders -o name | wc -l\n4")
	t.Log(sh.Output(manual.Code(t, "quickstart.md#Retry as a rollout", "sh")))
	sh.Run("$ pharos config get orders.yaml | grep -o 'pool: .*'\npool: 30")
}
