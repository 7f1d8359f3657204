package live

import (
	"testing"

	"github.com/pharos-registry/pharos/service/monitoring/alarm"
)

func TestIncidentStartsWithItsWorstProblem(t *testing.T) {
	t.Parallel()
	problems := []Problem{
		{Kind: alarm.RolloutStopped, Severity: levelWarn, Since: 1000},
		{Kind: alarm.ServiceDown, Severity: levelBad, Since: 5000},
	}
	if got := newIncident("pay", problems, nil).Since; got != 5000 {
		t.Errorf("the incident starts at %d, want 5000", got)
	}
}
