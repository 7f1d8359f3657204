// Package approvals implements the HTTP handlers for change requests, approval policies and dry runs.
package approvals

import (
	"net/http"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/config/preview"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	"github.com/pharos-registry/pharos/service/namespace"
)

// Deps holds the dependencies of the handlers.
type Deps struct {
	ChangeRequests *changerequest.Service // manages change requests
	Gate           *changerequest.Gate    // holds the approval policies
	Previews       *preview.Service
	Namespaces     *namespace.Service
	Masker         *mask.Masker
	Doctor         *doctor.Service // warns of references that match nothing; may be nil
}

type handlers struct{ Deps }

// safeParams are the parameters of this package's routes whose values may be logged.
const safeParams = "all approvers closed draftId exempt"

// Routes returns the change request routes under /v3/admin/cs/draft. It also derives variants from
// the routes in routeTables: a route that sets Proposes gets a /propose path, and a route with an
// Action gets a /dry-run path. The variants are paths rather than parameters, because an older
// server would ignore an unknown parameter and perform the write.
func Routes(d Deps, routeTables [][]middleware.Route) []middleware.Route {
	const get, post, base = http.MethodGet, http.MethodPost, "/v3/admin/cs/draft"
	a := &handlers{d}
	read, write := middleware.ManageEach(middleware.Read, middleware.ConfigResource), middleware.ManageEach(middleware.Write, middleware.ConfigResource)
	owner := middleware.Manage(middleware.Write, "console/namespaces").OrOwner()
	rows := dialect.V3Rows(middleware.Config, []middleware.Route{
		{Method: get, Path: base, Access: read, Do: a.get},
		{Method: get, Path: base + "/list", Access: read, Do: a.list},
		{Method: post, Path: base + "/approve", Access: write, Do: a.decide(changerequest.Approved)},
		{Method: post, Path: base + "/reject", Access: write, Do: a.decide(changerequest.Rejected)},
		{Method: post, Path: base + "/withdraw", Access: write, Do: a.decide(changerequest.Withdrawn)},
		{Method: get, Path: base + "/rebase", Access: read, Do: a.rebase},
		{Method: post, Path: base + "/resubmit", Access: write, MaxBody: maxResubmitBody, Do: a.resubmit},
		{Method: get, Path: base + "/policy/list", Access: read, Do: a.listPolicies},
		{Method: http.MethodPut, Path: base + "/policy", Access: owner, Do: a.setPolicy},
		{Method: http.MethodDelete, Path: base + "/policy", Access: owner, Do: a.removePolicy},
	})
	rows = middleware.DeclareSafe(safeParams, rows)
	for _, table := range routeTables {
		for _, r := range table {
			if r.Proposes {
				r.Access = r.Access.OrProposer() // for both variants; r is a copy of the direct route
				rows = append(rows, a.proposeRoute(r))
			}
			if r.Action != "" {
				rows = append(rows, a.dryRunRoute(r))
			}
		}
	}
	return rows
}

// proposeRoute returns the variant of r that stores its writes as a change request.
func (h *handlers) proposeRoute(r middleware.Route) middleware.Route {
	r.Path, r.Paths = r.Path+"/propose", nil
	r.Module = middleware.Config
	r.Do = h.propose(r.Action, r.Do)
	r.Unmasked = false
	r.Proposes = false
	r.Action = ""
	return r
}

// dryRunRoute returns the variant of r that previews its writes.
func (h *handlers) dryRunRoute(r middleware.Route) middleware.Route {
	r.Path, r.Paths = r.Path+"/dry-run", nil
	r.Do = h.preview(r.Do)
	r.Unmasked = false
	r.Proposes = false
	r.DryRun = true
	r.Tag = nil // every node has the data for a preview
	return r
}
