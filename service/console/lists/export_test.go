package lists

import "github.com/pharos-registry/pharos/service/naming"

// CompareServices returns a function that orders services by a column and then by name. For an
// unknown column it orders by name only.
func CompareServices(n *naming.Service, column string) func(x, y *naming.View) int {
	compare := Availability{}.compare(column, nil)
	return func(x, y *naming.View) int { return compare(n.Brief(x.Key), n.Brief(y.Key)) }
}
