package configs

import (
	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
)

// configBasic is a config in a list of v3.
type configBasic struct {
	ID        string  `json:"id"`
	Namespace string  `json:"namespaceId"`
	Group     string  `json:"groupName"`
	DataID    string  `json:"dataId"`
	MD5       *string `json:"md5"`
	Type      *string `json:"type"`
	AppName   string  `json:"appName"`
	Created   int64   `json:"createTime"`
	Modified  int64   `json:"modifyTime"`
}

func basicOf(r *config.Row) configBasic {
	b := configBasic{ID: itoa(r.ID), Namespace: service.NamespaceID(r.Tenant), Group: r.Group, DataID: r.DataID, Type: r.Type, AppName: r.AppName}
	if r.MD5 != "" {
		b.MD5 = &r.MD5
	}
	return b
}

// configFull is a config with all that describes it.
type configFull struct {
	configBasic
	Content      string  `json:"content"`
	Desc         *string `json:"desc"`
	EncryptedKey *string `json:"encryptedDataKey"`
	CreateUser   *string `json:"createUser"`
	CreateIP     *string `json:"createIp"`
	Tags         *string `json:"configTags"`
}

func fullOf(r *config.Row) configFull {
	b := basicOf(r)
	b.Created, b.Modified = r.Modified.UnixMilli(), r.Modified.UnixMilli()
	return configFull{b, r.Content, r.Desc, &r.EncryptedDataKey, r.SrcUser, r.SrcIP, r.Tags}
}

func (a *configs) getV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.CheckedConfigKey()
	if err != nil {
		return nil, err
	}
	r, err := a.Config.Detail(q.Context(), k)
	if err != nil || r == nil {
		return nil, err
	}
	full := fullOf(r)
	full.Content = form.Secrets(q, a.Masker).Show(k, full.Content)
	return full, nil
}

func (a *configs) publishV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	p := config.Publish{Key: f.ConfigKeyV3(), Content: f.FullText("content")}
	if f.Err != nil {
		return nil, f.Err
	}
	if err := whole(p.Content); err != nil {
		return nil, err
	}
	p.Tags, p.By = tagsV3Of(&f), form.Author(q, "srcUser")
	return a.write(q, &f, p)
}

// tagsV3Of returns the tags of a publish, which some pages send as a list as well.
func tagsV3Of(f *form.Form) *string {
	if v := f.TextOrNil("configTags"); v != nil {
		return v
	}
	return f.TextOrNil("config_tags")
}

func (a *configs) removeV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.CheckedConfigKey()
	if err != nil {
		return nil, err
	}
	q.Params.Set("dataId", k.DataID) // the names that the handler of v1 reads
	q.Params.Set("group", k.Group)
	q.Params.Set("namespaceId", service.NamespaceID(k.Tenant))
	return a.remove(q)
}

func (a *configs) removeAllV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ids := f.IDs("ids")
	if f.Err != nil {
		return nil, f.Err
	}
	return true, a.Config.RemoveAll(q.Context(), ids, form.Author(q, "srcUser"), form.Permit(q, auth.Write))
}

func searchV3Of(q *middleware.Request, f *form.Form) config.Search {
	return config.Search{
		Tenant: form.Tenant(q), DataID: f.Text("dataId"), Group: f.Text("groupName"), AppName: f.Text("appName"),
		Blur: f.Text("search") != "accurate", Types: service.Items(f.Text("type")), Tags: service.Items(f.Text("configTags")), TagPatterns: true,
	}
}

func (a *configs) searchV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	s := searchV3Of(q, &f)
	pageNo, size := f.Page()
	if f.Err != nil {
		return nil, f.Err
	}
	p, err := a.Config.Search(q.Context(), s, pageNo, size)
	if err != nil {
		return nil, err
	}
	return dialect.PageOf(p.Total, pageNo, size, p.Items, basicOf), nil
}

func (a *configs) searchContentV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	s := searchV3Of(q, &f)
	s.Detail = f.Text("configDetail")
	if s.Detail != "" && a.Masker != nil && !form.Secrets(q, a.Masker).MayReveal(config.Key{Tenant: s.Tenant}) { // a search reveals the content
		return nil, q.May(config.Secrets(config.Key{Tenant: s.Tenant}), auth.Read)
	}
	pageNo, size := f.Page()
	if f.Err != nil {
		return nil, f.Err
	}
	p, err := a.Config.SearchContent(q.Context(), s, pageNo, size)
	if err != nil {
		return nil, err
	}
	return dialect.PageOf(p.Total, pageNo, size, p.Items, basicOf), nil
}

// configGray is a gray copy.
type configGray struct {
	configFull
	Name string `json:"grayName"`
	Rule string `json:"grayRule"`
}

func (a *configs) betaV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.CheckedConfigKey()
	if err != nil {
		return nil, err
	}
	g, err := a.Config.Gray(q.Context(), k, "beta")
	if err != nil || g == nil {
		return nil, err
	}
	out := configGray{Name: g.Name, Rule: g.Rule}
	out.configBasic = configBasic{
		ID: itoa(g.ID), Namespace: service.NamespaceID(k.Tenant), Group: k.Group, DataID: k.DataID, MD5: &g.MD5, AppName: g.AppName, Modified: g.Modified.UnixMilli(),
	}
	out.Content = form.Secrets(q, a.Masker).Show(k, g.Content)
	if c := a.Config.Cache().Get(k); c != nil && c.Formal != nil { // a gray copy has no type of its own
		out.Type = &c.Formal.Type
	}
	return out, nil
}

func (a *configs) stopBetaV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.CheckedConfigKey()
	if err != nil {
		return nil, err
	}
	q.Before = a.Config.MD5(k, config.GrayName("", "beta"))
	return true, a.Config.RemoveBeta(q.Context(), k, form.Author(q, "srcUser"))
}
