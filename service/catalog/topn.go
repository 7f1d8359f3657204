package catalog

import "github.com/pharos-registry/pharos/service"

// topN retains the first n rows in sort order, so that a scan does not hold all rows in memory.
type topN[T any] struct {
	n       int
	compare func(a, b T) int

	rows      []T
	truncated bool // rows has been truncated, so its first n elements are sorted
}

func (f *topN[T]) add(row T) {
	if f.n <= 0 || f.truncated && f.compare(row, f.rows[f.n-1]) > 0 {
		return
	}
	if f.rows = append(f.rows, row); len(f.rows)/2 > f.n {
		f.rows, f.truncated = service.Window(f.rows, 0, f.n, f.compare), true
	}
}

// rowsFrom returns the sorted rows from index start up to n.
func (f *topN[T]) rowsFrom(start int) []T { return service.Window(f.rows, start, f.n, f.compare) }
