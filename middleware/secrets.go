package middleware

import (
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/audit"
)

// Reveals reports whether the caller may see the secrets of r unmasked. The caller needs permission
// for action on r if authorization is enforced for the request. On the console port, while the
// console requires a login, the caller must always be an authenticated user with that permission,
// even on client routes that otherwise need no authentication.
func (q *Request) Reveals(r auth.Resource, action auth.Action) bool {
	if q.onGuardedConsole {
		return q.guard != nil && q.User != "" && q.guard.opts.Auth.Authorize(q.User, r, action) == nil
	}
	return q.Allows(r, action)
}

// MayManage reports whether the management endpoints would let the caller perform action on r.
// Unlike [Request.Allows], it also applies their mode to a request for a client endpoint, which may
// be open while they are closed.
func (q *Request) MayManage(r auth.Resource, action auth.Action) bool {
	g := q.guard
	if g == nil { // The request has the server identity, or a peer forwarded it without its mode.
		return !q.FromPeer
	}
	if g.requestMode(q, q.configuredMode, &Access{Class: Management}) != Enforce {
		return true
	}
	return q.User != "" && g.opts.Auth.Authorize(q.User, r, action) == nil
}

// secretAccess lists the secrets of one config that a response reveals.
type secretAccess struct {
	resource auth.Resource
	paths    []string
}

// Shows records, for the audit log, that the response reveals the secrets at the given paths in
// config r. Consecutive calls for the same config, such as for several versions, share one audit
// record.
func (q *Request) Shows(r auth.Resource, paths []string) {
	if n := len(q.secretAccesses); n == 0 || q.secretAccesses[n-1].resource != r {
		q.secretAccesses = append(q.secretAccesses, secretAccess{resource: r})
	}
	last := &q.secretAccesses[len(q.secretAccesses)-1]
	last.paths = append(last.paths, paths...)
}

// auditRecord returns the audit record for the access. It contains the secrets' paths, but not
// their values.
func (a secretAccess) auditRecord(q *Request) audit.Record {
	slices.Sort(a.paths)
	return audit.Record{
		Time: q.Arrived, User: truncate(q.User), Address: q.Address(), Outcome: audit.Done,
		Method: truncate(q.Gin.Request.Method), Path: truncate(q.Gin.Request.URL.Path), Resource: RevealResource,
		Params: map[string]string{
			"namespaceId": service.NamespaceID(a.resource.Namespace), "groupName": a.resource.Group, "dataId": a.resource.Name,
			"shown": truncate(strings.Join(slices.Compact(a.paths), ", ")),
		},
	}
}
