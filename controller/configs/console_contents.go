package configs

import (
	"cmp"
	"encoding/json"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
)

// Limits of one response of getContents.
const (
	maxContents      = 200
	maxContentsBytes = 2 << 20 // the config that exceeds this is the last
)

// getContents is getV3 for several configs. It returns a config or nil for each of the first names.
func (a *consoleReadAPI) getContents(q *middleware.Request) (any, error) {
	var names [][2]string
	if json.Unmarshal([]byte(q.Params.Get("names")), &names) != nil || len(names) == 0 || len(names) > maxContents {
		return nil, service.Errorf(service.BadParam, "names must be a JSON array of 1 to %d pairs of group and data ID", maxContents).
			Because("select_some", "limit", maxContents).At("names")
	}
	keys, permit := make([]config.Key, len(names)), form.PermitRequested(q, auth.Read)
	for i, name := range names {
		keys[i] = config.Key{Tenant: form.Tenant(q), Group: name[0], DataID: name[1]}
		if err := cmp.Or(permit(keys[i]), a.Config.CheckKey(keys[i])); err != nil {
			return nil, err
		}
	}
	ctx, viewer := a.Config.ReadAhead(q.Context(), keys), form.Secrets(q, a.Masker)
	var all []*configFull
	for size := 0; len(all) < len(keys) && size < maxContentsBytes; {
		k := keys[len(all)]
		r, err := a.Config.Detail(ctx, k)
		if err != nil {
			return nil, err
		}
		var full *configFull
		if r != nil {
			full = new(newConfigFull(r))
			full.Content = viewer.Show(k, full.Content)
			size += len(full.Content)
		}
		all = append(all, full)
	}
	return all, nil
}
