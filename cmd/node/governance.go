package node

import (
	"context"
	"path/filepath"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/apply"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/config/preview"
	"github.com/pharos-registry/pharos/service/governance/catalog"
	"github.com/pharos-registry/pharos/service/governance/intention"
	"github.com/pharos-registry/pharos/service/governance/rollout"
	"github.com/pharos-registry/pharos/service/governance/rules"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/nacos3/mcp"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/health"
	"github.com/pharos-registry/pharos/service/naming/push"
)

// Files in the data directory that persist this node's own observations.
const (
	usageFile   = "usage.bin"
	denialsFile = "denials.bin"
	slaFile     = "sla.bin"
	alarmsFile  = "alarms.bin"
	clockFile   = "clock.json"
)

// governancePart holds the service catalog, usage tracking, config listeners, change requests,
// rollouts, intentions, traffic rules, availability objectives and the MCP registry.
type governancePart struct {
	env     *env
	store   *dataStore
	cluster *clusterPart
	deps    governanceDeps

	usage          *usage.Service
	listeners      *listeners.Service
	changeRequests *changerequest.Service
	previews       *preview.Service
	files          *apply.Service
	catalog        *catalog.Service
	rollouts       *rollout.Service
	configGuards   *rollout.Configs
	rules          *rules.Service
	intentions     *intention.Service
	sla            *sla.Service
	mcp            *mcp.Registry // nil unless both naming and config are enabled
}

type governanceDeps struct {
	naming        *naming.Service
	hub           *push.Hub
	intentionGate *intention.Gate
	timings       *sla.Timings
	namingStore   *store.Store // nil on a standalone server
	config        *config.Service
	approvalGate  *changerequest.Gate
	auth          *auth.Service
	queries       *usage.Queries
	guardSources
}

// guardSources gives rollout guards access to the parts that are built after them.
type guardSources struct {
	serviceAlarms func() []rollout.Alarm
	connected     func() map[string]bool
}

func newGovernance(ctx context.Context, e *env, store *dataStore, c *clusterPart, deps *governanceDeps) (p *governancePart, err error) {
	p = &governancePart{env: e, store: store, cluster: c, deps: *deps, rules: rules.New(deps.config)}
	o := usage.Options{
		Retention: p.env.retention,
		Queries:   p.deps.queries, Peers: p.cluster.allNodes, File: filepath.Join(p.env.settings.Data.Dir, usageFile), Log: p.env.log,
		MayRegister: func(account string, k naming.Key) bool {
			r := k.Resource()
			r.Kind = auth.Discovery
			return p.deps.auth.Authorize(account, r, auth.Write) == nil
		},
	}
	if p.env.settings.Server.HasNaming() {
		o.Naming = p.deps.naming
	}
	if p.env.settings.Server.HasConfig() {
		o.Config = p.deps.config
	}
	p.usage = usage.New(o)
	p.listeners = listeners.New(p.deps.config, p.cluster.allNodes, p.deps.auth, p.usage.Namer)
	p.deps.config.CheckContent(p.rules.CheckBlocking)
	p.catalog, err = catalog.New(ctx, catalog.Options{
		Store: p.store.recordStore(), Naming: p.deps.naming,
		Usage: p.usage,
	})
	if err != nil {
		return nil, err
	}
	if err = p.openTrafficControl(ctx); err != nil {
		return nil, err
	}
	if p.files, err = apply.New(ctx, p.store.recordStore(), p.deps.config, p.env.inputs.masker); err != nil {
		return nil, err
	}
	if err = p.openChangeRequests(ctx); err != nil {
		return nil, err
	}
	if err = p.openSLA(ctx); err != nil {
		return nil, err
	}
	p.env.loops = append(p.env.loops, p.changeRequests.Run, p.configGuards.Run, p.usage.Run, p.catalog.Run)
	if p.env.settings.Server.HasNaming() {
		p.env.loops = append(p.env.loops, p.rollouts.Run, p.sla.Run)
	}
	return p, nil
}

// openMCP builds the MCP registry, which requires both naming and config.
func (p *governancePart) openMCP(tombstones *namespace.Tombstones) {
	if p.env.settings.Server.HasNaming() && p.env.settings.Server.HasConfig() {
		p.mcp = mcp.New(p.deps.config, p.deps.naming, tombstones)
	}
}

func (p *governancePart) openChangeRequests(ctx context.Context) (err error) {
	p.previews = preview.New(preview.Options{
		Configs: p.deps.config, Gate: p.deps.approvalGate, Listeners: p.listeners, InstanceEffects: p.deps.naming.CompleteEffects, ContentWarnings: p.rules.Warnings,
		RolloutWarnings: p.configGuards.Warnings, RolledBackWarnings: p.configGuards.RolledBackWarnings, GuardEffect: p.configGuards.PreviewProposed,
	})
	p.changeRequests, err = changerequest.New(ctx, changerequest.Options{
		Store: p.store.recordStore(), Gate: p.deps.approvalGate, Configs: p.deps.config, Preview: p.previews.OfRequest,
		Keys: p.store.keys, Leads: p.cluster.isLeader, Elected: p.cluster.leaderChanged, Retention: p.env.retention,
	})
	return err
}

// openTrafficControl builds the intention service and the rollouts.
func (p *governancePart) openTrafficControl(ctx context.Context) (err error) {
	const guardTimeout = 3 * time.Second // Spring's health endpoint queries the application's dependencies
	var clientRules *rules.Service
	if p.env.settings.Server.HasConfig() {
		clientRules = p.rules
	}
	p.intentions = intention.New(p.deps.intentionGate, p.deps.naming, clientRules, p.cluster.allNodes)
	store := p.store.recordStore()
	store.Store = p.deps.namingStore // rollouts also need the latest instances
	p.rollouts, err = rollout.New(ctx, rollout.Options{
		Retention: p.env.retention,
		Store:     store, Naming: p.deps.naming, Hub: p.deps.hub, Peers: p.cluster.allNodes,
		Leads: p.cluster.isLeader, Elected: p.cluster.leaderChanged, Alarms: p.deps.serviceAlarms, Auth: p.deps.auth,
		Probe: health.HTTPProbe(p.env.egress, guardTimeout),
	})
	if err != nil {
		return err
	}
	p.configGuards, err = rollout.NewConfigs(ctx, p.rollouts, rollout.ConfigOptions{
		Store: p.store.recordStore(), Configs: p.deps.config, Listeners: p.listeners, Usage: p.usage, Auth: p.deps.auth, Connected: p.deps.connected,
		Secrets: p.env.inputs.masker.Viewer(nil, true),
	})
	return err
}

func (p *governancePart) openSLA(ctx context.Context) (err error) {
	p.sla, err = sla.New(ctx, sla.Options{
		Retention: p.env.retention,
		Naming:    p.deps.naming, Timings: p.deps.timings, Store: p.store.recordStore(),
		Peers: p.cluster.allNodes, File: filepath.Join(p.env.settings.Data.Dir, slaFile), Log: p.env.log,
		Majority: func() bool { return p.cluster.members == nil || hasQuorum(p.cluster.members.View()) },
		Exempt: func(k naming.Key) bool {
			c := p.catalog.Saved(k)
			return c != nil && (c.Lifecycle == catalog.Planned || c.Lifecycle == catalog.Retired)
		},
		Superseded: func(ctx context.Context, k naming.Key) bool { return p.mcp != nil && p.mcp.Superseded(ctx, k) },
	})
	return err
}
