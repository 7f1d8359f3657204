package dialect

import (
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/peers"
)

// Page is one page of a list.
type Page[T any] struct {
	TotalCount     int64 `json:"totalCount"`
	PageNumber     int   `json:"pageNumber"`
	PagesAvailable int64 `json:"pagesAvailable"`
	PageItems      []T   `json:"pageItems"`
}

// NewPage returns the page that holds items. total is the length of the whole list.
func NewPage[T any](total, pageNo, size int, items []T) Page[T] {
	return Page[T]{int64(total), pageNo, int64((total + size - 1) / size), items}
}

// PageOf returns the page that holds rows, each converted with view. total is the length of the
// whole list.
func PageOf[R, T any](total int64, pageNo, size int, rows []R, view func(*R) T) Page[T] {
	items := make([]T, 0, len(rows))
	for i := range rows {
		items = append(items, view(&rows[i]))
	}
	return NewPage(int(total), pageNo, size, items)
}

// Window returns the index range [from, to) of a page. As in the Nacos console, page 0 and pages
// past the end are empty.
func Window(total, pageNo, size int) (from, to int) {
	n := int64(total)
	start := (int64(pageNo) - 1) * int64(size)
	end := start + int64(size)
	start, end = min(max(start, 0), n), min(max(end, 0), n)
	return int(start), int(max(start, end))
}

// Gathered is one page of a cluster-wide list, with the response status of each node.
type Gathered[T any] struct {
	Page[T]
	Nodes []peers.Answer `json:"nodes"`
}

// Gather sorts the rows collected from all nodes and returns the requested page. rowsPerNode is the
// number of rows requested from each node. Only that many rows of the merged list are used, because
// the list may have gaps beyond them.
func Gather[T any](all peers.Rows[T], rowsPerNode, pageNo, size int, compare func(a, b T) int, nodes []peers.Answer) Gathered[T] {
	from, to := Window(min(len(all.Rows), rowsPerNode), pageNo, size)
	shown := service.Window(all.Rows, from, to, compare)
	if shown == nil {
		shown = []T{}
	}
	return Gathered[T]{NewPage(all.Total, pageNo, size, shown), nodes}
}

// NotNull returns s, or an empty slice if s is nil, so that it is never encoded as null.
func NotNull(s []string) []string {
	if s == nil {
		return []string{}
	}
	return s
}
