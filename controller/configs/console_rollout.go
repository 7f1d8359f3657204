package configs

import (
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/listeners"
	"github.com/pharos-registry/pharos/service/peers"
)

// updateRollout changes which clients receive a config's beta version, the canary version that is
// selected by address.
func (a *consoleWriteAPI) updateRollout(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	w := config.Widening{Key: k, To: f.FullText("betaIps"), From: q.Params.Get("expectBetaIps"), MD5: f.Text("expectGray"), By: form.Signed(q)}
	if f.Err != nil {
		return nil, f.Err
	}
	if err := a.checkWritePolicy(q, k.Tenant); err != nil {
		return nil, err
	}
	if w.To, err = a.Listeners.ResolveTarget(q.Context(), k, w.To); err != nil {
		return nil, err
	}
	q.Before = a.Config.MD5(k, config.GrayName("", w.To))
	out, err := a.Config.Widen(q.Context(), w)
	return a.publishResult(q, k, out, err)
}

// rolloutOne lists the active rollouts of one config and the version that each client holds.
type rolloutOne struct {
	Rollouts  []listeners.Rollout `json:"rollouts"`
	Clients   []listeners.Holding `json:"clients"`
	Truncated bool                `json:"truncated"`
	Nodes     []peers.Answer      `json:"nodes"`
}

func (a *consoleReadAPI) getRollout(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	running, all, nodes := a.Listeners.Rollout(q.Context(), k, q.Viewer())
	return rolloutOne{running, all[:min(len(all), maxListenersPerResponse)], len(all) > maxListenersPerResponse, nodes}, nil
}

// rolloutList lists the active rollouts of several configs.
type rolloutList struct {
	Rollouts  []listeners.Rollout `json:"rollouts"`
	Truncated bool                `json:"truncated"`
	Nodes     []peers.Answer      `json:"nodes"`
}

func (a *consoleReadAPI) listRollouts(q *middleware.Request) (any, error) {
	const maxConfigs = 200
	f := form.Of(q)
	tenant := f.TenantFilter()
	if f.Err != nil {
		return nil, f.Err
	}
	all, configs, nodes := a.Listeners.Rollouts(q.Context(), tenant, q.Viewer(), maxConfigs)
	return rolloutList{all, configs > maxConfigs, nodes}, nil
}
