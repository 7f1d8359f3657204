package drafts

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/review"
)

func (a *handlers) actor(q *middleware.Request) review.Actor {
	return review.Actor{Viewer: q.Viewer(), Secrets: form.Secrets(q, a.Masker), Address: q.Address()}
}

// auditChangeRequest adds a summary of a change request to the audit record, because the audit log outlives
// the change request.
func auditChangeRequest(q *middleware.Request, d *review.Draft) {
	const maxListed = 20
	if d != nil {
		q.Params.Set("namespaceId", d.Namespace)
		q.After = fmt.Sprintf("draft %s by %s is %s; %d configs: %v", d.ID, d.Author, d.State, len(d.Targets), d.Targets[:min(len(d.Targets), maxListed)])
	}
}

// propose wraps a write handler so that its changes are saved as a change request instead of being
// applied.
func (a *handlers) propose(write middleware.Handler) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		d, err := a.Drafts.Propose(q.Context(), a.actor(q), form.Signed(q).Note, func(ctx context.Context) error { return runWithContext(ctx, q, write) })
		auditChangeRequest(q, d)
		return d, err
	}
}

func (a *handlers) list(q *middleware.Request) (any, error) {
	f := form.Of(q)
	pageNo, size := f.Page()
	namespaceID := service.NamespaceID(form.Tenant(q))
	if f.AllNamespaces() {
		namespaceID = ""
	}
	all := a.Drafts.List(a.actor(q), namespaceID, f.Bool("closed", false))
	if f.Err != nil {
		return nil, f.Err
	}
	from, to := dialect.Window(len(all), pageNo, size)
	return dialect.NewPage(len(all), pageNo, size, all[from:to]), nil
}

func (a *handlers) get(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id := f.FullText("draftId")
	if f.Err != nil {
		return nil, f.Err
	}
	return a.Drafts.Get(q.Context(), a.actor(q), id)
}

func (a *handlers) decide(to review.State) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		f := form.Of(q)
		id := f.FullText("draftId")
		if f.Err != nil {
			return nil, f.Err
		}
		d, err := a.Drafts.Decide(q.Context(), a.actor(q), id, to, form.Signed(q).Note)
		auditChangeRequest(q, d)
		return d, err
	}
}

func (a *handlers) listPolicies(q *middleware.Request) (any, error) {
	who := q.Viewer()
	return slices.DeleteFunc(a.Gate.Policies(), func(p *review.Policy) bool { return !who.Knows(config.Namespace(p.Namespace)) }), nil
}

func (a *handlers) requireApproval(q *middleware.Request) (any, error) {
	f := form.Of(q)
	f.FullText("namespaceId")
	f.Keep(q.Viewer().MustOwn(form.Tenant(q)))
	space, err := a.Namespaces.Get(q.Context(), form.Tenant(q))
	if f.Keep(err); f.Err != nil {
		return nil, f.Err
	}
	return true, a.Gate.Require(q.Context(), a.actor(q), review.Policy{
		Namespace: service.NamespaceID(space.ID), Approvers: splitList(f.Text("approvers")), Exempt: splitList(f.Text("exempt")),
	})
}

func splitList(list string) (items []string) {
	for item := range strings.SplitSeq(list, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

func (a *handlers) removePolicy(q *middleware.Request) (any, error) {
	f := form.Of(q)
	f.FullText("namespaceId")
	if f.Keep(q.Viewer().MustOwn(form.Tenant(q))); f.Err != nil {
		return nil, f.Err
	}
	return true, a.Gate.Lift(q.Context(), service.NamespaceID(form.Tenant(q)))
}
