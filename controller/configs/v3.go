package configs

import (
	"cmp"
	"net/http"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/mask"
)

// configBasic is a config in a v3 list response.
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

func newConfigBasic(r *config.Row) configBasic {
	b := configBasic{ID: itoa(r.ID), Namespace: service.NamespaceID(r.Tenant), Group: r.Group, DataID: r.DataID, Type: r.Type, AppName: r.AppName}
	if r.MD5 != "" {
		b.MD5 = &r.MD5
	}
	return b
}

// configFull is a config with its content and metadata in a v3 response.
type configFull struct {
	configBasic
	Content      string  `json:"content"`
	Desc         *string `json:"desc"`
	EncryptedKey *string `json:"encryptedDataKey"`
	CreateUser   *string `json:"createUser"`
	CreateIP     *string `json:"createIp"`
	Tags         *string `json:"configTags"`
	Schema       string  `json:"schema,omitempty"`
}

func newConfigFull(r *config.Row) configFull {
	b := newConfigBasic(r)
	b.Created, b.Modified = r.Modified.UnixMilli(), r.Modified.UnixMilli()
	return configFull{b, r.Content, r.Desc, &r.EncryptedDataKey, nacosAuthor(r.SrcUser), r.SrcIP, r.Tags, *cmp.Or(r.Schema, new(""))}
}

func (a *configAPI) getV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	r, err := a.Config.Detail(q.Context(), k)
	if err != nil || r == nil {
		return nil, err
	}
	full := newConfigFull(r)
	full.Content = form.Secrets(q, a.Masker).Show(k, full.Content)
	return full, nil
}

func (a *configAPI) publishV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	p := config.Publish{Key: f.ConfigKeyV3(), Content: f.FullText("content")}
	if f.Err != nil {
		return nil, f.Err
	}
	if err := mask.Reject(p.Content); err != nil {
		return nil, err
	}
	p.Tags, p.By = parseTagsV3(&f), form.Author(q, "srcUser")
	return a.finishPublish(q, &f, p)
}

// parseTagsV3 returns the tags of a publish request, from configTags or else config_tags.
func parseTagsV3(f *form.Form) *string {
	if v := f.TextOrNil("configTags"); v != nil {
		return v
	}
	return f.TextOrNil("config_tags")
}

func (a *configAPI) removeV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	q.Params.Set("dataId", k.DataID) // the parameter names that the v1 handler reads
	q.Params.Set("group", k.Group)
	q.Params.Set("namespaceId", service.NamespaceID(k.Tenant))
	return a.remove(q)
}

func (a *configAPI) removeByIDsV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ids := f.IDs("ids")
	if f.Err != nil {
		return nil, f.Err
	}
	t := a.Config.Touched()
	if err := a.Config.RemoveAll(q.Context(), ids, form.Author(q, "srcUser"), t.Watch(form.Permit(q, auth.Write))); err != nil {
		return nil, err
	}
	q.Before = t.Before()
	return true, nil
}

func parseSearchV3(q *middleware.Request, f *form.Form) config.Search {
	return config.Search{
		Tenant: form.Tenant(q), DataID: f.Text("dataId"), Group: f.Text("groupName"), AppName: f.Text("appName"),
		Blur: f.Text("search") != "accurate", Types: service.Items(f.Text("type")), Tags: service.Items(f.Text("configTags")), TagPatterns: true,
	}
}

func (a *configAPI) searchV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	s := parseSearchV3(q, &f)
	pageNo, size := f.Page()
	if f.Err != nil {
		return nil, f.Err
	}
	if err := authorizeSearch(q, &s); err != nil {
		return nil, err
	}
	p, err := a.Config.Search(q.Context(), s, pageNo, size)
	if err != nil {
		return nil, err
	}
	if middleware.FromConsole(q) { // other callers get no warnings
		tenant := form.Tenant(q)
		q.Warn(a.Config.HoldWarning(func(k config.Key) bool { return k.Tenant == tenant && q.Sees(config.Resource(k)) }))
	}
	return dialect.PageOf(p.Total, pageNo, size, p.Items, newConfigBasic), nil
}

func (a *configAPI) searchContentV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	s := parseSearchV3(q, &f)
	s.Detail = f.Text("configDetail")
	if err := a.authorizeContentSearch(q, &s); err != nil {
		return nil, err
	}
	pageNo, size := f.Page()
	if f.Err != nil {
		return nil, f.Err
	}
	if err := authorizeSearch(q, &s); err != nil {
		return nil, err
	}
	p, err := a.Config.SearchContent(q.Context(), s, pageNo, size)
	if err != nil {
		return nil, err
	}
	return dialect.PageOf(p.Total, pageNo, size, p.Items, newConfigBasic), nil
}

// searchByNameOrContent handles the config search of the v3 admin API. It searches by content only
// if the request has a content filter, because the number of concurrent content searches is
// limited.
func (a *configAPI) searchByNameOrContent(q *middleware.Request) (any, error) {
	if q.Params.Get("configDetail") == "" {
		return a.searchV3(q)
	}
	return a.searchContentV3(q)
}

func (a *configAPI) updateMetadata(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.ConfigKeyV3()
	if f.Err != nil {
		return nil, f.Err
	}
	return true, a.Config.Describe(q.Context(), k, f.TextOrNil("desc"), parseTagsV3(&f))
}

// notFoundIfNil wraps handler so that a nil result becomes a 404 error with msg.
func notFoundIfNil(handler middleware.Handler, msg string) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		v, err := handler(q)
		if v == nil && err == nil {
			return nil, service.Errorf(service.NotFound, "%s", msg).Because("missing")
		}
		return v, err
	}
}

// queried is the v3 client API's config response. It mirrors the gRPC ConfigQueryResponse.
type queried struct {
	Result       int     `json:"resultCode"`
	Error        int     `json:"errorCode"`
	Message      *string `json:"message"`
	Request      *string `json:"requestId"`
	Content      string  `json:"content"`
	EncryptedKey *string `json:"encryptedDataKey"`
	Type         string  `json:"contentType"`
	MD5          string  `json:"md5"`
	Modified     int64   `json:"lastModified"`
	Tag          *string `json:"tag"`
	Beta         bool    `json:"beta"`
	Success      bool    `json:"success"`
}

// getForClientV3 serves a config to a v3 client. A missing config is reported in the body, with
// HTTP status 200.
func (a *configAPI) getForClientV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.ConfigKeyV3()
	if f.Err != nil {
		return nil, f.Err
	}
	c, err := a.readForClient(q, k, "")
	if c == nil {
		missing := dialect.WireOf(service.NotFound)
		return dialect.NewResult(missing.Code, missing.Text, nil), err
	}
	out := queried{Result: http.StatusOK, Success: true, Content: string(c.Content), Type: cmp.Or(c.Type, "text"), MD5: c.MD5, Modified: c.Modified, Beta: c.Gray == "beta"}
	if c.Gray == "" || c.EncryptedKey != "" {
		out.EncryptedKey = &c.EncryptedKey
	}
	if tag := c.Tag(); tag != "" {
		out.Tag = &tag
	}
	return out, nil
}
