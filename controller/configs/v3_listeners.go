package configs

import (
	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

// watchingV3 maps the listeners of a config, or the configs of a listener, to their MD5s.
type watchingV3 struct {
	Query string            `json:"queryType"`
	State map[string]string `json:"listenersStatus"`
}

func (a *listenerAPI) listByConfigV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	watchers, nodes := a.Listeners.Watchers(q.Context(), k)
	dialect.WarnIfPartial(q, nodes)
	return watchingV3{"config", watchers}, nil
}

// listByIPV3 returns the configs in the requested namespace that an address listens to. For the
// public namespace, all=true includes every namespace.
func (a *listenerAPI) listByIPV3(q *middleware.Request) (any, error) {
	if q.Params.Get("ip") == "" {
		return nil, service.Errorf(service.ParamMissing, "Required parameter 'ip' type String is not present").Because("required").At("ip")
	}
	v, err := a.listByIPFiltered(q, func(k config.Key, tenant string, all bool) bool {
		return k.Tenant == tenant || (tenant == "" && all)
	})
	if s, ok := v.(listenerStatus); ok {
		return watchingV3{"ip", s.Listeners}, err
	}
	return v, err
}
