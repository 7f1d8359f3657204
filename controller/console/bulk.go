package console

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/audit"
	"github.com/pharos-registry/pharos/service/bulk"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/listeners"
	"github.com/pharos-registry/pharos/service/mask"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
)

// BulkDeps are what the handlers of plans need.
type BulkDeps struct {
	Acts       *bulk.Acts
	Config     *config.Service // nil: switched off, as the next two
	Listeners  *listeners.Service
	Naming     *naming.Service
	Namespaces *namespace.Service
	Masker     *mask.Masker // nil: secrets are not hidden
	Audit      *audit.Log
}

// plans answers requests about plans of many acts.
type plans struct{ BulkDeps }

// maxBulkBody limits the form of a selection, in bytes.
const maxBulkBody = 2 << 20

// BulkRoutes returns the routes of plans. Each act asks for its own permissions.
func BulkRoutes(d BulkDeps) []middleware.Route {
	const get, post = http.MethodGet, http.MethodPost
	a := &plans{d}
	read, write := middleware.ManageEach(middleware.Read, "console/bulk"), middleware.ManageEach(middleware.Write, "console/bulk")
	return middleware.DeclareSafe(safeParams, dialect.ExtRows(middleware.Core, []middleware.Route{
		{Method: post, Path: "/bulk/plan", Access: read.Open(), MaxBody: maxBulkBody, Do: a.plan}, // it changes nothing
		{Method: get, Path: "/bulk/:id", Access: read.Open(), Do: a.get},
		{Method: post, Path: "/bulk/:id/apply", Access: write.Open(), Proposes: true, Action: "bulk", Do: a.apply},
		{Method: post, Path: "/bulk/:id/undo-plan", Access: read.Open(), Do: a.planUndo},
	}))
}

// plan plans an action on everything that the request has chosen.
func (a *plans) plan(q *middleware.Request) (any, error) {
	f := form.Of(q)
	action := f.FullText("action")
	if f.Err != nil {
		return nil, f.Err
	}
	acts, err := a.chosen(q, &f, action)
	if err != nil {
		return nil, err
	}
	return a.Acts.Plan(q.Context(), form.Actor(q, a.Masker), action, "", acts)
}

// get returns a plan of the caller.
func (a *plans) get(q *middleware.Request) (any, error) {
	p, err := a.Acts.Get(q.User, q.Gin.Param("id"))
	if err != nil {
		return nil, err
	}
	return p.View(), nil
}

// maxApply limits the time that a plan may take. The caller may leave: the plan is continued,
// and can be read.
const maxApply = 10 * time.Minute

// apply does the acts of a plan.
func (a *plans) apply(q *middleware.Request) (any, error) {
	p, err := a.Acts.Get(q.User, q.Gin.Param("id"))
	if err != nil {
		return nil, err
	}
	confirm, noted := bulk.Concerned(p.Pending())
	if err := a.Namespaces.Check(q.Context(), form.Consent(q), confirm, noted); err != nil {
		return nil, err
	}
	if config.IsDryRun(q.Context()) {
		return nil, a.Acts.DryRun(q.Context(), form.Actor(q, a.Masker), p.Pending())
	}
	ctx, done := context.WithTimeout(context.WithoutCancel(q.Context()), maxApply)
	defer done()
	err = a.Acts.Apply(ctx, form.Actor(q, a.Masker), p, func(r bulk.Record, how bulk.Outcome, msg string) { a.record(q, r, how, msg) })
	if errors.Is(err, bulk.ErrExpired) {
		return nil, dialect.Refuse(http.StatusGone, service.Conflict, "expired", "the bulk plan has expired; create a new plan")
	}
	return p.View(), err
}

// record writes an act to the audit log, as if it had been called by itself. A failure of
// the log is not reported here: the record of the whole call, which follows, fails too, and
// that is logged.
func (a *plans) record(q *middleware.Request, act bulk.Record, how bulk.Outcome, msg string) {
	r := audit.Record{
		Time: time.Now(), User: q.User, Address: q.Address(), Method: q.HTTP().Method, Path: q.HTTP().URL.Path, Resource: act.Resource,
		Params: act.Names, Outcome: audit.Failed, Error: msg, Before: act.Before,
	}
	switch how {
	case bulk.Done:
		r.Outcome, r.After = audit.Done, act.After
	case bulk.Denied:
		r.Outcome = audit.Denied
	default:
	}
	_ = a.Audit.Append(r)
}

// planUndo plans to undo what a plan has done.
func (a *plans) planUndo(q *middleware.Request) (any, error) {
	id := q.Gin.Param("id")
	p, err := a.Acts.Get(q.User, id)
	if err != nil {
		return nil, err
	}
	acts, err := p.Undo()
	switch {
	case errors.Is(err, bulk.ErrWaiting):
		return nil, dialect.Refuse(http.StatusConflict, service.Conflict, "conflict", "the bulk plan cannot be undone until it has been fully applied")
	case err != nil:
		return nil, err
	case len(acts) == 0:
		return nil, service.Errorf(service.NotFound, "the bulk plan has no changes that can be undone")
	}
	return a.Acts.Plan(q.Context(), form.Actor(q, a.Masker), "undo", id, acts)
}
