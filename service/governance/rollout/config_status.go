package rollout

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
)

const (
	// recentFailures is how long the status of a config without a rollout lists an instance that left.
	recentFailures = 10 * time.Minute
	// maxObservedRollouts limits the rollouts without a guard whose clients one list examines.
	maxObservedRollouts = 16
)

// ConfigStatus is the state of a config's rollout, and the health of the config's clients.
type ConfigStatus struct {
	State  string       `json:"state" enum:"back,failing,held,none,steady"` // none, steady, failing, held (paused) or back (rolled back)
	Guard  *guardStatus `json:"guard,omitempty"`
	Health healthReport `json:"health"`

	Progress  *progress   `json:"progress,omitempty"` // of the current or last rollout, if it is automatic
	Recovery  *recovery   `json:"recovery,omitempty"`
	Suggested *suggestion `json:"suggested,omitempty"`

	Warnings []service.Warning `json:"warnings,omitempty"` // problems that the health of the clients does not show
}

type guardStatus struct {
	guardSettings

	Stopped *configStop `json:"stopped,omitempty"`
}

type healthReport struct {
	verdict // empty without a rollout

	Canary    tally            `json:"canary"`
	Others    tally            `json:"others"`
	Instances []instanceHealth `json:"instances"`
	Truncated bool             `json:"truncated,omitempty"`
}

type instanceHealth struct {
	IP        string `json:"ip"`
	App       string `json:"app"`
	Canary    bool   `json:"canary"`
	State     string `json:"state" enum:"failed,healthy,starting,stopped,unguarded"`
	Reason    string `json:"reason,omitempty"`
	Namespace string `json:"namespaceId,omitempty"`
	Group     string `json:"groupName,omitempty"`
	Service   string `json:"serviceName,omitempty"`
	Port      uint16 `json:"port,omitempty"`
	PathError string `json:"pathError,omitempty"`
}

func (r *healthReport) add(in *instanceHealth) {
	side := &r.Others
	if in.Canary {
		side = &r.Canary
	}
	side.add(in.State)
	if len(r.Instances) < 3*maxSideMembers {
		r.Instances = append(r.Instances, *in)
	} else {
		r.Truncated = true
	}
}

// current observes the clients of a config. The canaries are the clients of the named rollout, or of any
// rollout if name is empty.
func (c *Configs) current(ctx context.Context, k config.Key, name string) *observation {
	if g := c.activeGuard(k); g != nil && cmp.Or(name, persistence.BetaName) == persistence.BetaName {
		o := c.resume(k, g)
		o.selects = c.selector(k, name)
		return o.run(ctx)
	}
	o := &observation{Configs: c, key: k, selects: c.selector(k, name), since: time.Now().Add(-recentFailures).UnixMilli()}
	if main := c.o.Configs.Copy(k, ""); main != nil {
		o.since = max(o.since, main.Modified)
	}
	for _, g := range c.o.Configs.Cache().Get(k).Grays() {
		if g.Name == cmp.Or(name, g.Name) {
			o.since = c.startOf(ctx, k, g)
			break
		}
	}
	return o.run(ctx)
}

// catchUp brings this node's guards up to date, and reports whether a leader maintains the guard of k.
func (c *Configs) catchUp(ctx context.Context, k config.Key) bool {
	return catchUp(ctx, c.guards, guardKey(k)) && !c.guards.Inherited(guardKey(k))
}

// startOf returns when a rollout started, or when it last changed if the database does not respond.
func (c *Configs) startOf(ctx context.Context, k config.Key, g config.GrayCopy) int64 {
	const rounding = 1000 // MySQL stores whole seconds
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	if row, _ := c.o.Configs.Gray(ctx, k, g.Name); row != nil {
		return min(row.Created.UnixMilli(), g.Modified) - rounding
	}
	return g.Modified - rounding
}

// Status returns the status of a config, whether or not it has a rollout. It names only the services that
// the viewer may see. It returns nil if c is nil.
func (c *Configs) Status(ctx context.Context, k config.Key, viewer auth.Viewer) *ConfigStatus {
	if c == nil {
		return nil
	}
	fresh := c.catchUp(ctx, k)
	o := c.current(ctx, k, "")
	g := c.activeGuard(k)
	last := cmp.Or(c.guards.Read(guardKey(k)).Value, &configGuard{}) // unlike g, also the guard of an ended rollout
	o.stale = g != nil && !fresh
	s := &ConfigStatus{State: "none", Health: healthReport{Instances: []instanceHealth{}, Truncated: len(o.omitted) > 0}}
	s.Progress, s.Suggested = o.progressOf(last, viewer), o.suggest(last, viewer)
	if len(c.o.Configs.Cache().Get(k).Grays()) > 0 {
		s.State, s.Health.verdict = stateOf(g, o.members), o.verdict()
	} else if last.wasRolledBack() {
		g, s.State = last, "back"
	}
	if c.o.Configs.Copy(k, persistence.BetaName) == nil {
		s.Warnings = nonNilWarnings(last.leftoverWarning())
	} else if !o.automatic { // an automatic rollout pauses instead
		s.Warnings = nonNilWarnings(c.outdatedWarning(ctx, k, persistence.BetaName))
	}
	if failing := last.unrecovered(); len(failing) > 0 {
		o = c.resume(k, last).run(ctx) // report the former canaries as canaries
		s.Recovery = &recovery{formatNames(failing), last.Repair}
	}
	if g != nil {
		s.Guard = &guardStatus{g.guardSettings, g.stopFor(viewer)}
	}
	for i := range o.members {
		m := &o.members[i]
		in := instanceHealth{IP: m.IP, App: m.App, Canary: m.Canary, State: m.state(), Reason: m.Fault}
		if viewer.Sees(m.Service.Resource()) {
			in.Namespace, in.Group, in.Service, in.Port, in.PathError = m.Service.Namespace, m.Service.Group, m.Service.Service, m.Port, m.PathError
		}
		s.Health.add(&in)
	}
	for _, x := range o.unmatched {
		if x.listeners > 0 {
			s.Health.add(&instanceHealth{IP: x.IP, App: x.App, Canary: x.canary, State: healthUnguarded, Reason: "no_instance"})
		}
	}
	return s
}

// stopFor returns the part of g.Stopped that the viewer may read.
func (g *configGuard) stopFor(viewer auth.Viewer) *configStop {
	if g.Stopped == nil || viewer.Sees(g.FailedService.Resource()) {
		return g.Stopped
	}
	stop := *g.Stopped
	stop.PathError = ""
	return &stop
}

// stateOf returns the state of a running rollout. g may be nil.
func stateOf(g *configGuard, ms members) string {
	switch {
	case g != nil && g.isPaused():
		return "held"
	case len(ms.failedCanaries()) > 0:
		return "failing"
	}
	return "steady"
}

// SetStates sets the State and Guard of each rollout, unless c is nil. Among the rollouts without a
// guard, it detects failures only in those that changed last.
func (c *Configs) SetStates(ctx context.Context, all []listeners.Rollout) {
	if c == nil {
		return
	}
	keyOf := func(r *listeners.Rollout) config.Key {
		return config.Key{Tenant: config.Namespace(r.Namespace), Group: r.Group, DataID: r.DataID}
	}
	var unguarded []*listeners.Rollout
	for i := range all {
		r := &all[i]
		if g := c.activeGuard(keyOf(r)); g != nil && r.Name == persistence.BetaName {
			r.State, r.Guard = stateOf(g, g.Members), g.Action
		} else {
			r.State = stateOf(nil, nil) // steady, unless the observation below finds a failure
			unguarded = append(unguarded, r)
		}
	}
	slices.SortFunc(unguarded, func(a, b *listeners.Rollout) int { return cmp.Compare(b.Modified, a.Modified) })
	var observing sync.WaitGroup
	for _, r := range unguarded[:min(len(unguarded), maxObservedRollouts)] {
		observing.Go(func() { r.State = stateOf(nil, c.current(ctx, keyOf(r), r.Name).members) })
	}
	observing.Wait()
}
