package governance

import (
	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/governance/rollout"
)

func parseRollout(f *form.Form) rollout.ServiceRequest {
	guard := form.Guard(f)
	r := rollout.ServiceRequest{
		Instances: f.TextOrNil("instances"), Others: f.TextOrNil("others"), Guard: guard.Action, HealthPath: guard.HealthPath, HealthPort: guard.HealthPort,
		Seconds: f.Integer("seconds", 0), Force: f.Flag("force", false),
	}
	if f.Optional("share", "") != "" {
		r.Share = new(f.Decimal("share", 0))
	}
	return r
}

func rolloutRef(q *middleware.Request, f *form.Form) rollout.ServiceRef {
	return rollout.ServiceRef{Key: parseServiceKey(f), Revision: f.IntegerOrNil("revision"), By: q.User}
}

func (h *trafficHandlers) getRollout(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := parseServiceKey(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Plans.Traffic(q.Context(), k), nil
}

func (h *trafficHandlers) listRollouts(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ns := parseNamespace(&f)
	if f.AllNamespaces() {
		ns = ""
	}
	pageNo, size := f.Page()
	if f.Err != nil {
		return nil, f.Err
	}
	all := h.Plans.Rollouts(ns, q.Viewer())
	from, to := dialect.Window(len(all), pageNo, size)
	return dialect.NewPage(len(all), pageNo, size, all[from:to]), nil
}

func (h *trafficHandlers) previewRollout(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, r := parseServiceKey(&f), parseRollout(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Plans.PreviewRollout(k, r)
}

func (h *trafficHandlers) saveRollout(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref, r := rolloutRef(q, &f), parseRollout(&f)
	if err := h.checkWrite(q, &f); err != nil {
		return nil, err
	}
	revision, err := h.Plans.SetRollout(q.Context(), ref, r)
	return map[string]int64{"revision": revision}, err
}

func (h *trafficHandlers) pauseRollout(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref := rolloutRef(q, &f)
	if err := h.checkWrite(q, &f); err != nil {
		return nil, err
	}
	revision, err := h.Plans.PauseRollout(q.Context(), ref)
	return map[string]int64{"revision": revision}, err
}

func (h *trafficHandlers) rollBackRollout(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref := rolloutRef(q, &f)
	if err := h.checkWrite(q, &f); err != nil {
		return nil, err
	}
	revision, err := h.Plans.RollBackRollout(q.Context(), ref)
	return map[string]int64{"revision": revision}, err
}

func (h *trafficHandlers) endRollout(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref, force := rolloutRef(q, &f), f.Flag("force", false)
	if err := h.checkWrite(q, &f); err != nil {
		return nil, err
	}
	return true, h.Plans.EndRollout(q.Context(), ref, force)
}
