package registry

import (
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/naming"
)

// newLookup returns a Route.Lookup function that reads the requested service with parseKey.
func newLookup(parseKey func(*form.Form) naming.Key) middleware.Lookup {
	return func(q *middleware.Request) (naming.Key, bool) {
		f := form.Of(q)
		k := parseKey(&f)
		return k, f.Err == nil
	}
}

// isHidden reports whether a service's intentions hide it from the caller's service lists.
func (d *Deps) isHidden(q *middleware.Request, k naming.Key) bool {
	return d.Intentions.Covers(k) && d.Intentions.Hides(k, q.Caller())
}
