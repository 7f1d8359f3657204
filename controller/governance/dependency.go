package governance

import (
	"encoding/json"
	"io"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/governance/catalog"
	"github.com/pharos-registry/pharos/service/governance/usage"
)

// usageReport returns the recorded dependencies for the requested namespace and number of days.
func (h *handlers) usageReport(q *middleware.Request, f *form.Form) (*usage.Report, error) {
	ns, days := parseNamespace(f), f.Integer("days", usage.DefaultDays)
	if days < 1 || days > usage.MaxDays {
		f.Keep(service.Errorf(service.BadParam, "days must be between 1 and %d", usage.MaxDays).
			Because("out_of_range", "min", 1, "max", usage.MaxDays).At("days"))
	}
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Usage.Report(q.Context(), ns, days, q.Viewer()), nil
}

func truncateRows[T any](all []T) peers.Rows[T] {
	return peers.Rows[T]{Total: len(all), Rows: all[:min(len(all), peers.MaxRows)]}
}

func (h *handlers) getDependencies(q *middleware.Request) (any, error) {
	f := form.Of(q)
	p := usage.OfService(parseServiceKey(&f))
	r, err := h.usageReport(q, &f)
	if err != nil {
		return nil, err
	}
	return struct {
		usage.Coverage

		UsedBy peers.Rows[usage.Edge]     `json:"usedBy"`
		Uses   peers.Rows[usage.Edge]     `json:"uses"`
		Impact peers.Rows[usage.Affected] `json:"impact"`
	}{
		r.Coverage,
		truncateRows(r.Where(func(e *usage.Edge) bool { return e.To == p })),
		truncateRows(r.Uses(p.Key())),
		truncateRows(r.Impact(p)),
	}, nil
}

func (h *handlers) getFindings(q *middleware.Request) (any, error) {
	f := form.Of(q)
	r, err := h.usageReport(q, &f)
	if err != nil {
		return nil, err
	}
	return struct {
		usage.Coverage

		Deprecated peers.Rows[catalog.Call]  `json:"deprecatedCalls"`
		Cycles     peers.Rows[[]usage.Party] `json:"cycles"`
		Unused     peers.Rows[usage.Party]   `json:"unused"`
	}{r.Coverage, truncateRows(h.Catalog.DeprecatedCalls(r.Edges)), truncateRows(r.Cycles()), truncateRows(h.Usage.Unused(r))}, nil
}

func (h *handlers) exportDependencies(q *middleware.Request) (any, error) {
	f := form.Of(q)
	format := parseFormat(&f, "dot")
	r, err := h.usageReport(q, &f)
	if err != nil {
		return nil, err
	}
	return dialect.Download(q, h.Log, "dependencies."+format, func(w io.Writer) error {
		if format == "dot" {
			_, err := w.Write(r.DOT())
			return err
		}
		return json.NewEncoder(w).Encode(r)
	})
}
