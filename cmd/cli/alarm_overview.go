package cli

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
)

// Alarms fire and resolve after a delay, and some problems never fire. The console's Overview has
// the current state of the services, so the commands that show alarms note where it differs.

const (
	overviewTimeout  = 5 * time.Second
	maxOverviewNotes = 10 // of each kind
)

type overview struct {
	Incidents        []incident // nil if the server is too old to report them
	OmittedIncidents int
}

type incident struct {
	Target        service.Subject
	Problems      []problem // worst first
	PossibleCause *alarm.PossibleCause
}

type problem struct {
	Kind, Severity string
	Params         struct{ Summary string }
}

// condition returns the type of the alarm that reports p.
func (p problem) condition() string { return cmp.Or(alarm.Lookup(p.Kind).CaseOf, p.Kind) }

// noteCurrentState notes the problems of the selected services that are missing from firing, and the
// firing alarms whose service has recovered. It prints nothing with -o, or if the lookup fails.
func noteCurrentState(ctx context.Context, c *Call, firing []alarm.View, selects func(service.Subject) bool) {
	if Flag[string](c, "o") != "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, overviewTimeout)
	defer cancel()
	o, err := client.Do[overview](ctx, c.Client, http.MethodGet, "/v3/console/ext/overview", nil)
	if err != nil || o.Incidents == nil {
		return
	}
	o.Incidents = slices.DeleteFunc(o.Incidents, func(x incident) bool {
		return x.Target.Kind != "service" || len(x.Problems) == 0 || !selects(x.Target)
	})
	o.noteRecovered(c, firing)
	o.noteUnfired(c, firing)
}

func (o overview) noteRecovered(c *Call, firing []alarm.View) {
	if o.OmittedIncidents > 0 { // a missing incident then proves nothing
		return
	}
	current := map[alarm.Cause]bool{}
	for _, x := range o.Incidents {
		for _, p := range x.Problems {
			current[alarm.Cause{Condition: p.condition(), Subject: x.Target}] = true
		}
	}
	recovered := slices.DeleteFunc(slices.Clone(firing), func(a alarm.View) bool {
		return current[a.Cause] || (a.Condition != alarm.ServiceDown && a.Condition != alarm.ServiceShrunk)
	})
	for i := range min(len(recovered), maxOverviewNotes) {
		c.Notef("Recovered: the %s alarm of %s is about to resolve.", recovered[i].Condition, recovered[i].Parameters("en")["name"])
	}
	if more := len(recovered) - maxOverviewNotes; more > 0 {
		c.Notef("Recovered: %d more.", more)
	}
}

func (o overview) noteUnfired(c *Call, firing []alarm.View) {
	fired := map[alarm.Cause]bool{}
	for i := range firing {
		fired[firing[i].Cause] = true
	}
	unfired := slices.DeleteFunc(slices.Clone(o.Incidents), func(x incident) bool {
		worst := x.Problems[0] // its severity is "info" if it is silenced
		return worst.Severity == "info" || fired[alarm.Cause{Condition: worst.condition(), Subject: x.Target}]
	})
	for _, x := range unfired[:min(len(unfired), maxOverviewNotes)] {
		title := "Not firing yet"
		if alarm.Lookup(x.Problems[0].condition()).Silent {
			title = "Without notification"
		}
		c.Notef("%s: %s", title, cmp.Or(x.Problems[0].Params.Summary, subjectName(x.Target)))
		if x.PossibleCause != nil {
			for _, line := range describeCause(c, "Possible cause", x.PossibleCause, "") {
				c.Notef("  %s", line)
			}
		}
	}
	if len(unfired) > maxOverviewNotes {
		c.Notef("More services have problems; see Overview in the console.")
	}
}
