package governance

import (
	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/rollout"
)

func parseSplit(f *form.Form) rollout.SplitRequest {
	r := rollout.SplitRequest{
		Instances: f.TextOrNil("instances"), Others: f.TextOrNil("others"), Guard: f.TextOrNil("guard"),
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

func (a *trafficHandlers) getSplit(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := parseServiceKey(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	return a.Plans.Traffic(q.Context(), k), nil
}

func (a *trafficHandlers) listSplits(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ns := parseNamespace(&f)
	if f.AllNamespaces() {
		ns = ""
	}
	pageNo, size := f.Page()
	if f.Err != nil {
		return nil, f.Err
	}
	all := a.Plans.Rollouts(ns, q.Viewer())
	from, to := dialect.Window(len(all), pageNo, size)
	return dialect.NewPage(len(all), pageNo, size, all[from:to]), nil
}

func (a *trafficHandlers) previewSplit(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, r := parseServiceKey(&f), parseSplit(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	return a.Plans.PreviewSplit(k, r)
}

func (a *trafficHandlers) saveSplit(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref, r := splitRef(q, &f), parseSplit(&f)
	if err := a.checkWrite(q, &f); err != nil {
		return nil, err
	}
	revision, err := a.Plans.SetSplit(q.Context(), ref, r)
	return map[string]int64{"revision": revision}, err
}

func (a *trafficHandlers) pauseSplit(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref := splitRef(q, &f)
	if err := a.checkWrite(q, &f); err != nil {
		return nil, err
	}
	revision, err := a.Plans.HoldSplit(q.Context(), ref)
	return map[string]int64{"revision": revision}, err
}

func (a *trafficHandlers) rollBackSplit(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref := splitRef(q, &f)
	if err := a.checkWrite(q, &f); err != nil {
		return nil, err
	}
	revision, err := a.Plans.RollBackSplit(q.Context(), ref)
	return map[string]int64{"revision": revision}, err
}

func (a *trafficHandlers) endSplit(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref, force, safe := splitRef(q, &f), f.Flag("force", false), f.Flag("safe", false)
	if err := a.checkWrite(q, &f); err != nil {
		return nil, err
	}
	if safe && !force {
		return true, a.Plans.EndSplitSafely(q.Context(), ref)
	}
	return true, a.Plans.EndSplit(q.Context(), ref, force)
}
