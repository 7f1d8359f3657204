package middleware

import (
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// channel returns how q arrived, for the record of what its account uses.
func (q *Request) channel() auth.Channel {
	return auth.Channel{
		Management: q.access.Class == Management,
		LongPoll:   q.access.Each && q.access.Class == Client && q.access.Resource == ConfigResource,
		Console:    q.Header(consoleHeader) == "1" || q.isBrowser(),
	}
}

func (c *Call) channel() auth.Channel {
	return auth.Channel{Management: c.Access.Class == Management, Connection: true}
}

// outcomeOf classifies the result of a permission check.
func outcomeOf(mode Mode, err error) auth.Outcome {
	switch {
	case err == nil:
		return auth.Allowed
	case mode == Observe:
		return auth.Observed
	}
	return auth.Denied
}

// noteMissingPermissions records the resources of q for which its authenticated caller lacks permission.
// err is the result of the route's check.
func (g *Guard) noteMissingPermissions(q *Request, err error) {
	if q.User == "" || !service.Is(err, service.Forbidden) {
		return
	}
	action, via := q.access.required(authAction(q.access.Action)), q.channel()
	_ = eachResource(q, q.access, func(r auth.Resource) error { // never fails
		r = q.access.narrow(r)
		g.opts.Auth.NoteRequest(q.User, r, action, via, outcomeOf(q.mode, g.opts.Auth.Authorize(q.User, r, action)))
		return nil
	})
}

// noteUnlisted records a successful request whose handler has filtered its result by the caller's
// permissions, instead of checking resources that the request names.
func (g *Guard) noteUnlisted(q *Request) {
	if (q.access.Each || q.access.Owners) && !q.checkedResource && q.User != "" {
		g.opts.Auth.NoteUnlisted(q.User, q.channel())
	}
}
