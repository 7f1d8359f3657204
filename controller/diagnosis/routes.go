// Package diagnosis implements the HTTP handlers for troubleshooting and maintenance: the doctor,
// explain, node drains, the support bundle and profiling.
package diagnosis

import (
	"io"
	"log/slog"
	"net/http"
	"slices"

	"github.com/pharos-registry/pharos/controller/diagnosis/internal/profile"
	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/monitoring/bundle"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	"github.com/pharos-registry/pharos/service/monitoring/explain"
	"github.com/pharos-registry/pharos/service/operations/drain"
)

// Deps holds the dependencies of the handlers.
type Deps struct {
	Doctor  *doctor.Service
	Explain *explain.Service
	Drain   *drain.Service
	Bundle  *bundle.Service
	Log     *slog.Logger
	Config  *config.Service // may be nil
}

type handlers struct {
	Deps

	profiles profile.Recorder
}

// safeParams are the parameters of this package's routes whose values may be logged.
const safeParams = "clientIp clientUser clusters connection force healthyOnly instance kind labels md5 node seconds tag"

// Routes returns the troubleshooting and maintenance routes.
func Routes(d Deps) []middleware.Route {
	const get, core = http.MethodGet, "/v3/admin/core/"
	a := &handlers{Deps: d}
	read, write := middleware.Manage(middleware.Read, "nacos/admin"), middleware.Manage(middleware.Write, "nacos/admin")
	return middleware.DeclareSafe(safeParams, slices.Concat(
		dialect.V3Rows(middleware.Core, []middleware.Route{
			{Method: get, Path: core + "doctor", Access: read, OneNode: true, Do: a.doctor},
			// The logs in a bundle are not filtered by permission, so it requires the same access
			// as the audit log.
			{Method: get, Path: core + "bundle", Access: middleware.Manage(middleware.Read, "console/audit").Always(), Session: middleware.Alone, OneNode: true, Do: a.bundle},
			{Method: get, Path: core + "profile", Access: middleware.Manage(middleware.Read, "console/profiles").Closed().Always(), Audited: true, OneNode: true, Do: a.profile},
			{Method: get, Path: core + "drain", Access: read, OneNode: true, Do: a.drainStatus},
			{Method: http.MethodPut, Path: core + "drain", Access: write, OneNode: true, Do: a.drain},
			{Method: http.MethodDelete, Path: core + "drain", Access: write, OneNode: true, Do: a.undrain},
		}),
		dialect.V3Rows(middleware.Naming, []middleware.Route{
			{Method: get, Path: "/v3/admin/ns/explain", Access: middleware.Manage(middleware.Read, middleware.NamingResource), Do: a.explainInstances},
		}),
		dialect.V3Rows(middleware.Config, []middleware.Route{
			{Method: get, Path: "/v3/admin/cs/explain", Access: middleware.Manage(middleware.Read, middleware.ConfigResource), Do: a.explainConfig},
		}),
	))
}

func (h *handlers) doctor(q *middleware.Request) (any, error) {
	report := h.Doctor.Examine(q.Context(), q.Viewer())
	report.Findings.Translate(q.Params.Get("language"))
	return report, nil
}

func (h *handlers) bundle(q *middleware.Request) (any, error) {
	return dialect.Download(q, h.Log, "pharos-bundle.zip", func(w io.Writer) error { return h.Bundle.Write(q.Context(), w, q.Viewer()) })
}

func (h *handlers) profile(q *middleware.Request) (any, error) {
	const defaultSeconds = 5
	f := form.Of(q)
	kind, seconds := f.Optional("kind", "cpu"), f.Int("seconds", defaultSeconds)
	if f.Err != nil {
		return nil, f.Err
	}
	q.LongPoll = true // the caller chooses the duration
	return dialect.Download(q, h.Log, "pharos-profile", func(w io.Writer) error { return h.profiles.Write(q.Context(), w, kind, seconds) })
}

func (h *handlers) drainStatus(q *middleware.Request) (any, error) {
	return h.Drain.Status(q.Context(), q.Params.Get("node"))
}

func (h *handlers) drain(q *middleware.Request) (any, error) {
	f := form.Of(q)
	force := f.Flag("force", false)
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Drain.Start(q.Context(), q.Params.Get("node"), force)
}

func (h *handlers) undrain(q *middleware.Request) (any, error) {
	return h.Drain.Undo(q.Context(), q.Params.Get("node"))
}
