package middleware

import (
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/audit"
	"github.com/pharos-registry/pharos/service/auth"
)

// Reveals is Allows for secrets. On the port of a console that needs a login, the routes for
// clients, which may need none, show them only to a user with the permission.
func (q *Request) Reveals(r auth.Resource, action auth.Action) bool {
	if q.veiled {
		return q.guard != nil && q.User != "" && q.guard.o.Auth.Authorize(q.User, r, action) == nil
	}
	return q.Allows(r, action)
}

// look is the secrets of one config that an answer has.
type look struct {
	at    auth.Resource
	paths []string
}

// Shows notes for the audit log that the answer has the secrets of a config at these paths.
// Versions of one config that follow each other are one look.
func (q *Request) Shows(r auth.Resource, paths []string) {
	if n := len(q.looks); n == 0 || q.looks[n-1].at != r {
		q.looks = append(q.looks, look{at: r})
	}
	last := &q.looks[len(q.looks)-1]
	last.paths = append(last.paths, paths...)
}

// record returns the record of a look, which has the keys but no value.
func (l look) record(q *Request) audit.Record {
	slices.Sort(l.paths)
	return audit.Record{
		Time: q.Arrived, User: bounded(q.User), Address: q.Address(), Outcome: audit.Done,
		Method: bounded(q.Gin.Request.Method), Path: bounded(q.Gin.Request.URL.Path), Resource: RevealResource,
		Params: map[string]string{
			"namespaceId": service.NamespaceID(l.at.Namespace), "groupName": l.at.Group, "dataId": l.at.Name,
			"shown": bounded(strings.Join(slices.Compact(l.paths), ", ")),
		},
	}
}
