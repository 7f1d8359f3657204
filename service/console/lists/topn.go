package lists

import "github.com/pharos-registry/pharos/service"

// topN retains the first n rows in sort order, so that a scan does not hold all rows in memory.
type topN[T any] struct {
	n       int
	compare func(a, b T) int

	rows      []T
	truncated bool // rows has been truncated, so its first n elements are sorted
}

func (t *topN[T]) add(row T) {
	if t.n <= 0 || (t.truncated && t.compare(row, t.rows[t.n-1]) > 0) {
		return
	}
	t.rows = append(t.rows, row)
	if len(t.rows)/2 > t.n {
		t.rows, t.truncated = service.Window(t.rows, 0, t.n, t.compare), true
	}
}

// rowsFrom returns the sorted rows from index start up to n.
func (t *topN[T]) rowsFrom(start int) []T { return service.Window(t.rows, start, t.n, t.compare) }
