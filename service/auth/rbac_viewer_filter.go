package auth

import (
	"slices"

	"github.com/pharos-registry/pharos/service"
)

// Within returns a Viewer for which Sees, Allows and SeesIn exclude all other namespaces. It filters
// a view and never adds a permission. An empty list removes the filter.
func (v Viewer) Within(namespaceIDs []string) Viewer {
	v.within = nil
	if len(namespaceIDs) > 0 {
		v.within = namespaceIDs
	}
	return v
}

// Namespaces returns the IDs that were passed to Within, or nil if the Viewer has no filter.
func (v Viewer) Namespaces() []string {
	return v.within
}

// includes reports whether a namespace passes the filter. "*" stands for all namespaces.
func (v Viewer) includes(namespace string) bool {
	return v.within == nil || (namespace != "*" && slices.Contains(v.within, service.NamespaceID(namespace)))
}
