package configs

import (
	"cmp"
	"context"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/governance/rollout"
)

// updateRollout changes which clients receive a config's beta version, the canary version that is
// selected by address.
func (a *consoleWriteAPI) updateRollout(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	w := config.Increase{Key: k, To: f.FullText("betaIps"), From: q.Params.Get("expectBetaIps"), MD5: f.Text("expectGray"), By: form.Signed(q)}
	return a.publishGuarded(q, &f, k, "", &w.To, func(ctx context.Context) (*config.Published, error) { return a.Config.IncreaseRollout(ctx, w) })
}

// publishGuarded checks the request against the namespace's write policy, and calls publish under the
// rollout guard that the request specifies. target points to the betaIps value that publish uses, which is
// empty unless the beta version is written. It is replaced with its resolved form before publish runs.
// tag is the tag of a tag version, or "".
func (a *consoleWriteAPI) publishGuarded(q *middleware.Request, f *form.Form, k config.Key, tag string, target *string, publish rollout.Publisher) (_ any, err error) {
	guard := form.Guard(f)
	guard.Seconds, guard.By = f.Integer("seconds", 0), form.Signed(q)
	guard.User = q.Viewer().User
	if err := cmp.Or(f.Err, a.checkWritePolicy(q, k.Tenant)); err != nil {
		return nil, err
	}
	if a.guards == nil {
		*target, err = a.Listeners.ResolveTarget(q.Context(), k, *target)
	} else {
		*target, err = a.guards.ResolveTarget(q.Context(), k, *target, guard)
	}
	if err != nil {
		return nil, err
	}
	q.Before = a.Config.MD5(k, config.GrayName(tag, *target))
	// Publish accepts a nil a.guards, and then rejects a request that specifies a guard.
	out, err := a.guards.Publish(q.Context(), k, *target, guard, q.Viewer(), publish)
	return a.publishResult(q, k, out, err)
}

// rolloutOne lists the active rollouts of one config and the version that each client holds.
type rolloutOne struct {
	rolloutList
	*rollout.ConfigStatus

	Clients []listeners.Holding `json:"clients"`
}

func (a *consoleWriteAPI) getRollout(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	running, clients, nodes := a.Listeners.Rollout(q.Context(), k, q.Viewer())
	list := rolloutList{running, len(clients) > maxListenersPerResponse, nodes}
	return rolloutOne{list, a.guards.Status(q.Context(), k, q.Viewer()), clients[:min(len(clients), maxListenersPerResponse)]}, nil
}

// rolloutList lists the active rollouts of several configs.
type rolloutList struct {
	Rollouts  []listeners.Rollout `json:"rollouts"`
	Truncated bool                `json:"truncated"`
	Nodes     []peers.Answer      `json:"nodes"`
}

func (a *consoleWriteAPI) listRollouts(q *middleware.Request) (any, error) {
	const maxConfigs = 200
	f := form.Of(q)
	tenant := f.TenantFilter()
	if f.Err != nil {
		return nil, f.Err
	}
	all, configCount, nodes := a.Listeners.Rollouts(q.Context(), tenant, q.Viewer(), maxConfigs)
	a.guards.SetStates(q.Context(), all)
	return rolloutList{all, configCount > maxConfigs, nodes}, nil
}
