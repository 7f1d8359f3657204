// Package preview describes what a write would do. It runs the write with a [service.Plan], and renders
// that plan as the changes that clients would see. It describes a stored change request in the same way.
package preview

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/config/listeners"
)

const (
	maxPreviewBytes  = 16 << 20        // bytes of content in one preview; further effects omit their content
	listenersTimeout = 5 * time.Second // for finding the listeners of all configs in a preview
	listenerQueries  = 16              // concurrent queries to the other nodes
)

// Options configures a Service.
type Options struct {
	Configs *config.Service
	Gate    *changerequest.Gate // decides whether a write requires approval

	// InstanceEffects evaluates the instance writes of a preview. If it is nil, previews omit them.
	InstanceEffects func(auth.Viewer, []service.Effect, *service.Plan) []service.Effect
	// Listeners finds the clients that a preview reports. If it is nil, previews omit them.
	Listeners *listeners.Service
	// ContentWarnings returns the warnings about new content that a preview shows. It may be nil.
	ContentWarnings func(k config.Key, content string) []service.Warning
	// RolledBackWarnings returns the warnings about publishing content that has failed. It may be nil.
	RolledBackWarnings func(k config.Key, md5 string) []service.Warning
	// RolloutWarnings returns the warnings about sending a rollout to more clients. It may be nil.
	RolloutWarnings func(ctx context.Context, k config.Key, name string, viewer auth.Viewer) []service.Warning
	// GuardEffect describes the guard that an extra of an open change request sets, if any. It may be nil.
	GuardEffect func(ctx context.Context, extra config.Extra, viewer auth.Viewer, mayApprove bool) *service.Effect
}

// Service computes previews.
type Service struct{ o Options }

// New returns a Service.
func New(o Options) *Service { return &Service{o} }

// OfWrite calls the write function as a dry run and describes what it would do. As in a real
// request, write must check the caller's permissions and input. The action argument names the
// operation, and namespace is the ID to report if the write has no effect.
func (s *Service) OfWrite(ctx context.Context, actor changerequest.Actor, action, namespace string, write func(context.Context) error) (*service.Preview, error) {
	if action != actionInstance {
		if err := s.o.Configs.CatchUp(ctx); err != nil {
			return nil, err
		}
	}
	planned := &plannedWrites{configs: s.o.Configs, changes: map[versionID]*changerequest.Change{}, omitted: map[config.Key]bool{}}
	dry, plan := service.WithPlan(ctx, service.ForPreview, s.o.Configs.NewDryRunSet(planned.record))
	if err := write(dry); err != nil {
		return nil, err
	}
	all := planned.byConfig()
	if err := s.loadCurrent(ctx, all); err != nil {
		return nil, err
	}
	p := s.buildPreview(actor, action, namespace, all, plan.Secrets())
	p.EarlierSecrets = plan.EarlierSecrets()
	s.addRolloutWarnings(ctx, actor, p, all)
	s.addLeftoverWarnings(ctx, actor, action, p, all)
	others := mergeGuardEffects(p, plan.Effects())
	p.RequiresApproval = p.RequiresApproval || s.guardsRequireApproval(actor, others)
	if action == "restore" && len(all) == 1 && len(p.Effects) > 0 {
		p.Effects[0].Warnings = append(p.Effects[0].Warnings, s.rollbackWarnings(ctx, all[0])...)
	}
	p.Effects = append(p.Effects, maskMetadata(actor.Secrets, s.withInstanceEffects(actor.Viewer, others, plan))...)
	if len(p.Effects) > 0 {
		p.Namespace = cmp.Or(p.Effects[0].Namespace, namespace)
	}
	return p, nil
}

// OfRequest describes the changes of a change request. An open request is compared with what clients
// receive now. Any other request is compared with the content at its submission.
func (s *Service) OfRequest(ctx context.Context, actor changerequest.Actor, d *changerequest.Submitted) (*service.Preview, error) {
	planned := &plannedWrites{changes: map[versionID]*changerequest.Change{}}
	for _, c := range d.Changes {
		planned.changes[versionID{d.ConfigKey(c.Target), c.Gray}] = &c
	}
	all := planned.byConfig()
	load := s.loadSubmitted
	if d.State == changerequest.Open {
		load = s.loadCurrent
	}
	if err := load(ctx, all); err != nil {
		return nil, err
	}
	p := s.buildPreview(actor, d.Action, d.Namespace, all, nil)
	p.Action = "approve"
	if d.State == changerequest.Open {
		s.addRolloutWarnings(ctx, actor, p, all)
		s.addLeftoverWarnings(ctx, actor, d.Action, p, all)
		s.addProposedGuards(ctx, actor, p, d)
	}
	return p, nil
}

// loadSubmitted sets the earlier main version of each config whose change request changes only
// rollouts. It uses the version that was stored at submission, or the current version if none was
// stored.
func (s *Service) loadSubmitted(ctx context.Context, all []*configChange) (err error) {
	for _, c := range all {
		switch first := c.changes[0]; {
		case first.Gray == "": // the main version changes, so byConfig has already set it
		case first.Stable != nil:
			c.before[""] = *first.Stable
		default: // the request did not store the main version
			if c.before[""], err = changerequest.ReadVersion(ctx, s.o.Configs, c.key, ""); err != nil {
				return err
			}
		}
	}
	return nil
}

// loadCurrent adds the current versions and listeners of each config.
func (s *Service) loadCurrent(ctx context.Context, all []*configChange) (err error) {
	size := 0
	for _, c := range all {
		c.itemBefore = s.o.Configs.Cache().Get(c.key)
		c.itemAfter = c.itemBefore
		for _, x := range c.changes {
			c.itemAfter = s.o.Configs.Project(c.key, c.itemAfter, x.Gray, x.After.Digest(), x.After.Attributes.Rule)
		}
		names := []string{""}
		for _, g := range c.itemBefore.Grays() {
			names = append(names, g.Name)
		}
		for _, name := range names {
			if _, known := c.before[name]; known {
				continue
			}
			v, err := changerequest.ReadVersion(ctx, s.o.Configs, c.key, name)
			if err != nil {
				return err
			}
			size += len(v.Content)
			if size > maxPreviewBytes {
				omitContent(&v)
				c.omitted = true
			}
			c.before[name] = v
		}
	}
	s.loadListeners(ctx, all)
	return nil
}

func (s *Service) buildPreview(actor changerequest.Actor, action, namespace string, all []*configChange, secrets []string) *service.Preview {
	p := &service.Preview{Action: action, Namespace: namespace, Effects: []service.Effect{}}
	for _, c := range all {
		onlyProposes := actor.Viewer.Rights(config.Resource(c.key)) == auth.ReadPropose
		p.RequiresApproval = p.RequiresApproval || onlyProposes || (s.o.Gate.Admit(c.key) != nil && !c.onlyAborts())
		for _, e := range c.effects(action) {
			if x := c.changeOf(""); x != nil && e.Action == "update" && s.o.RolledBackWarnings != nil {
				e.Warnings = append(s.o.RolledBackWarnings(c.key, x.After.Digest()), e.Warnings...)
			}
			s.describeContent(actor, c, &e, secrets)
			p.Effects = append(p.Effects, e)
		}
	}
	return p
}

// rollbackWarnings returns a warning if the config's latest change was a rollback, and c would
// publish the content that the rollback removed. The warning is only a hint, so a failure to read
// the history is ignored.
func (s *Service) rollbackWarnings(ctx context.Context, c *configChange) []service.Warning {
	const recent = 50
	_, rows, _ := s.o.Configs.Releases(ctx, c.key, 1, recent)
	rows = slices.DeleteFunc(rows, func(r config.Release) bool { return r.Gray != "" })
	next := c.after("")
	// rows[0] is the latest change. It must have replaced the content that c would publish with older
	// content.
	if len(rows) == 0 || rows[0].MD5 == "" || rows[0].Previous != next.Digest() || !appearedFirst(rows, rows[0].MD5, rows[0].Previous) {
		return nil
	}
	return []service.Warning{{
		Key:     "undoes_rollback",
		Message: "the last change was a restore, and this brings back the content that it removed; to go further back, choose an earlier version",
	}}
}

// appearedFirst reports whether a config had the content with MD5 a before it first had the content with MD5
// b. The history does not mark restores, so a change from b to a counts as a restore only if a appeared
// first. rows are sorted newest first.
func appearedFirst(rows []config.Release, a, b string) bool {
	for _, row := range slices.Backward(rows) {
		for _, md5 := range []string{row.Previous, row.MD5} {
			if md5 == a || md5 == b {
				return md5 != b
			}
		}
	}
	return false
}
