package governance

import (
	"cmp"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/governance/intention"
)

func (h *trafficHandlers) getIntentions(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := parseServiceKey(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Intentions.Get(q.Context(), k, q.Viewer()), nil
}

func (h *trafficHandlers) listDeniedCallers(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := parseServiceKey(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Intentions.Denied(q.Context(), k), nil
}

func (h *trafficHandlers) listIntentions(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ns := parseNamespace(&f)
	pageNo, size := f.Page()
	if f.Err != nil {
		return nil, f.Err
	}
	all := h.Intentions.List(ns, q.Viewer())
	from, to := dialect.Window(len(all), pageNo, size)
	return dialect.NewPage(len(all), pageNo, size, all[from:to]), nil
}

// intentionRef identifies the intentions that a request writes. Its Permit function applies the
// same checks to each rule config as editing that rule directly would.
func (h *trafficHandlers) intentionRef(q *middleware.Request, f *form.Form) intention.Ref {
	by := form.Signed(q)
	by.User = q.User // ignore any username supplied in a parameter
	return intention.Ref{Key: parseServiceKey(f), Revision: f.IntegerOrNil("revision"), By: by, Permit: func(k config.Key) error {
		r := config.Resource(k)
		return cmp.Or(q.May(r, auth.Read), q.May(r, auth.Write), h.Namespaces.Check(q.Context(), form.Consent(q), nil, []string{k.Tenant}))
	}}
}

func (h *trafficHandlers) saveIntentions(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref, change := h.intentionRef(q, &f), intention.Change{}
	for _, field := range intention.Fields() {
		if text := f.TextOrNil(field); text != nil {
			change[field] = *text
		}
	}
	if err := h.checkWrite(q, &f); err != nil {
		return nil, err
	}
	revision, err := h.Intentions.Save(q.Context(), ref, change)
	return map[string]int64{"revision": revision}, err
}

func (h *trafficHandlers) removeIntentions(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref := h.intentionRef(q, &f)
	if err := h.checkWrite(q, &f); err != nil {
		return nil, err
	}
	return true, h.Intentions.Remove(q.Context(), ref)
}
