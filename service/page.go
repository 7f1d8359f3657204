package service

import "slices"

// Window partially sorts rows and returns rows[from:to], which then holds the same rows as after a
// full sort. The bounds are clamped to the slice, and an empty range yields nil. The other rows are
// left in an unspecified order, so selecting one page of a large list is cheap. compare should
// define a total order, because the order of equal rows is unspecified.
func Window[T any](rows []T, from, to int, compare func(a, b T) int) []T {
	from, to = max(from, 0), min(to, len(rows))
	if from >= to {
		return nil
	}
	quickselect(rows, to, compare)
	quickselect(rows[:to], from, compare)
	slices.SortFunc(rows[from:to], compare)
	return rows[from:to]
}

// Tuning for quickselect: the length up to which a slice is simply sorted, the number of rows
// sampled to choose a pivot, and the number of partitioning passes before it falls back to sorting.
const (
	maxSortRows   = 128
	pivotSamples  = 31
	maxPartitions = 24
)

// quickselect reorders rows so that none of the first n rows sorts after any of the remaining rows.
func quickselect[T any](rows []T, n int, compare func(a, b T) int) {
	for range maxPartitions {
		if n <= 0 || n >= len(rows) {
			return
		}
		if len(rows) <= maxSortRows {
			break
		}
		low, high := partition(rows, choosePivot(rows, n, compare), compare)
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
func choosePivot[T any](rows []T, n int, compare func(a, b T) int) T {
	samples := make([]T, pivotSamples)
	for i := range samples {
		samples[i] = rows[i*(len(rows)-1)/(pivotSamples-1)]
	}
	slices.SortFunc(samples, compare)
	return samples[min(n*pivotSamples/len(rows)+1, pivotSamples-1)]
}

// partition moves the rows less than pivot to the front and the rows greater than pivot to the end.
// Afterward, rows[low:high] are equal to pivot.
func partition[T any](rows []T, pivot T, compare func(a, b T) int) (low, high int) {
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
