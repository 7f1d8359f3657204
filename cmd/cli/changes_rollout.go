package cli

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
)

// describeRolloutStep returns the action of an event that starts or stops a rollout, or else "".
// later lists the events after e, newest first.
func describeRolloutStep(e *client.Event, later []describedEvent) string {
	switch subject := describeSubject(e); {
	case strings.HasSuffix(e.Call, "/config/rollout/halt"):
		return "paused the rollout or ended the recovery of " + subject
	case strings.HasSuffix(e.Call, "/config/repair"):
		return "repaired the Java clients of " + subject
	case e.Action == "call": // no other API call is a rollout step
	case e.Subject.Kind == "split":
		return describeServiceRolloutStep(e, subject)
	case e.Subject.Kind != configKind: // only services (kind "split") and configs have rollouts
	case e.Subject.Part == "": // the config itself; in the cases below, Part names one of its rollouts
		if e.Action == "update" && removalAfter(e, later).IsPromotion() {
			return "published the promoted version of " + subject
		}
	case e.Promoted:
		return "promoted " + subject
	case e.Action == "create":
		return "started " + subject
	case e.Action == "delete":
		return "rolled back " + subject
	}
	return ""
}

// removalAfter describes the first event after publish that concerns the same config or one of its
// rollouts. A promotion publishes the canary content and then removes the rollout, so that event shows
// whether publish was part of a promotion. removalAfter returns the zero value if there is no such event.
func removalAfter(publish *client.Event, later []describedEvent) service.RolloutRemoval {
	for i := range slices.Backward(later) {
		e := &later[i]
		subject := e.Subject
		subject.Part = ""
		if subject == publish.Subject {
			return service.RolloutRemoval{SameContent: e.Promoted, OtherAuthor: e.User != publish.User, Gap: e.At - publish.At}
		}
	}
	return service.RolloutRemoval{}
}

// describeServiceRolloutStep infers the step of a service rollout from its state before and after e.
// It returns "" if the change is not a start, pause, rollback, promotion or end.
func describeServiceRolloutStep(e *client.Event, subject string) string {
	var before, after struct {
		Instances string               // selects the canary instances; empty if there is no rollout
		Share     float64              // percentage for the canary instances
		Stopped   struct{ Act string } // "back" after a rollback, "hold" after a pause
	}
	_, _ = json.Unmarshal(e.Before, &before), json.Unmarshal(e.After, &after) // a missing state has zero values
	stopChanged := after.Stopped != before.Stopped
	restartedAfterRollback := stopChanged && before.Stopped.Act == "back" && after.Share < fullPercent
	switch {
	case e.Action == "delete", after.Instances == "" && before.Instances != "":
		return "ended " + subject
	case stopChanged && after.Stopped.Act == "back":
		return "rolled back " + subject
	case stopChanged && after.Stopped.Act == "hold":
		return "paused " + subject
	case after.Instances != before.Instances, restartedAfterRollback:
		return "started " + subject + ": " + formatFloat(after.Share) + "% to " + after.Instances
	case after.Share == fullPercent && before.Share < fullPercent:
		return "promoted " + subject
	}
	return ""
}
