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
	case e.Action == "call":
	case e.Subject.Kind == "split":
		return describeServiceRolloutStep(e, subject)
	case e.Subject.Kind != configKind:
	case e.Subject.Part == "":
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

// removalAfter describes the next change to the config of a publish, which may complete a promotion.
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

func describeServiceRolloutStep(e *client.Event, subject string) string {
	var before, after struct {
		Instances string
		Share     float64
		Stopped   struct{ Act string }
	}
	_, _ = json.Unmarshal(e.Before, &before), json.Unmarshal(e.After, &after) // a missing state has zero values
	switch stopped := after.Stopped != before.Stopped; {
	case e.Action == "delete", after.Instances == "" && before.Instances != "":
		return "ended " + subject
	case stopped && after.Stopped.Act == "back":
		return "rolled back " + subject
	case stopped && after.Stopped.Act == "hold":
		return "paused " + subject
	case after.Instances != before.Instances, stopped && before.Stopped.Act == "back" && after.Share < fullPercent:
		return "started " + subject + ": " + formatFloat(after.Share) + "% to " + after.Instances
	case after.Share == fullPercent && before.Share < fullPercent:
		return "promoted " + subject
	}
	return ""
}
