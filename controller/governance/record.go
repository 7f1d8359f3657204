package governance

import (
	"net/http"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/governance/rollout"
	"github.com/pharos-registry/pharos/service/namespace"
)

// maxRecordBytes limits the size of a record's JSON in a write request.
const maxRecordBytes = 16 << 10

type recordHandlers struct {
	registry   *records.Registry
	namespaces *namespace.Service
	rollouts   *rollout.Service
}

// RecordRoutes returns the generic routes for per-service records of any kind that is not secret.
// They require permission on the service. Only kinds that validate their values can be written
// through these routes.
func RecordRoutes(registry *records.Registry, namespaces *namespace.Service, rollouts *rollout.Service) []middleware.Route {
	const base = "/v3/admin/governance/record"
	a := &recordHandlers{registry, namespaces, rollouts}
	read, write := middleware.Manage(middleware.Read, middleware.NamingResource), middleware.Manage(middleware.Write, middleware.NamingResource)
	return middleware.DeclareSafe(safeParams, dialect.V3Rows(middleware.Naming, []middleware.Route{
		{Method: http.MethodGet, Path: base, Access: read, Do: a.get},
		{Method: http.MethodGet, Path: base + "/history", Access: read, Do: a.history},
		{Method: http.MethodPut, Path: base, Access: write, Do: a.put},
		{Method: http.MethodDelete, Path: base, Access: write, Do: a.remove},
	}))
}

// parseTableAndKey returns the table for the "kind" parameter, and the service's key in that table.
// If the kind is unknown or secret, or if writing is true and the kind does not validate its
// values, it records an error in f and returns a nil table.
func (h *recordHandlers) parseTableAndKey(f *form.Form, writing bool) (records.Any, records.Key) {
	kind, k := f.Required("kind"), parseServiceKey(f).Record()
	var known []string
	for _, t := range h.registry.Tables() {
		if t.Kind().Of != records.OfService || t.Kind().Secret || (writing && !t.Checked()) {
			continue
		}
		known = append(known, t.Kind().Name)
		if t.Kind().Name == kind {
			return t, k
		}
	}
	f.Keep(service.Errorf(service.BadParam, "kind must be one of %s", strings.Join(known, ", ")).
		Because("one_of", "values", strings.Join(known, ", ")).At("kind"))
	return nil, k
}

func (h *recordHandlers) get(q *middleware.Request) (any, error) {
	f := form.Of(q)
	t, k := h.parseTableAndKey(&f, false)
	if f.Err != nil {
		return nil, f.Err
	}
	return t.Read(k), nil
}

func (h *recordHandlers) history(q *middleware.Request) (any, error) {
	f := form.Of(q)
	t, k := h.parseTableAndKey(&f, false)
	if f.Err != nil {
		return nil, f.Err
	}
	all, err := t.History(q.Context(), k)
	start, current := h.namespaces.VisibleHistory(q.Viewer(), k.Namespace).Time, t.Read(k).Revision
	return slices.DeleteFunc(all, func(r records.Text) bool { return r.Modified < start && r.Revision != current }), err
}

func (h *recordHandlers) put(q *middleware.Request) (any, error) {
	f := form.Of(q)
	value := f.FullText("content")
	if len(value) > maxRecordBytes {
		f.Keep(service.Errorf(service.TooLarge, "a record is limited to %d bytes", maxRecordBytes).
			Because("too_many_bytes", "limit", maxRecordBytes).At("value"))
	}
	return h.write(q, &f, []byte(value))
}

func (h *recordHandlers) remove(q *middleware.Request) (any, error) {
	f := form.Of(q)
	if t, k := h.parseTableAndKey(&f, true); !f.Flag("force", false) && f.Err == nil {
		f.Keep(h.rollouts.CheckRemoval(t.Kind().Name, k))
	}
	return h.write(q, &f, nil)
}

// write stores value as the requested record, or deletes the record if value is nil.
func (h *recordHandlers) write(q *middleware.Request, f *form.Form, value []byte) (any, error) {
	t, k := h.parseTableAndKey(f, true)
	ref := records.Ref{Key: k, Revision: f.IntegerOrNil("revision"), Author: q.User}
	if f.Err != nil {
		return nil, f.Err
	}
	if err := checkConfirmed(h.namespaces, q, f); err != nil {
		return nil, err
	}
	revision, err := t.Write(q.Context(), ref, value)
	return map[string]int64{"revision": revision}, err
}
