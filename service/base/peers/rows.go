package peers

import "math"

// MaxRows limits the rows that one node contributes to a cluster-wide list, and therefore how deep
// that list can be paged.
const MaxRows = 10_000

// Rows holds the first rows of a list and the list's total length.
type Rows[T any] struct {
	Total int `json:"total"`
	Rows  []T `json:"rows"`
}

// Add adds the rows of another node.
func (r *Rows[T]) Add(more Rows[T]) {
	r.Total += more.Total
	r.Rows = append(r.Rows, more.Rows...)
}

// Need returns the per-node row limit for a page: how many leading rows each node must return so
// that the merged list contains that page. In a cluster, the result is at most MaxRows.
func (n *Nodes) Need(pageNo, size int) int {
	limit := int64(MaxRows)
	if n.members == nil {
		limit = math.MaxInt
	}
	return int(min(int64(pageNo)*int64(size), limit))
}

// Bounded clamps a row count requested by a peer to the range from 0 to MaxRows.
func Bounded(rows int) int { return min(max(rows, 0), MaxRows) }

// Self returns the address of this node.
func (n *Nodes) Self() string { return n.self }
