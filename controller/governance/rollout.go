package governance

import (
	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/governance/rollout"
)

func parseSplit(f *form.Form) rollout.SplitRequest {
	guard := form.Guard(f)
	r := rollout.SplitRequest{
		Instances: f.TextOrNil("instances"), Others: f.TextOrNil("others"), Guard: guard.Action, HealthPath: guard.HealthPath, HealthPort: guard.HealthPort,
		Seconds: f.Integer("seconds", 0), Force: f.Flag("force", false),
	}
	if f.Optional("share", "") != "" {
		r.Share = new(f.Decimal("share", 0))
	}
	return r
}

func splitRef(q *middleware.Request, f *form.Form) rollout.SplitRef {
	return rollout.SplitRef{Key: parseServiceKey(f), Revision: f.IntegerOrNil("revision"), By: q.User}
}

func (h *trafficHandlers) getSplit(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := parseServiceKey(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Plans.Traffic(q.Context(), k), nil
}

func (h *trafficHandlers) listSplits(q *middleware.Request) (any, error) {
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

func (h *trafficHandlers) previewSplit(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, r := parseServiceKey(&f), parseSplit(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Plans.PreviewSplit(k, r)
}

func (h *trafficHandlers) saveSplit(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref, r := splitRef(q, &f), parseSplit(&f)
	if err := h.checkWrite(q, &f); err != nil {
		return nil, err
	}
	revision, err := h.Plans.SetSplit(q.Context(), ref, r)
	return map[string]int64{"revision": revision}, err
}

func (h *trafficHandlers) pauseSplit(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref := splitRef(q, &f)
	if err := h.checkWrite(q, &f); err != nil {
		return nil, err
	}
	revision, err := h.Plans.HoldSplit(q.Context(), ref)
	return map[string]int64{"revision": revision}, err
}

func (h *trafficHandlers) rollBackSplit(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref := splitRef(q, &f)
	if err := h.checkWrite(q, &f); err != nil {
		return nil, err
	}
	revision, err := h.Plans.RollBackSplit(q.Context(), ref)
	return map[string]int64{"revision": revision}, err
}

func (h *trafficHandlers) endSplit(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref, force := splitRef(q, &f), f.Flag("force", false)
	if err := h.checkWrite(q, &f); err != nil {
		return nil, err
	}
	return true, h.Plans.EndSplit(q.Context(), ref, force)
}
