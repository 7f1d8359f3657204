package reliability

import (
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/naming"
)

func parseServiceKey(q *middleware.Request) (naming.Key, error) {
	f := form.Of(q)
	k := f.ServiceKey()
	f.Keep(legal.NamespaceID(k.Namespace))
	if strings.Count(f.Optional("serviceName", ""), "@@") > 1 {
		f.Keep(service.Errorf(service.BadParam, "serviceName must have the form NAME or GROUP@@NAME").
			Because("format", "example", "NAME, GROUP@@NAME").At("serviceName"))
	}
	return k, f.Err
}

func (h *handlers) report(q *middleware.Request) (any, error) {
	k, err := parseServiceKey(q)
	if err != nil {
		return nil, err
	}
	return h.SLA.Report(q.Context(), k), nil
}

func (h *handlers) listAvailability(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ns, search := f.Namespace(), f.Search("q")
	f.Keep(legal.NamespaceID(ns))
	pageNo, size := f.Page()
	if f.Err != nil {
		return nil, f.Err
	}
	b := h.SLA.Board(q.Context(), ns, search, q.Viewer())
	from, to := dialect.Window(len(b.Keys), pageNo, size)
	return struct {
		sla.Board
		dialect.Page[sla.Summary]
	}{b, dialect.NewPage(len(b.Keys), pageNo, size, h.SLA.Summaries(q.Context(), b.Keys[from:to]))}, nil
}

func (h *handlers) setObjective(q *middleware.Request) (any, error) {
	k, err := parseServiceKey(q)
	if err != nil {
		return nil, err
	}
	return true, h.SLA.SetObjective(q.Context(), k, func(o *sla.Objective) error {
		f, oldMinShare := form.Of(q), o.MinShare
		o.Target, o.Days, o.MinShare = f.Double("target", o.Target), f.Int("days", o.Days), f.Double("minShare", o.MinShare)
		o.Revision = int64(f.Int("revision", int(o.Revision)))
		if f.Err != nil {
			invalid := service.Errorf(service.BadParam, "target and minShare must be numbers, such as 99.9; days and revision must be integers")
			invalid.Params = service.ParamsOf(f.Err)
			return invalid
		}
		// For compatibility, changing minShare without passing atMinShare clears AtMinShare, which
		// selects a strict "less than" comparison.
		o.AtMinShare = o.AtMinShare && o.MinShare == oldMinShare
		if f.Text("atMinShare") != "" {
			o.AtMinShare = f.Strict("atMinShare")
		}
		return f.Err
	})
}

func (h *handlers) resetObjective(q *middleware.Request) (any, error) {
	k, err := parseServiceKey(q)
	if err != nil {
		return nil, err
	}
	return true, h.SLA.ResetObjective(q.Context(), k)
}
