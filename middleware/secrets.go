package middleware

import (
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/audit"
	"github.com/pharos-registry/pharos/service/auth"
)

// Reveals is like Allows, but decides whether secrets are shown unmasked. On the console port, if
// the console requires a login, it demands an authenticated user with the permission, even on
// client routes that otherwise need no authentication.
func (q *Request) Reveals(r auth.Resource, action auth.Action) bool {
	if q.veiled {
		return q.guard != nil && q.User != "" && q.guard.o.Auth.Authorize(q.User, r, action) == nil
	}
	return q.Allows(r, action)
}

// secretAccess lists the secrets of one config that a response reveals.
type look struct {
	at    auth.Resource
	paths []string
}

// Shows records, for the audit log, that the response reveals the secrets at the given paths in
// config r. Consecutive calls for the same config, such as for several versions, share one audit
// record.
func (q *Request) Shows(r auth.Resource, paths []string) {
	if n := len(q.looks); n == 0 || q.looks[n-1].at != r {
		q.looks = append(q.looks, look{at: r})
	}
	last := &q.looks[len(q.looks)-1]
	last.paths = append(last.paths, paths...)
}

// auditRecord returns the audit record for the access. It contains the secrets' paths, but not
// their values.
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
