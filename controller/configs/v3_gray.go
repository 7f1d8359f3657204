package configs

import (
	"strings"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

// configGray is a canary version in a v3 response.
type configGray struct {
	configFull
	Name string `json:"grayName"`
	Rule string `json:"grayRule"`
}

func (a *configAPI) getBetaV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	return a.getGrayByName(q, &f, "beta")
}

func (a *configAPI) getGray(q *middleware.Request) (any, error) {
	f := form.Of(q)
	return a.getGrayByName(q, &f, f.FullText("grayName"))
}

func (a *configAPI) getGrayByName(q *middleware.Request, f *form.Form, name string) (any, error) {
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	g, err := a.Config.Gray(q.Context(), k, name)
	if err != nil || g == nil {
		return nil, err
	}
	out := configGray{
		Name: g.Name, Rule: g.Rule,
		ID: itoa(g.ID), Namespace: service.NamespaceID(k.Tenant), Group: k.Group, DataID: k.DataID, MD5: &g.MD5, AppName: g.AppName, Modified: g.Modified.UnixMilli(),
		Content: form.Secrets(q, a.Masker).Show(k, g.Content),
	}
	if c := a.Config.Cache().Get(k); c != nil && c.Formal != nil { // a canary version inherits the config's type
		out.Type = &c.Formal.Type
	}
	return out, nil
}

// withoutType returns a handler that clears the type of a canary version, which the admin API
// omits.
func withoutType(do middleware.Handler) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		v, err := do(q)
		if g, ok := v.(configGray); ok {
			g.Type = nil
			return g, err
		}
		return v, err
	}
}

// publishGray publishes a canary version for the clients that match a rule. By default the rule
// matches client labels.
func (a *configAPI) publishGray(q *middleware.Request) (any, error) {
	f := form.Of(q)
	p := config.Publish{
		Key: f.ConfigKeyV3(), Content: f.FullText("content"), AppName: f.TextOrNil("appName"), EncryptedKey: f.Text("encryptedDataKey"),
		CASMD5: q.Header("Casmd5"), By: form.Author(q, "srcUser"),
	}
	name, expr := f.FullText("grayName"), f.Optional("grayMatchRuleExp", "")
	if expr == "" {
		expr = f.Field("grayRuleExp", "String")
	}
	rule := config.GrayRule{ // Expr is cloned because the rule outlives the request
		Type: f.Optional("grayType", "tagv2"), Version: f.Field("grayVersion", "String"), Expr: strings.Clone(expr), Priority: int64(f.Integer("grayPriority", 0)),
	}
	if f.Err != nil {
		return nil, f.Err
	}
	q.Before = a.Config.MD5(p.Key, name)
	if err := a.Config.PublishGray(q.Context(), p, strings.Clone(name), rule); err != nil {
		return nil, err
	}
	q.After = a.Config.MD5(p.Key, name)
	return true, nil
}

func (a *configAPI) stopBetaV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	return a.removeGrayByName(q, &f, "beta")
}

func (a *configAPI) removeGray(q *middleware.Request) (any, error) {
	f := form.Of(q)
	return a.removeGrayByName(q, &f, f.FullText("grayName"))
}

func (a *configAPI) removeGrayByName(q *middleware.Request, f *form.Form, name string) (any, error) {
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	q.Before = a.Config.MD5(k, name)
	return true, a.Config.RemoveGray(q.Context(), k, name, "", form.Author(q, "srcUser"))
}
