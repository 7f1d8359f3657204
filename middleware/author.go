package middleware

import "cmp"

// Author returns the author to record for a change, given the name that the request claims.
func (q *Request) Author(claimed string) string {
	if q.guard == nil { // a peer or a caller with the server identity
		return claimed
	}
	return q.guard.author(q.User, claimed, q.Guarded())
}

// Author returns the author to record for a change by a user that Admit returned, given the name
// that the call claims.
func (g *Guard) Author(a *Access, user, claimed string) string {
	return g.author(user, claimed, g.Viewer(a, user).User != nil)
}

func (g *Guard) author(user, claimed string, enforced bool) string {
	if g.opts.Dev && !enforced {
		return cmp.Or(claimed, user)
	}
	return g.opts.Auth.Author(user, claimed, enforced)
}
