package registry

import (
	"cmp"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/naming"
)

// callerOf takes the address of the socket: a caller can put any in a header or a parameter.
func callerOf(q *middleware.Request) naming.Caller {
	return naming.Caller{Address: q.Address(), User: q.User, App: cmp.Or(q.Params.Get("app"), q.Header("App"), q.Header("Client-Appname"))}
}

// admit fails a client's form if the intentions of the service deny it.
func (d *Deps) admit(q *middleware.Request, f *form.Form, k naming.Key) {
	if f.Err == nil && d.Intentions.Covers(k) {
		f.Keep(d.Intentions.Admit(k, callerOf(q)))
	}
}

// hides reports whether the intentions of a service leave it out of a client's list.
func (d *Deps) hides(q *middleware.Request, k naming.Key) bool {
	return d.Intentions.Covers(k) && d.Intentions.Hides(k, callerOf(q))
}
