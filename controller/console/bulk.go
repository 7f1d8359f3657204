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
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/console/bulk"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
)

// BulkDeps holds the dependencies of the bulk operation handlers.
type BulkDeps struct {
	Acts       *bulk.Acts      // plans and applies bulk operations
	Config     *config.Service // Config, Listeners and Naming are nil if their module is disabled
	Listeners  *listeners.Service
	Naming     *naming.Service
	Namespaces *namespace.Service
	Masker     *mask.Masker
	Audit      *audit.Log
}

// bulkHandlers serves bulk plans, which apply one action to many items.
type bulkHandlers struct{ BulkDeps }

// maxBulkBody is the maximum size in bytes of a request body that contains a selection.
const maxBulkBody = 2 << 20

// BulkRoutes returns the routes for bulk plans. Permissions are checked separately for each
// operation in a plan.
func BulkRoutes(d BulkDeps) []middleware.Route {
	const get, post = http.MethodGet, http.MethodPost
	a := &bulkHandlers{d}
	read, write := middleware.ManageEach(middleware.Read, "console/bulk"), middleware.ManageEach(middleware.Write, "console/bulk")
	return middleware.DeclareSafe(safeParams, dialect.ExtRows(middleware.Core, []middleware.Route{
		{Method: post, Path: "/bulk/plan", Access: read, MaxBody: maxBulkBody, Do: a.createPlan}, // planning writes nothing
		{Method: get, Path: "/bulk/:id", Access: read, Holder: a.holder, Do: a.getPlan},
		{Method: post, Path: "/bulk/:id/apply", Access: write, Proposes: true, Action: "bulk", Holder: a.holder, Progress: middleware.OnRequest, Do: a.apply},
		{Method: post, Path: "/bulk/:id/undo-plan", Access: read, Holder: a.holder, Do: a.planUndo},
	}))
}

// holder locates the caller's plan.
func (h *bulkHandlers) holder(q *middleware.Request) (string, error) {
	return h.Acts.Holder(q.Context(), q.User, q.Gin.Param("id"))
}

// createPlan creates a bulk plan that applies an action to the selected items.
func (h *bulkHandlers) createPlan(q *middleware.Request) (any, error) {
	f := form.Of(q)
	action := f.FullText("action")
	if f.Err != nil {
		return nil, f.Err
	}
	acts, err := h.buildOperations(q, &f, action)
	if err != nil {
		return nil, err
	}
	return h.Acts.Plan(q.Context(), form.Actor(q, h.Masker), action, "", acts)
}

// getPlan returns one of the caller's plans.
func (h *bulkHandlers) getPlan(q *middleware.Request) (any, error) {
	p, err := h.Acts.Get(q.User, q.Gin.Param("id"))
	if err != nil {
		return nil, err
	}
	return p.View(), nil
}

// applyTimeout limits how long applying a plan may take. If the caller disconnects, the plan
// continues and its result can be read later.
const applyTimeout = 10 * time.Minute

// apply executes the pending operations of a plan.
func (h *bulkHandlers) apply(q *middleware.Request) (any, error) {
	p, err := h.Acts.Get(q.User, q.Gin.Param("id"))
	if err != nil {
		return nil, err
	}
	confirm, noted := bulk.Concerned(p.Pending())
	if err := h.Namespaces.Check(q.Context(), form.Consent(q), confirm, noted); err != nil {
		return nil, err
	}
	if service.PlanOf(q.Context()).IsDryRun() {
		return nil, h.Acts.DryRun(q.Context(), form.Actor(q, h.Masker), p.Pending())
	}
	ctx, done := context.WithTimeout(context.WithoutCancel(q.Context()), applyTimeout)
	defer done()
	err = h.Acts.Apply(ctx, form.Actor(q, h.Masker), p, func(r bulk.Record, outcome bulk.Outcome, msg string) { h.auditOperation(q, r, outcome, msg) })
	if errors.Is(err, bulk.ErrExpired) {
		return nil, dialect.Refuse(http.StatusGone, service.Conflict, "expired", "the bulk plan has expired; create a new plan")
	}
	return p.View(), err
}

// auditOperation writes one operation of a plan to the audit log as if it were a separate request.
// It ignores write errors, because writing the audit record of the whole request would fail too,
// and that failure is logged.
func (h *bulkHandlers) auditOperation(q *middleware.Request, act bulk.Record, outcome bulk.Outcome, msg string) {
	r := audit.Record{
		Time: time.Now(), User: q.User, Address: q.Address(), Method: q.HTTP().Method, Path: q.HTTP().URL.Path, Resource: act.Resource,
		Params: act.Names, Outcome: audit.Failed, Error: msg, Before: act.Before,
	}
	switch outcome {
	case bulk.Done:
		r.Outcome, r.After = audit.Done, act.After
	case bulk.Denied:
		r.Outcome = audit.Denied
	default:
	}
	_ = h.Audit.Append(r)
}

// planUndo creates a plan that reverts an applied plan.
func (h *bulkHandlers) planUndo(q *middleware.Request) (any, error) {
	id := q.Gin.Param("id")
	p, err := h.Acts.Get(q.User, id)
	if err != nil {
		return nil, err
	}
	acts, err := p.Undo()
	switch {
	case errors.Is(err, bulk.ErrWaiting):
		return nil, dialect.Refuse(http.StatusConflict, service.Conflict, "conflict", "the bulk plan cannot be undone until it has been fully applied").
			Because("bulk_unfinished")
	case err != nil:
		return nil, err
	case len(acts) == 0:
		return nil, service.Errorf(service.NotFound, "the bulk plan has no changes that can be undone").Because("nothing_to_undo")
	}
	return h.Acts.Plan(q.Context(), form.Actor(q, h.Masker), "undo", id, acts)
}
