package traffic

import (
	"cmp"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/governance/rules"
)

func (h *handlers) listKinds(*middleware.Request) (any, error) { return h.Rules.Catalog(), nil }

func (h *handlers) list(q *middleware.Request) (any, error) {
	f := form.Of(q)
	search, callers, viewer := f.Search("q"), f.Strict("callers"), q.Viewer()
	pageNo, size := f.Page()
	if f.Err != nil {
		return nil, f.Err
	}
	all, err := h.Rules.List(q.Context(), form.Tenant(q), func(k config.Key) bool {
		return search.Match(k.DataID) && viewer.Sees(config.Resource(k))
	})
	if err == nil && callers {
		all, err = h.Rules.LimitingCallers(q.Context(), all)
	}
	if err != nil {
		return nil, err
	}
	from, to := dialect.Window(len(all), pageNo, size)
	err = h.Rules.Inspect(q.Context(), all[from:to])
	return dialect.NewPage(len(all), pageNo, size, all[from:to]), err
}

func (h *handlers) parseRef(q *middleware.Request, f *form.Form) rules.Ref {
	k, err := f.StoredConfigKey(h.Config)
	if err == nil && !h.NoParamCheck {
		err = h.Config.UnlessStored(k, legal.ConfigKey(k.Tenant, k.DataID, k.Group))
	}
	f.Keep(err)
	return rules.Ref{Key: k, Kind: f.Text("kind"), Secrets: form.Secrets(q, h.Masker)}
}

func (h *handlers) getRule(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref := h.parseRef(q, &f)
	if f.Err != nil {
		return nil, f.Err
	}
	r, err := h.Rules.Get(q.Context(), ref)
	if err != nil {
		return nil, err
	}
	return ruleView{*r, q.Rights(config.Resource(ref.Key))}, nil
}

type ruleView struct {
	rules.Rule

	May string `json:"may"`
}

// parseChange parses a rule change. The value is sent in the content parameter, because the audit
// log stores only a digest of that parameter.
func (h *handlers) parseChange(q *middleware.Request) (c rules.Change, err error) {
	f := form.Of(q)
	c = rules.Change{Ref: h.parseRef(q, &f), Preset: f.Text("preset"), Expect: strings.ToLower(f.Text("expect"))}
	c.Value, err = rules.ParseValue(f.FullText("content"))
	return c, cmp.Or(f.Err, err)
}

func (h *handlers) preview(q *middleware.Request) (any, error) {
	c, err := h.parseChange(q)
	if err != nil {
		return nil, err
	}
	return h.Rules.Preview(q.Context(), c)
}

func (h *handlers) checkConfirmation(q *middleware.Request, k config.Key) error {
	in := []string{k.Tenant}
	return h.Namespaces.Check(q.Context(), form.Consent(q), in, in)
}

func (h *handlers) publish(q *middleware.Request) (any, error) {
	c, err := h.parseChange(q)
	if err != nil {
		return nil, err
	}
	if c.Expect == "" && c.Preset == "" {
		return nil, service.Errorf(service.ParamMissing, "expect is required because content replaces all rules in the config; set expect to the MD5 that you read, to \"absent\" or to \"any\"").
			Because("required").At("expect")
	}
	// A rejection can reveal config content, so publishing also requires read permission.
	if err = cmp.Or(q.May(config.Resource(c.Key), auth.Read), h.checkConfirmation(q, c.Key)); err != nil {
		return nil, err
	}
	q.Before = h.Config.MD5(c.Key, "")
	out, err := h.Rules.Publish(q.Context(), c, form.Signed(q))
	if err == nil {
		q.After = out.MD5
	}
	return out, err
}

func (h *handlers) remove(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref, expect := h.parseRef(q, &f), strings.ToLower(f.FullText("expect"))
	if f.Err != nil {
		return nil, f.Err
	}
	if err := h.checkConfirmation(q, ref.Key); err != nil {
		return nil, err
	}
	q.Before = h.Config.MD5(ref.Key, "")
	return true, h.Rules.Remove(q.Context(), ref, expect, form.Signed(q))
}
