package configs

import (
	"net/http"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/config"
)

// listenerAPI handles the Nacos-compatible queries for config listeners.
type listenerAPI struct{ Deps }

// listenerStatus maps the listeners of a config, or the configs of a listener, to their MD5s. The
// misspelled JSON name comes from Nacos.
type listenerStatus struct {
	CollectStatus int               `json:"collectStatus"`
	Listeners     map[string]string `json:"lisentersGroupkeyStatus"`
}

// watcherStatus maps the listeners of a config, or the configs of a listener, to their MD5s. It
// covers only this node.
type watcherStatus struct {
	Listeners map[string]string `json:"lisentersGroupkeyStatus"`
}

// listByConfig returns the addresses that listen to a config.
func (a *listenerAPI) listByConfig(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.ConfigKey()
	if f.Err != nil {
		return nil, f.Err
	}
	watchers, nodes := a.Listeners.Watchers(q.Context(), k)
	dialect.WarnIfPartial(q, nodes)
	return listenerStatus{http.StatusOK, watchers}, nil
}

// listByIP returns the configs that an address listens to. Unless all=true, it includes only
// configs in the public namespace and those whose group key contains the requested namespace as a
// substring.
func (a *listenerAPI) listByIP(q *middleware.Request) (any, error) {
	return a.listByIPFiltered(q, func(k config.Key, tenant string, all bool) bool {
		return all || k.Tenant == "" || (tenant != "" && strings.Contains(config.GroupKey(k), tenant))
	})
}

// listByIPFiltered returns the configs that an address listens to, keeping those for which the
// include function returns true.
func (a *listenerAPI) listByIPFiltered(q *middleware.Request, include func(k config.Key, tenant string, all bool) bool) (any, error) {
	f := form.Of(q)
	ip := f.Declared("ip", "String")
	all, tenant := f.Bool("all", false), form.Tenant(q)
	if f.Err != nil {
		return nil, f.Err
	}
	m := map[string]string{}
	watched, nodes := a.Listeners.WatchedBy(q.Context(), ip)
	dialect.WarnIfPartial(q, nodes)
	for _, w := range watched {
		if include(w.Key, tenant, all) {
			m[config.GroupKey(w.Key)] = w.MD5
		}
	}
	return listenerStatus{http.StatusOK, m}, nil
}

// listLocalByConfig returns the addresses that listen to a config on this node.
func (a *listenerAPI) listLocalByConfig(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.ConfigKey()
	if f.Err != nil {
		return nil, f.Err
	}
	return watcherStatus{a.Listeners.WatchersHere(k)}, nil
}

// listLocalByIP returns all configs that an address listens to on this node.
func (a *listenerAPI) listLocalByIP(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ip := f.Declared("ip", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	m := map[string]string{}
	for _, w := range a.Listeners.WatchedHere(ip) {
		m[config.GroupKey(w.Key)] = w.MD5
	}
	return watcherStatus{m}, nil
}
