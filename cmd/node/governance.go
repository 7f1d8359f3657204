package node

import (
	"context"
	"path/filepath"

	"github.com/pharos-registry/pharos/service/alarm"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/card"
	"github.com/pharos-registry/pharos/service/intention"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/rollout"
	"github.com/pharos-registry/pharos/service/rules"
	"github.com/pharos-registry/pharos/service/servicedoc"
	"github.com/pharos-registry/pharos/service/sla"
	"github.com/pharos-registry/pharos/service/usage"
)

// Files in the data directory that persist this node's own observations.
const (
	usageFile  = "usage.bin"
	slaFile    = "sla.bin"
	alarmsFile = "alarms.bin"
)

// governancePart has cards, dependencies, traffic plans, intentions, rules, availability and alarms.
type governancePart struct {
	*base
	*namingPart
	*configPart

	usage    *usage.Service
	cards    *card.Service
	plans    *rollout.Service
	rules    *rules.Service
	policies *intention.Service
	sla      *sla.Service
	alarms   *alarm.Service
}

func newGovernance(ctx context.Context, names *namingPart, configs *configPart) (n *governancePart, err error) {
	n = &governancePart{base: names.base, namingPart: names, configPart: configs, rules: rules.New(configs.config)}
	o := usage.Options{Queries: n.queries, Naming: n.namingIfOn(), Peers: n.others, File: filepath.Join(n.set.Data.Dir, usageFile), Log: n.log}
	o.Config, _ = n.configIfOn()
	n.usage = usage.New(o)
	n.listening.UseNamer(n.usage.Namer)
	n.config.CheckContent(n.rules.CheckBlocking)
	n.drafts.WarnAboutContent(n.rules.Warnings)
	n.cards, err = card.New(ctx, card.Options{
		DB: n.db, Write: n.writer(n.db), Current: n.confirm(n.db), Records: &n.records, Naming: n.naming, Usage: n.usage, Log: n.log,
	})
	if err != nil {
		return nil, err
	}
	if err = n.openSteering(ctx); err != nil {
		return nil, err
	}
	if err = n.openSLA(ctx); err != nil {
		return nil, err
	}
	if n.loops = append(n.loops, n.usage.Run, n.cards.Run); n.set.Server.HasNaming() {
		n.loops = append(n.loops, n.plans.Run, n.sla.Run)
	}
	return n, n.openAlarms(ctx)
}

// openTrafficControl builds the intention service and the service rollouts.
func (n *governancePart) openSteering(ctx context.Context) (err error) {
	var clientRules *rules.Service
	if n.set.Server.HasConfig() {
		clientRules = n.rules
	}
	n.policies = intention.New(n.intentions, n.naming, clientRules, n.others)
	store := n.store()
	store.Current = n.confirmNaming() // rollouts also need the latest instances
	n.plans, err = rollout.New(ctx, rollout.Options{
		Store: servicedoc.Store(store), Naming: n.naming, Hub: n.hub, Peers: n.others, Leads: n.leads, Elected: n.elected, Alarms: n.serviceAlarms,
	})
	return err
}

// serviceAlarms returns the alarms about unhealthy services, for rollout guards. It omits notes and
// alarms about rollouts themselves.
func (n *governancePart) serviceAlarms() (all []rollout.Alarm) {
	for _, a := range n.alarms.List(false, "", auth.Viewer{}) {
		aboutRollout := a.Condition == alarm.PlanHeld || a.Condition == alarm.RolloutStopped || a.Condition == alarm.RolloutWithholds
		if of := a.Subject; of.Kind == "service" && !aboutRollout && a.Severity != alarm.Note {
			all = append(all, rollout.Alarm{Key: naming.Key{Namespace: of.Namespace, Group: of.Group, Service: of.Name}, Condition: a.Condition, Fired: a.Fired})
		}
	}
	return all
}

func (n *governancePart) openSLA(ctx context.Context) (err error) {
	n.sla, err = sla.New(ctx, sla.Options{
		Naming: n.naming, Timings: &n.timings, Store: n.store(), Peers: n.others, File: filepath.Join(n.set.Data.Dir, slaFile), Log: n.log,
		Majority: func() bool { return n.members == nil || majority(n.members.View()) },
		Exempt: func(k naming.Key) bool {
			c := n.cards.Saved(k)
			return c != nil && (c.Lifecycle == card.Planned || c.Lifecycle == card.Retired)
		},
	})
	return err
}
