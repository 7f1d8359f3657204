package cli

import (
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service"
)

func TestRolloutStepNotesItsValuesAndReach(t *testing.T) {
	var stderr strings.Builder
	c := &Call{}
	c.Stderr = &stderr
	p := &service.Preview{Effects: []service.Effect{{
		Kind: configKind, Name: "app.yaml", Action: "rollout-start", Part: defaultRollout,
		After: new("pool: 30\npassword: revealed"),
		Values: &service.ValueChanges{Total: 2, Keys: []service.ValueChange{
			{Key: "pool", Action: "update", Before: "20", After: "30"}, {Key: "password", Action: "add", Secret: true},
		}},
		Clients:    &service.AffectedClients{Affected: 1, Total: 4},
		Attributes: []service.AttributeChange{{Name: "stages", After: "1/4, 2/4, 4/4"}},
	}}}
	noteChange(c, nil)
	noteChange(c, p)
	const want = `Values:
  pool: 20 -> 30
  password: secret added
Affected clients: 1 of 4
Instances in each stage: 1 of 4, then 2 of 4, then 4 of 4
`
	if got := stderr.String(); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
	if stdout := formatPreview(c, p); strings.Contains(stdout, "stages") {
		t.Errorf("the standard output of a dry run has changed:\n%s", stdout)
	}
}
