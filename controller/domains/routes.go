// Package domains implements the HTTP handlers for DNS zones, records and test lookups.
package domains

import (
	"net/http"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/dns/resolve"
	"github.com/pharos-registry/pharos/service/dns/zones"
)

// Deps holds the dependencies of the handlers.
type Deps struct {
	Zones    *zones.Service
	Resolver *resolve.Resolver // nil if DNS is disabled on this node
	Scheme   resolve.Scheme
	Bind     string     // address that the DNS server listens on
	Port     func() int // returns the DNS port, which the OS may assign after the routes are built
}

type handlers struct{ Deps }

// safeParams are the parameters of this package's routes whose values may be logged.
const safeParams = "client comment dryRun fileName id name networks replace serial skipUnsupported ttl type value weight zone"

// Routes returns the routes under /v3/admin/dns.
func Routes(d Deps) []middleware.Route {
	const get, post, put, del = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete
	const base, resource = "/v3/admin/dns", "console/dns"
	const encodedFile = 3*zones.MaxBytes + 4096 // each byte may be percent-encoded
	a := &handlers{d}
	read, write := middleware.Manage(middleware.Read, resource), middleware.Manage(middleware.Write, resource)
	readService := middleware.Manage(middleware.Read, middleware.NamingResource)
	readService.Bare = true
	return middleware.DeclareSafe(safeParams, dialect.V3Rows(middleware.Naming, []middleware.Route{
		{Method: get, Path: base + "/state", Access: read, OneNode: true, Do: a.state},
		{Method: get, Path: base + "/lookup", Access: read, Do: a.lookup},
		{Method: get, Path: base + "/names", Access: readService, Do: a.listServiceNames},

		{Method: get, Path: base + "/zone/list", Access: read, Do: a.list},
		{Method: get, Path: base + "/zone", Access: read, Do: a.getZone},
		{Method: post, Path: base + "/zone", Access: write, Do: a.create},
		{Method: put, Path: base + "/zone", Access: write, Do: a.update},
		{Method: del, Path: base + "/zone", Access: write, Do: a.remove},
		{Method: get, Path: base + "/zone/export", Access: read, Do: a.export},
		{Method: post, Path: base + "/zone/import", Access: write, MaxBody: encodedFile, Do: a.importFile},

		{Method: post, Path: base + "/record", Access: write, Do: a.addRecord},
		{Method: put, Path: base + "/record", Access: write, Do: a.updateRecord},
		{Method: del, Path: base + "/record", Access: write, Do: a.removeRecord},
	}))
}
