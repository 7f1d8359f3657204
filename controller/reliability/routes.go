// Package reliability implements the HTTP handlers for availability reports, objectives and alarms.
package reliability

import (
	"net/http"
	"slices"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
)

// Deps holds the dependencies of the handlers.
type Deps struct {
	SLA    *sla.Service
	Alarms *alarm.Service
	Doctor *doctor.Service // warns of references that match nothing; may be nil
}

type handlers struct{ Deps }

// safeParams are the parameters of this package's routes whose values may be logged.
const safeParams = `
	alarms atMinShare changes comment condition conditions days duration ended from id minShare name namespaces revision target teams to
	timeZone type user`

// Routes returns the sla and alarm routes under /v3/admin/governance.
func Routes(d Deps) []middleware.Route {
	const get, post, put, del = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete
	const base, resource = "/v3/admin/governance", "console/alarms"
	a := &handlers{d}
	read, write := middleware.Manage(middleware.Read, middleware.NamingResource), middleware.Manage(middleware.Write, middleware.NamingResource)
	each := middleware.ManageEach(middleware.Read, middleware.NamingResource)
	inspect, manage := middleware.Manage(middleware.Read, resource), middleware.Manage(middleware.Write, resource)
	return middleware.DeclareSafe(safeParams, slices.Concat(
		dialect.V3Rows(middleware.Naming, []middleware.Route{
			{Method: get, Path: base + "/sla", Access: read, Do: a.report},
			{Method: get, Path: base + "/sla/list", Access: each, Do: a.listAvailability},
			{Method: get, Path: base + "/alarm/cause", Access: read, Do: a.serviceCause},
			{Method: put, Path: base + "/sla/objective", Access: write, Do: a.setObjective},
			{Method: del, Path: base + "/sla/objective", Access: write, Do: a.resetObjective},
		}),
		dialect.V3Rows(middleware.Core, []middleware.Route{
			{Method: get, Path: base + "/alarm/list", Access: each, Do: a.listAlarms},
			{Method: get, Path: base + "/alarm/condition/list", Access: each, Do: listConditions},
			{Method: get, Path: base + "/alarm/receiver/list", Access: inspect, Do: a.listReceivers},
			{Method: put, Path: base + "/alarm/receiver", Access: manage, Do: a.saveReceiver},
			{Method: del, Path: base + "/alarm/receiver", Access: manage, Do: a.removeReceiver},
			{Method: post, Path: base + "/alarm/receiver/test", Access: manage, Do: a.testReceiver},
			{Method: get, Path: base + "/alarm/silence/list", Access: inspect.OrOwner(), Do: a.listSilences},
			{Method: post, Path: base + "/alarm/silence", Access: manage.OrOwner(), Do: a.addSilence},
			{Method: del, Path: base + "/alarm/silence", Access: manage.OrOwner(), Do: a.removeSilence},
		}),
	))
}
