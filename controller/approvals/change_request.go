package approvals

import (
	"context"
	"fmt"
	"slices"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
)

func (h *handlers) actor(q *middleware.Request) changerequest.Actor {
	return changerequest.Actor{Viewer: q.Viewer(), Secrets: form.Secrets(q, h.Masker), Address: q.Address()}
}

// auditChangeRequest adds a summary of d to the audit record, because the audit log outlives the
// change request. It does nothing if d is nil.
func auditChangeRequest(q *middleware.Request, d *changerequest.Request) {
	const maxListed = 20
	if d != nil {
		q.Params.Set("namespaceId", d.Namespace)
		if len(d.Targets) == 1 && q.Params.Get("groupName")+q.Params.Get("dataId") == "" {
			q.Params.Set("groupName", d.Targets[0].Group)
			q.Params.Set("dataId", d.Targets[0].DataID)
		}
		q.After = fmt.Sprintf("change request %s by %s is %s; %d configs: %v", d.ID, d.Author, d.State, len(d.Targets), d.Targets[:min(len(d.Targets), maxListed)])
	}
}

// propose wraps a write handler so that its changes are saved as a change request instead of being
// applied.
func (h *handlers) propose(action string, write middleware.Handler) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		d, err := h.ChangeRequests.Propose(q.Context(), h.actor(q), action, form.Signed(q).Note, func(ctx context.Context) error {
			return runWithContext(ctx, q, write)
		})
		auditChangeRequest(q, d)
		return d, err
	}
}

func (h *handlers) list(q *middleware.Request) (any, error) {
	f := form.Of(q)
	pageNo, size := f.Page()
	namespaceID := service.NamespaceID(form.Tenant(q))
	if f.AllNamespaces() {
		namespaceID = ""
	}
	all := h.ChangeRequests.List(h.actor(q), namespaceID, f.Bool("closed", false))
	if f.Err != nil {
		return nil, f.Err
	}
	from, to := dialect.Window(len(all), pageNo, size)
	return dialect.NewPage(len(all), pageNo, size, all[from:to]), nil
}

func (h *handlers) get(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id := f.FullText("draftId")
	if f.Err != nil {
		return nil, f.Err
	}
	return h.ChangeRequests.Get(q.Context(), h.actor(q), id)
}

func (h *handlers) decide(to changerequest.State) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		f := form.Of(q)
		id := f.FullText("draftId")
		if f.Err != nil {
			return nil, f.Err
		}
		d, err := h.ChangeRequests.Decide(q.Context(), h.actor(q), id, to, form.Signed(q).Note)
		auditChangeRequest(q, d)
		return d, err
	}
}

func (h *handlers) listPolicies(q *middleware.Request) (any, error) {
	who := q.Viewer()
	return slices.DeleteFunc(h.Gate.Policies(), func(p *changerequest.Policy) bool { return !who.Knows(config.Namespace(p.Namespace)) }), nil
}

func (h *handlers) setPolicy(q *middleware.Request) (any, error) {
	f := form.Of(q)
	f.FullText("namespaceId")
	f.Keep(q.Viewer().MustOwn(form.Tenant(q)))
	space, err := h.Namespaces.Get(q.Context(), form.Tenant(q))
	f.Keep(err)
	if f.Err != nil {
		return nil, f.Err
	}
	err = h.Gate.Require(q.Context(), h.actor(q), changerequest.Policy{
		Namespace: service.NamespaceID(space.ID), Approvers: optionalList(f.TextOrNil("approvers")), Exempt: optionalList(f.TextOrNil("exempt")),
	})
	if err == nil {
		q.Warn(h.Doctor.ReferenceWarning(q.Context(), "approval policy", service.NamespaceID(space.ID), q.Viewer()))
		q.Warn(h.Gate.LocalChangeWarning())
	}
	return true, err
}

// optionalList splits a comma-separated parameter. It returns nil only if the parameter was omitted.
func optionalList(text *string) []string {
	if text == nil {
		return nil
	}
	return append([]string{}, form.SplitList(*text)...)
}

func (h *handlers) removePolicy(q *middleware.Request) (any, error) {
	f := form.Of(q)
	f.FullText("namespaceId")
	f.Keep(q.Viewer().MustOwn(form.Tenant(q)))
	if f.Err != nil {
		return nil, f.Err
	}
	return true, h.Gate.Lift(q.Context(), service.NamespaceID(form.Tenant(q)))
}
