package governance

import (
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/governance/rollout"
	"github.com/pharos-registry/pharos/service/namespace"
)

// checkWrite returns the form's error, or an error if a write to a protected namespace is not
// confirmed.
func (h *trafficHandlers) checkWrite(q *middleware.Request, f *form.Form) error {
	if f.Err != nil {
		return f.Err
	}
	return checkConfirmed(h.Namespaces, q, f)
}

// checkConfirmed checks the confirm parameter against the namespace of the request's service. Unlike
// config endpoints, these endpoints ignore the tenant parameter.
func checkConfirmed(namespaces *namespace.Service, q *middleware.Request, f *form.Form) error {
	return namespaces.Check(q.Context(), form.Consent(q), []string{config.Namespace(f.Namespace())}, nil)
}

func parsePlan(f *form.Form) rollout.Request {
	r := rollout.Defaults(f.Required("kind"))
	r.Instances, r.Weight, r.Force = f.Required("instances"), f.Decimal("weight", 0), f.Flag("force", false)
	r.Seconds, r.Timeout, r.Grace = f.Integer("seconds", r.Seconds), f.Integer("timeout", r.Timeout), f.Integer("grace", r.Grace)
	r.AutoGrace = f.Optional("grace", "") == ""
	return r
}

func (h *trafficHandlers) listPlans(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := parseServiceKey(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Plans.List(k), nil
}

func (h *trafficHandlers) getPlan(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, id := parseServiceKey(&f), f.Long("id")
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Plans.Get(q.Context(), k, id)
}

func (h *trafficHandlers) previewPlan(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, r := parseServiceKey(&f), parsePlan(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Plans.Preview(q.Context(), k, r)
}

func (h *trafficHandlers) startPlan(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, r := parseServiceKey(&f), parsePlan(&f)
	if err := h.checkWrite(q, &f); err != nil {
		return nil, err
	}
	p, err := h.Plans.Start(q.Context(), k, r, q.User)
	return map[string]int64{"id": p.ID}, err
}

func (h *trafficHandlers) undoPlan(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, id, force := parseServiceKey(&f), f.Long("id"), f.Flag("force", false)
	if err := h.checkWrite(q, &f); err != nil {
		return nil, err
	}
	return true, h.Plans.Undo(q.Context(), k, id, force, q.User)
}
