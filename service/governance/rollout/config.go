package rollout

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/leftover"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/internal/tables"
	"github.com/pharos-registry/pharos/service/naming"
)

const configGuardKind = "config guard"

// ConfigOptions configures [Configs].
type ConfigOptions struct {
	Store     records.Store
	Configs   *config.Service
	Listeners *listeners.Service
	Usage     *usage.Service
	Auth      *auth.Service
	Connected func() map[string]bool // returns the addresses of this node's gRPC clients
	Secrets   mask.Viewer            // finds the key names that are part of a secret
}

// Configs guards config rollouts, and reports the health of their clients. The rollouts themselves are
// stored with the configs. A guard is a record, which includes the leader's observations.
type Configs struct {
	s      *Service
	o      ConfigOptions
	guards tables.Table[configGuard]

	readersQuery *peers.Query[readerQuery, []client]
	repairQuery  *peers.Query[repairRequest, bool]
}

// configGuard is the guard of a config's beta rollout.
type configGuard struct {
	guardSettings

	// Times are in Unix milliseconds.
	Author  *string `json:"author"`        // who set the health path; nil if login is disabled
	ID      string  `json:"id"`            // identifies the last guardChange
	MD5     string  `json:"md5,omitempty"` // of the rollout; empty until the leader has seen it
	Since   int64   `json:"since"`         // when the guard was set or the content changed
	Members members `json:"members,omitempty"`

	Target  string      `json:"target,omitempty"`  // the rollout's target list, as the leader last saw it
	Readers []string    `json:"readers,omitempty"` // the addresses that already read the config without registering, such as scripts
	Auto    autoRollout `json:"auto,omitzero"`

	Stopped   *configStop `json:"stopped,omitempty"`
	Withdrawn bool        `json:"withdrawn,omitempty"` // the rollout has ended, even by a promotion; Stopped is then not nil
	Ended     int64       `json:"ended,omitempty"`     // when the rollout ended
	Repair    string      `json:"repair,omitempty"`    // repairSent or repairImpossible, after the only attempt

	Leftover leftover.Report `json:"leftover,omitzero"` // what the rollback cannot undo

	FailedService naming.Key `json:"failedService,omitzero"` // only users who may see this service may read Stopped.PathError
}

// wasRolledBack reports whether the guard itself decided to roll back.
func (g *configGuard) wasRolledBack() bool { return g.Stopped != nil && g.Stopped.Act == stopRollBack }

func (g *configGuard) isPaused() bool {
	return !g.Withdrawn && !g.wasRolledBack() && (g.Stopped != nil || g.Auto.Paused.Reason != "")
}

// configStop records when and why a guard paused or rolled back a config rollout. It is empty if the rollout
// ended in another way, or if the stop is no longer reported.
type configStop struct {
	Stop

	At        int64  `json:"at"`
	Addresses string `json:"addresses"` // of the canaries that failed

	// These fields describe the first canary that failed.
	Fault     string `json:"fault,omitempty"`
	PathError string `json:"pathError,omitempty"`
}

// guardChange sets a guard before its rollout is published. A change request stores it until the approval.
type guardChange struct {
	ID       string        `json:"id"`
	Config   config.Key    `json:"config"`
	Target   string        `json:"target"`
	Settings guardSettings `json:"settings"`
	Author   *string       `json:"author"`
	Auto     autoRollout   `json:"auto,omitzero"`

	// A change from Configs.deriveChange has only the following fields.
	Remove []config.Key `json:"remove,omitempty"` // the configs whose guards are removed
	Manual []config.Key `json:"manual,omitempty"` // the configs whose rollouts stop advancing by themselves
}

// validate returns an error if x is invalid.
func (x *guardChange) validate() error {
	switch err := x.Settings.validate(); {
	case err != nil:
		return err
	case x.Auto.Seconds == 0:
		return nil
	case x.Auto.Seconds < 0 || x.Auto.Seconds > maxSeconds:
		return service.Errorf(service.BadParam, "seconds must be between 0 and %d", maxSeconds).
			Because("out_of_range", "min", 0, "max", maxSeconds).At("seconds")
	case x.Settings.Action == "":
		return service.Errorf(service.BadParam, "an automatic rollout requires a guard; set the guard to back or hold").Because("guard_required").At("guard")
	}
	return nil
}

func guardKey(k config.Key) records.Key {
	return records.Key{Namespace: service.NamespaceID(k.Tenant), Name: url.PathEscape(k.Group) + "/" + k.DataID}
}

func guardedConfig(k records.Key) config.Key {
	group, name, _ := strings.Cut(k.Name, "/")
	group, _ = url.PathUnescape(group) // guardKey escaped it
	return config.Key{Tenant: config.Namespace(k.Namespace), Group: group, DataID: name}
}

func configSubject(k config.Key) service.Subject {
	return service.Subject{Kind: "config", Namespace: service.NamespaceID(k.Tenant), Group: k.Group, Name: k.DataID}
}

// NewConfigs loads the guards. Call it before the node serves requests, and then call [Configs.Run].
func NewConfigs(ctx context.Context, s *Service, o ConfigOptions) (c *Configs, err error) {
	c = &Configs{s: s, o: o}
	c.readersQuery = peers.NewQuery(s.o.Peers, rpcReaders, c.localReaders)
	c.repairQuery = peers.NewQuery(s.o.Peers, rpcRepair, func(q repairRequest) bool { return c.repairHere(context.WithoutCancel(ctx), q) == nil })
	o.Configs.Finish(configGuardKind, config.Finisher{Before: c.applyChange, Derive: c.deriveChange})
	c.guards, err = records.Open(ctx, o.Store, records.Kind{
		Name: configGuardKind, Plural: "guarded config rollouts", Of: records.OfNamespace, Limit: 200, Total: 1000,
	}, records.Hooks[configGuard]{})
	return c, err
}

// activeGuard returns the guard of a running rollout, or nil.
func (c *Configs) activeGuard(k config.Key) *configGuard {
	if g := c.guards.Read(guardKey(k)).Value; g != nil && !g.Withdrawn && c.o.Configs.Copy(k, persistence.BetaName) != nil {
		return g
	}
	return nil
}

// Publisher writes a config.
type Publisher func(context.Context) (*config.Published, error)

// Publish calls publish, which starts or changes the rollout of k to target, and applies r to its guard.
// The guard is in place before any client receives the content. target is empty if publish does not
// write the beta rollout. A nil Configs accepts no guard.
func (c *Configs) Publish(ctx context.Context, k config.Key, target string, r GuardRequest, author auth.Viewer, publish Publisher) (*config.Published, error) {
	if c == nil || strings.TrimSpace(target) == "" {
		if r.applyTo(guardSettings{}) != (guardSettings{}) {
			return nil, service.Errorf(service.BadParam, "a guard requires a rollout; select its clients with betaIps").
				Because("guard_needs_rollout").At("guard")
		}
		return publish(ctx)
	}
	previous := c.guards.Read(guardKey(k)).Value // may belong to a rollout that has ended
	active := cmp.Or(c.activeGuard(k), &configGuard{})
	x := &guardChange{ID: rand.Text(), Config: k, Target: target, Settings: r.applyTo(active.guardSettings), Author: r.pathAuthor(active, author.User)}
	if (previous == nil || previous.Withdrawn) && x.Settings == (guardSettings{}) {
		return publish(ctx)
	}
	if r.Seconds != 0 {
		x.Auto = newAutoRollout(r.Seconds, target)
		x.Auto.By, x.Auto.User = r.By, author.User
	}
	if err := x.validate(); err != nil {
		return nil, err
	}
	// A request that will be rejected, for example for lack of approval, must not touch the guard.
	planned := c.o.Configs.NewSet(configGuardKind, k.Tenant, config.Author{})
	if _, err := publish(planned.Plan(ctx)); err != nil {
		return nil, err
	}
	if r.Seconds != 0 && len(planned.Writes) > 0 {
		x.Auto.MD5 = planned.Writes[0].After
	}
	if service.PlanOf(ctx).IsDryRun() {
		return c.propose(ctx, x, active, author, publish)
	}
	if err := c.arm(ctx, x); err != nil {
		return nil, err
	}
	out, err := publish(ctx)
	if err != nil && !config.Transient(err) { // the publish has failed for good, so restore the previous guard
		err = errors.Join(err, c.store(ctx, k, previous))
	}
	return out, err
}

// propose adds x to a preview or to a change request.
func (c *Configs) propose(ctx context.Context, x *guardChange, before *configGuard, viewer auth.Viewer, publish Publisher) (*config.Published, error) {
	out, err := publish(ctx)
	if err != nil {
		return nil, err
	}
	_, o, err := c.prepare(ctx, x)
	if err != nil {
		return nil, err
	}
	e := service.Effect{Subject: configSubject(x.Config), Action: actionUpdateRollout, Part: persistence.BetaName}
	e.Attributes = changedAttributes([]service.AttributeChange{
		{Name: "guard", Before: before.Action, After: x.Settings.Action},
		{Name: "healthPath", Before: before.endpoint(), After: x.Settings.endpoint()},
		{Name: "seconds", Before: before.Auto.secondsText(), After: x.Auto.secondsText()},
	})
	if before.Stopped != nil && len(e.Attributes) == 0 { // continuing re-arms the guard
		e.Attributes = []service.AttributeChange{{Name: "guard", After: x.Settings.Action}}
	}
	if o != nil {
		e.Warnings = o.startWarnings(ctx, x)
		o.describeStages(&e, x, viewer)
		if c.mayProbe(x, o.members) {
			visible := slices.DeleteFunc(o.members, func(m member) bool { return !viewer.Sees(m.Service.Resource()) })
			c.s.describePath(&e, visible, x.Settings)
		} else {
			e.Warnings = append(e.Warnings, untriedPathWarning())
		}
	}
	if len(e.Attributes)+len(e.Warnings) > 0 {
		service.PlanOf(ctx).AddEffect(e)
	}
	set := c.o.Configs.NewSet(configGuardKind, x.Config.Tenant, config.Author{})
	says := []string{x.Settings.describe()}
	if x.Auto.Seconds > 0 { // the console parses this text
		says = append(says, "Reach all clients over "+x.Auto.secondsText()+" seconds, and then promote without another approval")
	}
	if err = set.Add(configGuardKind, x, says...); err == nil {
		// A schedule for a running rollout belongs to its present content and stage.
		set.Extras[0].Repeatable = x.Auto.Seconds == 0 || c.o.Configs.Copy(x.Config, persistence.BetaName) == nil
		_, err = set.Apply(ctx)
	}
	return out, err
}

func untriedPathWarning() service.Warning {
	return service.Warning{Key: "health_path_needs_approver", Message: "the health path was not tried: " + pathPermission}
}

// PreviewProposed returns what the guard in an open change request would observe now, or nil if extra is
// not a valid guard. It requests the health path with the viewer's permissions, never the author's.
func (c *Configs) PreviewProposed(ctx context.Context, extra config.Extra, viewer auth.Viewer, mayApprove bool) *service.Effect {
	var proposed guardChange
	if extra.Kind != configGuardKind || json.Unmarshal(extra.Data, &proposed) != nil {
		return nil
	}
	x := proposed
	x.Author = viewer.User
	e := &service.Effect{Subject: configSubject(x.Config), Action: actionUpdateRollout, Part: persistence.BetaName}
	if g := c.activeGuard(x.Config); g != nil && g.HealthPath != "" {
		e.Attributes = changedAttributes([]service.AttributeChange{{Name: "healthPath", Before: g.endpoint(), After: x.Settings.endpoint()}})
	}
	_, o, _ := c.prepare(ctx, &x) // a request for a deleted config must remain readable
	if o == nil {
		return e
	}
	e.Warnings = o.startWarnings(ctx, &x)
	o.describeStages(e, &x, viewer)
	tried := slices.DeleteFunc(slices.Clone(o.members), func(m member) bool { return !viewer.Allows(m.Service.Resource(), auth.Write) })
	switch viewerMayProbe := c.mayProbe(&x, o.members); {
	case viewerMayProbe && len(tried) > 0:
		c.s.describePath(e, tried, x.Settings)
	case !viewerMayProbe && mayApprove && !c.mayProbe(&proposed, o.members): // the author lacks the permission too
		e.Warnings = append(e.Warnings, untriedPathWarning())
	}
	return e
}

// prepare returns the guard that x sets, and an observation of the rollout's current members. Both results
// are nil if x removes the guard. It can change x.Author and x.Auto.Surveyed.
func (c *Configs) prepare(ctx context.Context, x *guardChange) (*configGuard, *observation, error) {
	if x.Settings.Action == "" {
		return nil, nil, nil
	}
	if c.o.Configs.Copy(x.Config, "") == nil {
		return nil, nil, service.Errorf(service.BadParam, "a guard needs a version to return to; publish the config first").
			Because("guard_needs_version").At("guard")
	}
	o, active := c.current(ctx, x.Config, persistence.BetaName), c.activeGuard(x.Config)
	newPath := active == nil || active.endpoint() != x.Settings.endpoint()
	readers := o.habitualReaders(ctx)
	wasPaused := active != nil && active.isPaused()
	// A suspect is a member that is already a canary, so the rollout may be the cause of its fault. If the guard
	// has stopped the rollout, there are no suspects: a user who continues it accepts the current faults.
	suspects := map[place]bool{}
	for i := range o.members {
		m := &o.members[i]
		m.Crashed = false
		m.Selected = 0
		m.evidence = evidence{}
		suspects[m.place] = m.Canary && (active == nil || active.Stopped == nil)
		if m.Canary && !suspects[m.place] && m.state() == healthFailed {
			m.Accepted = true
		}
		if newPath {
			m.PathError, m.Unchecked, m.WarmUp = "", false, 0
		}
	}
	// Observe again for the new target. Members that have left are dropped, except for the suspects of a
	// rollout that was not paused.
	o.selects = c.trial(x.Config, x.Target)
	o.members = slices.DeleteFunc(o.members, func(m member) bool { return m.Left != 0 && (wasPaused || !suspects[m.place]) })
	o.since = time.Now().UnixMilli()
	o.run(ctx)
	if approver := config.ApproverOf(ctx); approver != "" && !c.mayProbe(x, o.members) {
		x.Author = &approver // the author lacks permission for the health path, so use the approver's
	}
	mayWrite := writableBy(c.o.Auth.Viewer(x.Author))
	o.probeMembers(ctx, x.Settings, mayWrite)
	o.update()
	if newPath {
		o.members.excusePath()
	}
	o.members.excuse(func(m *member) bool { return !suspects[m.place] })
	x.Auto.Surveyed = x.Auto.Seconds > 0 && len(o.nodes.Missing()) == 0
	g := &configGuard{guardSettings: x.Settings, Author: x.Author, ID: x.ID, Since: o.since, Members: o.members, Readers: readers, Auto: x.Auto}
	if x.Auto.Seconds > 0 {
		o.probeOmitted(ctx, x.Settings, mayWrite)
		g.Auto.Paused = o.initialPause(x.Target) // not in x, because an approval checks again
	}
	return g, o, nil
}

// arm stores the guard that x sets, or removes the guard if x has no action. It is idempotent.
func (c *Configs) arm(ctx context.Context, x *guardChange) error {
	if g := c.guards.Read(guardKey(x.Config)).Value; g != nil && g.ID == x.ID {
		return nil
	}
	g, _, err := c.prepare(ctx, x)
	if err != nil {
		return err
	}
	if g != nil && !c.mayProbe(x, g.Members) {
		return service.Errorf(service.Forbidden, "cannot set the health path: %s", pathPermission).Because("health_path_permission").At("healthPath")
	}
	return c.store(ctx, x.Config, g)
}

const pathPermission = "it requires write permission on the services of the selected clients, or approval by a user who has that permission"

// mayProbe reports whether the author of x may have its health path requested from the canaries.
func (c *Configs) mayProbe(x *guardChange, ms members) bool {
	author := c.o.Auth.Viewer(x.Author)
	return x.Settings.HealthPath == "" || !slices.ContainsFunc(ms, func(m member) bool { return m.Canary && !author.Allows(m.Service.Resource(), auth.Write) })
}

// store replaces a guard. The change history shows only the write to the rollout.
func (c *Configs) store(ctx context.Context, k config.Key, g *configGuard) error {
	_, err := c.guards.Change(audit.With(ctx, nil), records.Ref{Key: guardKey(k)}, func(records.Record[configGuard]) (*configGuard, error) { return g, nil })
	return err
}
