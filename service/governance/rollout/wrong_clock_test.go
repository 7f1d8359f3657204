package rollout_test

import (
	"regexp"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/governance/rollout"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestStepFromAFastClockIsRescheduled(t *testing.T) {
	runWithFixture(t, func(t *testing.T, l *fixture) {
		t.Helper()
		l.start(rollout.Request{Kind: rollout.Ramp, Instances: "green:80", Weight: 8, Seconds: 3})
		docs, err := l.DB.Documents(t.Context(), "plans")
		st.Must(t, err)
		docs[0].Body = regexp.MustCompile(`"due":\d+`).ReplaceAllString(docs[0].Body, `"due":4000000000000`)
		_, err = l.DB.Apply(t.Context(), persistence.PutDocument{Document: docs[0], Rows: 9})
		st.Must(t, err)
		l.expectPlan(6, "done: blue 1, green 8")
	})
}
