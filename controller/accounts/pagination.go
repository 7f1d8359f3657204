package accounts

import (
	"slices"
	"strconv"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// parseSearchMode reports whether the request selects pattern matching (blur) or exact matching. A
// missing search parameter is an error, because no Nacos handler matches such a request.
func parseSearchMode(q *middleware.Request) (blur bool, err error) {
	switch q.Params.Get("search") {
	case "accurate":
		return false, nil
	case "blur":
		return true, nil
	default:
		return false, service.Errorf(service.Internal, "Parameter conditions \"search=accurate\" OR \"search=blur\" not met for actual request parameters: %s", formatParams(q))
	}
}

// formatParams formats the request parameters as Spring does in error messages. Parameters that are
// not declared safe are omitted.
func formatParams(q *middleware.Request) string {
	s := ""
	q.Params.Each(func(name, value string) {
		if !slices.Contains(q.Route.Safe, name) {
			return
		}
		if s != "" {
			s += ", "
		}
		s += name + "={" + value + "}"
	})
	return s
}

// paginate returns the page of rows that the pageNo and pageSize parameters select. It converts
// each row with view.
func paginate[T, V any](q *middleware.Request, rows []T, view func(T) V) (any, error) {
	f := form.Of(q)
	no, size := f.Declared("pageNo", "int"), f.Declared("pageSize", "int")
	if f.Err != nil {
		return nil, f.Err
	}
	n, err1 := strconv.ParseInt(no, 10, 32)
	per, err2 := strconv.ParseInt(size, 10, 32)
	if err1 != nil || err2 != nil || n <= 0 || per <= 0 {
		return nil, service.Errorf(service.BadParam, "pageNo and pageSize must be greater than zero").Because("too_small", "min", 1)
	}
	items := []V{}
	from, to := dialect.Window(len(rows), int(n), int(per))
	for _, x := range rows[from:to] {
		items = append(items, view(x))
	}
	return dialect.NewPage(len(rows), int(n), int(per), items), nil
}
