// Package detect connects other features to the alarm service. Its sources, for [alarm.Service.Watch],
// turn the state of a feature into findings.
package detect

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/governance/rollout"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/naming"
)

// Workflows detects the problems of rollouts, change requests and change sets.
type Workflows struct {
	Rollouts       *rollout.Service
	ConfigGuards   *rollout.Configs
	ChangeRequests *changerequest.Service
	Journal        *config.Applier
}

// PendingActions reports the held rollout plans and the change requests that are waiting for a
// user.
func (w Workflows) PendingActions() (all []alarm.Finding) {
	for k, plan := range w.Rollouts.Held {
		subject := service.Subject{Kind: "service", Namespace: k.Namespace, Group: k.Group, Name: k.Service}
		all = append(all, alarm.Found(alarm.PlanHeld, subject, "plan", strconv.FormatInt(plan.ID, 10)))
	}
	for _, d := range w.ChangeRequests.Waiting() {
		f := alarm.Found(alarm.ChangeRequestWaiting, service.Subject{Kind: "draft", Namespace: d.Namespace, Name: d.ID},
			"author", d.Author, "namespace", d.Namespace, "what", summarizeTargets(d))
		f.Since = d.Created
		all = append(all, f)
	}
	return all
}

// summarizeTargets returns the names of the first few configs in a change request, or its ID if it
// has none.
func summarizeTargets(d *changerequest.Request) string {
	const maxNames = 3
	var names []string
	for _, t := range d.Targets[:min(maxNames, len(d.Targets))] {
		names = append(names, strings.TrimPrefix(t.String(), naming.DefaultGroup+"/"))
	}
	if more := len(d.Targets) - maxNames; more > 0 {
		names = append(names, "+"+strconv.Itoa(more))
	}
	return cmp.Or(strings.Join(names, ", "), d.ID)
}

// RolloutProblems reports service rollouts that keep most instances idle, and rollouts that a
// guard has paused or rolled back.
func (w Workflows) RolloutProblems() (all []alarm.Finding) {
	w.Rollouts.Withholding(func(k naming.Key, serving, idle int) {
		subject := service.Subject{Kind: "service", Namespace: k.Namespace, Group: k.Group, Name: k.Service}
		all = append(all, alarm.Found(alarm.RolloutWithholds, subject, "serving", strconv.Itoa(serving), "total", strconv.Itoa(serving+idle)))
	})
	stopped := func(subject service.Subject, x rollout.Stop, instances string, more ...string) {
		params := []string{"instances", instances, "stop", x.Act, "reason", x.Reason, "percent", strconv.FormatFloat(x.From, 'f', -1, 64)}
		all = append(all, alarm.Found(alarm.RolloutStopped, subject, slices.Concat(params, more)...))
	}
	for k, x := range w.Rollouts.StoppedByGuard {
		stopped(service.Subject{Kind: "service", Namespace: k.Namespace, Group: k.Group, Name: k.Service}, *x.Stopped, x.Instances)
	}
	w.ConfigGuards.Stopped(func(subject service.Subject, x rollout.Stop, instances string) {
		var more []string
		if keys, clients := w.ConfigGuards.Leftover(subject); keys != "" {
			more = []string{"removedKeys", keys, "javaClients", clients}
		}
		stopped(subject, x, instances, more...)
	})
	return all
}

// StuckChangeSets reports the namespaces in which a change set has been incomplete for at least
// a minute.
func (w Workflows) StuckChangeSets() (all []alarm.Finding) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	oldest, _ := w.Journal.Unfinished(ctx) // ignore errors; other nodes report on the same journal
	for id, set := range oldest {
		if time.Since(set.Accepted) >= time.Minute {
			f := alarm.Found("change_set_stuck", service.Subject{Kind: "namespace", Namespace: id, Name: id}, "error", set.Reason)
			f.Since = set.Accepted.UnixMilli()
			all = append(all, f)
		}
	}
	return all
}

// ServiceAlarms returns the alarms about unhealthy services, for rollout guards. It omits notes and
// alarms about rollouts themselves.
func ServiceAlarms(alarms *alarm.Service) (all []rollout.Alarm) {
	for _, a := range alarms.List(false, "", auth.Viewer{}) {
		aboutRollout := a.Condition == alarm.PlanHeld || a.Condition == alarm.RolloutStopped || a.Condition == alarm.RolloutWithholds
		if subject := a.Subject; subject.Kind == "service" && !aboutRollout && a.Severity != alarm.Note {
			all = append(all, rollout.Alarm{
				Key: naming.Key{Namespace: subject.Namespace, Group: subject.Group, Service: subject.Name}, Condition: a.Condition, Fired: a.Fired,
			})
		}
	}
	return all
}
