package configs

import (
	"cmp"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/config"
)

// listVersions returns one page of a config's versions.
func (a *consoleReadAPI) listVersions(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	pageNo, size := f.Page()
	if f.Err != nil {
		return nil, f.Err
	}
	total, rows, err := a.Config.Releases(form.HistoryContext(q), k, pageNo, size)
	if err != nil {
		return nil, err
	}
	return dialect.NewPage(int(total), pageNo, size, rows), nil
}

// getVersion returns one version of a config with its content.
func (a *consoleReadAPI) getVersion(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	nid := f.Long("nid")
	if f.Err != nil {
		return nil, f.Err
	}
	r, err := a.Config.Release(form.HistoryContext(q), k, nid)
	if err != nil {
		return nil, err
	}
	viewer := form.Secrets(q, a.Masker)
	if viewer.Hides(k) {
		current, err := a.Config.Text(q.Context(), k, "")
		if err != nil {
			return nil, err
		}
		if current != nil {
			r.MarkedCurrent = viewer.Marked(k, r.Content, string(current.Content))
		}
		stable := cmp.Or(r.Stable, new(""))
		r.Marked = viewer.Marked(k, *cmp.Or(r.Replaced, stable), cmp.Or(r.Content, *stable))
	}
	r.Content, r.Replaced, r.Stable = viewer.Show(k, r.Content), viewer.ShowAny(k, r.Replaced), viewer.ShowAny(k, r.Stable)
	return r, nil
}

// maxReleases limits the config versions in one response.
const maxReleases = 200

// listReleases returns one page of the published versions of the configs that the caller may read.
func (a *consoleReadAPI) listReleases(q *middleware.Request) (any, error) {
	f := form.Of(q)
	filter := config.HistoryFilter{Tenant: f.TenantFilter(), Before: f.Cursor(), From: f.Moment("from"), To: f.Moment("to")}
	search, user, limit, withStore := f.Search("q"), f.Search("user"), f.Limit(maxReleases), f.Flag("withStore", false)
	if f.Err != nil {
		return nil, f.Err
	}
	page, err := a.Config.FindReleases(form.HistoryContext(q), filter, limit, func(h *config.HistoryRow) bool {
		author := ""
		if h.SrcUser != nil {
			author = *h.SrcUser
		}
		return (search.Match(h.DataID) || search.Match(h.Group) || search.Match(h.AppName)) && user.Match(author) && q.Sees(config.Resource(h.ConfigKey))
	})
	if err == nil && withStore {
		page.Store, err = a.Config.Identity(q.Context())
	}
	return page, err
}

// listDeleted returns one page of the configs that were deleted and have not been recreated. A
// config appears at most once in a page.
func (a *consoleReadAPI) listDeleted(q *middleware.Request) (any, error) {
	f := form.Of(q)
	filter := config.HistoryFilter{Tenant: f.TenantFilter(), Before: f.Cursor()}
	search, limit := f.Search("q"), f.Limit(maxReleases)
	if f.Err != nil {
		return nil, f.Err
	}
	return a.Config.FindDeleted(form.HistoryContext(q), filter, limit, search, q.Sees)
}
