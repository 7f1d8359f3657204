package node

import (
	"context"
	"path/filepath"

	"github.com/pharos-registry/pharos/service/card"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/intention"
	"github.com/pharos-registry/pharos/service/listeners"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/push"
	"github.com/pharos-registry/pharos/service/review"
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

// governancePart holds the service catalog, usage tracking, rollouts, intentions, traffic rules
// and availability objectives.
type governancePart struct {
	env     *env
	store   *dataStore
	cluster *clusterPart
	deps    governanceDeps

	usage    *usage.Service
	cards    *card.Service
	plans    *rollout.Service
	rules    *rules.Service
	policies *intention.Service
	sla      *sla.Service
}

type governanceDeps struct {
	naming        *naming.Service
	hub           *push.Hub
	intentions    *intention.Gate
	timings       *sla.Timings
	namingBarrier func(context.Context) error // nil on a standalone server
	config        *config.Service
	listening     *listeners.Service
	drafts        *review.Service
	queries       *usage.Queries
	serviceAlarms func() []rollout.Alarm
}

func newGovernance(ctx context.Context, e *env, store *dataStore, c *clusterPart, deps *governanceDeps) (n *governancePart, err error) {
	n = &governancePart{env: e, store: store, cluster: c, deps: *deps, rules: rules.New(deps.config)}
	o := usage.Options{Queries: n.deps.queries, Peers: n.cluster.others, File: filepath.Join(n.env.set.Data.Dir, usageFile), Log: n.env.log}
	if n.env.set.Server.HasNaming() {
		o.Naming = n.deps.naming
	}
	if n.env.set.Server.HasConfig() {
		o.Config = n.deps.config
	}
	n.usage = usage.New(o)
	n.deps.listening.UseNamer(n.usage.Namer)
	n.deps.config.CheckContent(n.rules.CheckBlocking)
	n.deps.drafts.WarnAboutContent(n.rules.Warnings)
	n.cards, err = card.New(ctx, card.Options{
		DB: n.store.db, Write: n.store.writer(n.store.db), Current: n.store.confirm(n.store.db), Records: &n.store.records, Naming: n.deps.naming, Usage: n.usage, Log: n.env.log,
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
	if n.env.loops = append(n.env.loops, n.usage.Run, n.cards.Run); n.env.set.Server.HasNaming() {
		n.env.loops = append(n.env.loops, n.plans.Run, n.sla.Run)
	}
	return n, nil
}

// openTrafficControl builds the intention service and the service rollouts.
func (n *governancePart) openSteering(ctx context.Context) (err error) {
	var clientRules *rules.Service
	if n.env.set.Server.HasConfig() {
		clientRules = n.rules
	}
	n.policies = intention.New(n.deps.intentions, n.deps.naming, clientRules, n.cluster.others)
	store := n.store.recordStore()
	store.Current = n.deps.namingBarrier // rollouts also need the latest instances
	n.plans, err = rollout.New(ctx, rollout.Options{
		Store: servicedoc.Store(store), Naming: n.deps.naming, Hub: n.deps.hub, Peers: n.cluster.others, Leads: n.cluster.leads, Elected: n.cluster.elected, Alarms: n.deps.serviceAlarms,
	})
	return err
}

func (n *governancePart) openSLA(ctx context.Context) (err error) {
	n.sla, err = sla.New(ctx, sla.Options{
		Naming: n.deps.naming, Timings: n.deps.timings, Store: n.store.recordStore(), Peers: n.cluster.others, File: filepath.Join(n.env.set.Data.Dir, slaFile), Log: n.env.log,
		Majority: func() bool { return n.cluster.members == nil || majority(n.cluster.members.View()) },
		Exempt: func(k naming.Key) bool {
			c := n.cards.Saved(k)
			return c != nil && (c.Lifecycle == card.Planned || c.Lifecycle == card.Retired)
		},
	})
	return err
}
