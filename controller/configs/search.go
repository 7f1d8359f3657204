package configs

import (
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
)

// getDetail returns a config with its metadata, or an empty response if it does not exist.
func (a *configAPI) getDetail(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.ConfigKey()
	if f.Err != nil {
		return nil, f.Err
	}
	if err := a.Config.CheckKey(k); err != nil {
		return nil, err
	}
	r, err := a.Config.Detail(q.Context(), k)
	if err != nil || r == nil {
		return nil, err
	}
	d := newConfigDetail(r)
	d.Content = new(a.maskContent(q, k, r.Content))
	return d, nil
}

// getMetadata returns a config's metadata without its content.
func (a *configAPI) getMetadata(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.ConfigKey()
	if f.Err != nil {
		return nil, f.Err
	}
	r, err := a.Config.Detail(q.Context(), k)
	if err != nil {
		return nil, err
	}
	return dialect.RestOK(newConfigCatalog(r)), nil
}

// getBeta returns a config's beta version.
func (a *configAPI) getBeta(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.ConfigKey()
	if f.Err != nil {
		return nil, f.Err
	}
	g, err := a.Config.Gray(q.Context(), k, "beta")
	if err != nil {
		return nil, err
	}
	msg := "query beta ok"
	if g == nil {
		return dialect.NewRest(200, msg, nil), nil
	}
	item := configItem{
		ID: itoa(g.ID), DataID: g.DataID, Group: g.Group, Content: new(a.maskContent(q, k, g.Content)), MD5: &g.MD5,
		EncryptedKey: &g.EncryptedDataKey, Tenant: g.Tenant, AppName: g.AppName,
	}
	return dialect.NewRest(200, msg, betaDetail{item, config.BetaIPs(g)}), nil
}

// stopBeta deletes a config's beta version.
func (a *configAPI) stopBeta(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.ConfigKey()
	if f.Err != nil {
		return nil, f.Err
	}
	q.Before = a.Config.MD5(k, config.GrayName("", "beta"))
	if err := a.Config.RemoveBeta(q.Context(), k, form.Author(q, "srcUser")); err != nil {
		return nil, err
	}
	msg := "stop beta ok"
	return dialect.NewRest(200, msg, true), nil
}

// authorizeSearch checks the permission to search all groups if s names no group. The route's own
// check may have covered only one group, taken from a parameter that this API version ignores.
func authorizeSearch(q *middleware.Request, s *config.Search) error {
	if strings.TrimSpace(s.Group) != "" || !q.Guarded() {
		return nil
	}
	return q.MayRequested(config.Resource(config.Key{Tenant: s.Tenant, DataID: s.DataID}), auth.Read)
}

// search finds configs by name.
func (a *configAPI) search(q *middleware.Request) (any, error) {
	f := form.Of(q)
	s := config.Search{DataID: f.Declared("dataId", "String"), Group: f.Declared("group", "String")}
	pageNo, size := int(f.DeclaredInt("pageNo", "int")), int(f.DeclaredInt("pageSize", "int"))
	if f.Err != nil {
		return nil, f.Err
	}
	s.Blur = f.Text("search") == "blur"
	if s.Blur {
		s.Types = service.Items(f.Text("types"))
	}
	s.Tenant, s.AppName, s.Tags = form.Tenant(q), f.Text("appName"), service.Items(f.Text("config_tags"))
	if err := authorizeSearch(q, &s); err != nil {
		return nil, err
	}
	p, err := a.Config.Search(q.Context(), s, pageNo, size)
	if err != nil {
		return nil, err
	}
	return dialect.PageOf(p.Total, pageNo, size, p.Items, a.searchItemView(q, s)), nil
}

// searchContent finds configs by name and content.
func (a *configAPI) searchContent(q *middleware.Request) (any, error) {
	f := form.Of(q)
	s := config.Search{DataID: f.Declared("dataId", "String"), Group: f.Declared("group", "String"), Detail: f.Declared("config_detail", "String")}
	pageNo, size := int(f.DeclaredInt("pageNo", "int")), int(f.DeclaredInt("pageSize", "int"))
	if f.Err != nil {
		return nil, f.Err
	}
	s.Blur = f.Text("search") != "accurate"
	s.Tenant, s.AppName, s.Tags = form.Tenant(q), f.Text("appName"), service.Items(f.Text("config_tags"))
	if err := authorizeSearch(q, &s); err != nil {
		return nil, err
	}
	if err := a.authorizeContentSearch(q, &s); err != nil {
		return nil, err
	}
	p, err := a.Config.SearchContent(q.Context(), s, pageNo, size)
	if err != nil {
		return nil, err
	}
	return dialect.PageOf(p.Total, pageNo, size, p.Items, a.searchItemView(q, s)), nil
}

// searchItemView returns the function that converts a search result to its response form. For a
// search by tags, it clears the fields that Nacos does not load.
func (d Deps) searchItemView(q *middleware.Request, s config.Search) func(*config.Row) configItem {
	return func(r *config.Row) configItem {
		it := newConfigItem(r)
		it.Content = new(d.maskContent(q, r.ConfigKey, r.Content))
		if len(s.Tags) > 0 {
			it.EncryptedKey = nil
			if !s.Blur {
				it.Type = nil
			}
		}
		return it
	}
}

// listNamespace returns a handler that lists the configs of a namespace. param names the required
// namespace parameter.
func (a *configAPI) listNamespace(param string) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		f := form.Of(q)
		f.Declared(param, "String")
		if f.Err != nil {
			return nil, f.Err
		}
		rows, err := a.Config.OfNamespace(q.Context(), form.Tenant(q)) // the namespace that was authorized
		if err != nil {
			return nil, err
		}
		items := make([]namespaceItem, 0, len(rows))
		for i := range rows {
			r := &rows[i]
			items = append(items, namespaceItem{
				ID: "0", DataID: r.DataID, Group: r.Group, Tenant: r.Tenant, AppName: r.AppName, Type: r.Type,
				LastModified: r.Modified.UnixMilli(),
			})
		}
		return items, nil
	}
}
