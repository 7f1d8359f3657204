package service

import "slices"

// Window partially sorts rows and returns rows[from:to], which then holds the same rows as after a
// full sort. The other rows are left in an unspecified order, so selecting one page of a large list
// is cheap. compare should define a total order, because the order of equal rows is unspecified.
func Window[T any](rows []T, from, to int, compare func(a, b T) int) []T {
	from, to = max(from, 0), min(to, len(rows))
	if from >= to {
		return nil
	}
	part(rows, to, compare)
	part(rows[:to], from, compare)
	slices.SortFunc(rows[from:to], compare)
	return rows[from:to]
}

// Tuning for quickselect: the length up to which a slice is simply sorted, the number of rows
// sampled to choose a pivot, and the number of partitioning passes before it falls back to sorting.
const (
	fewRows = 128
	sampled = 31
	splits  = 24
)

// quickselect reorders rows so that none of the first n rows sorts after any of the remaining rows.
func part[T any](rows []T, n int, compare func(a, b T) int) {
	for range splits {
		if n <= 0 || n >= len(rows) {
			return
		}
		if len(rows) <= fewRows {
			break
		}
		low, high := split(rows, near(rows, n, compare), compare)
		switch {
		case n < low:
			rows = rows[:low]
		case n > high:
			rows, n = rows[high:], n-high
		default:
			return
		}
	}
	slices.SortFunc(rows, compare)
}

// choosePivot samples rows and returns one that probably sorts just after index n.
func near[T any](rows []T, n int, compare func(a, b T) int) T {
	some := make([]T, sampled)
	for i := range some {
		some[i] = rows[i*(len(rows)-1)/(sampled-1)]
	}
	slices.SortFunc(some, compare)
	return some[min(n*sampled/len(rows)+1, sampled-1)]
}

// partition moves the rows less than pivot to the front and the rows greater than pivot to the end.
// Afterward, rows[low:high] are equal to pivot.
func split[T any](rows []T, pivot T, compare func(a, b T) int) (low, high int) {
	high = len(rows)
	for i := 0; i < high; {
		switch c := compare(rows[i], pivot); {
		case c < 0:
			rows[i], rows[low] = rows[low], rows[i]
			low++
			i++
		case c > 0:
			high--
			rows[i], rows[high] = rows[high], rows[i]
		default:
			i++
		}
	}
	return low, high
}
