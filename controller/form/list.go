package form

import (
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
)

// The default and maximum page size in the v3 API.
const (
	DefaultRows = 100
	MaxRows     = 500
)

// Page returns the 1-based page number and the page size of a v3 request. The size is capped at
// MaxRows.
func (f *Form) Page() (pageNo, size int) {
	pageNo, size = f.Integer("pageNo", 1), f.Integer("pageSize", DefaultRows)
	if pageNo < 1 {
		f.Keep(service.Errorf(service.BadParam, "Required parameter 'pageNo' should be positive integer, current is %d", pageNo).
			Because("too_small", "min", 1).At("pageNo"))
	}
	if size < 1 {
		f.Keep(service.Errorf(service.BadParam, "Required parameter 'pageSize' should be positive integer, current is %d", size).
			Because("too_small", "min", 1).At("pageSize"))
	}
	return pageNo, min(size, MaxRows)
}

// Limit returns the "limit" parameter of a cursor-paginated list, capped at maxRows.
func (f *Form) Limit(maxRows int) int {
	n := f.Integer("limit", min(maxRows, DefaultRows))
	if n < 1 {
		f.Keep(service.Errorf(service.BadParam, "limit must be greater than zero").Because("too_small", "min", 1).At("limit"))
	}
	return min(n, maxRows)
}

// Cursor returns the position at which a list continues, or 0 to start at the beginning.
func (f *Form) Cursor() int64 {
	if f.Optional("cursor", "") == "" {
		return 0
	}
	return f.Long("cursor")
}

// maxSearchBytes limits the length of a search string.
const maxSearchBytes = 256

// Search returns a matcher for the search string in parameter name.
func (f *Form) Search(name string) service.Search {
	v := f.Text(name)
	if len(v) > maxSearchBytes {
		f.Keep(service.Errorf(service.BadParam, "%s is longer than %d bytes", name, maxSearchBytes).
			Because("too_many_bytes", "limit", maxSearchBytes).At(name))
	}
	return service.SearchFor(v)
}

// AllNamespaces reports whether a list should cover all namespaces that the caller may read.
func (f *Form) AllNamespaces() bool { return f.Bool("all", false) }

// Order is a sort column and direction.
type Order struct {
	By         string // name of the sort column
	descending bool
}

// Order returns the requested sort order. The sort column must be in columns, and defaults to
// columns[0].
func (f *Form) Order(columns ...string) Order {
	o := Order{By: f.Optional("sort", columns[0]), descending: f.Text("order") == "desc"}
	if !slices.Contains(columns, o.By) {
		f.Keep(service.Errorf(service.BadParam, "sort must be one of %s", strings.Join(columns, ", ")).
			Because("one_of", "values", strings.Join(columns, ", ")).At("sort"))
	}
	return o
}

// Descending reports whether the order is descending.
func (o Order) Descending() bool { return o.descending }

// SplitList returns the trimmed, nonempty items of a comma-separated list.
func SplitList(list string) (items []string) {
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		if item != "" {
			items = append(items, item)
		}
	}
	return items
}
