package form

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/console/bulk"
	"github.com/pharos-registry/pharos/service/namespace"
)

// ClientIP returns the address that the caller reports, or else its remote address. The address is
// used to select beta versions. Callers can forge it, so it must not be used for access control.
func ClientIP(q *middleware.Request) string { return q.ClientIP() }

// Agent returns the client's name and version.
func Agent(q *middleware.Request) string {
	if a := q.Header("User-Agent"); a != "" {
		return a
	}
	return q.Header("Client-Version")
}

// Author returns the author to record for a write. userParam is the name of the parameter in which
// the request can claim an author. Without that claim or an authenticated user, the "username"
// parameter counts as the claim, as in Nacos.
func Author(q *middleware.Request, userParam string) config.Author {
	claimed := q.Params.Get(userParam)
	if claimed == "" && q.User == "" {
		claimed = q.Params.Get("username")
	}
	return config.Author{User: q.Author(claimed), IP: ClientIP(q)}
}

// Signed returns the author of a console write, including the change note. No cryptographic
// signature is involved.
func Signed(q *middleware.Request) config.Author {
	author := Author(q, "srcUser")
	author.Note = parseNote(q)
	return author
}

func parseNote(q *middleware.Request) string { return strings.TrimSpace(q.Params.Get("note")) }

// Consent returns the confirmations and the note that accompany a console write.
func Consent(q *middleware.Request) namespace.Consent {
	return namespace.Consent{Confirmed: strings.Split(q.Params.Get("confirm"), ","), Note: parseNote(q)}
}

// Permit returns the permission check for configs that a request selects indirectly, by ID or in an
// uploaded file.
func Permit(q *middleware.Request, action auth.Action) config.Permit {
	return func(k config.Key) error { return q.May(config.Resource(k), action) }
}

// PermitRequested returns the permission check for configs that a request names directly. A denial
// includes the config's name.
func PermitRequested(q *middleware.Request, action auth.Action) config.Permit {
	return func(k config.Key) error { return q.MayRequested(config.Resource(k), action) }
}

// Secrets returns the viewer that masks secrets for the caller. Secrets that it shows are recorded
// in the audit log. Unless the request sets masked=always, nothing is masked if masking is disabled, or
// if the route is Unmasked and the request did not arrive on the console port.
func Secrets(q *middleware.Request, m *mask.Masker) mask.Viewer {
	masked := q.Params.Get("masked")
	if masked == "always" {
		return m.Viewer(q.Reveals, true).Forced()
	}
	if q.Route.Unmasked && !q.OnConsolePort() {
		m = nil
	}
	return m.Viewer(q.Reveals, masked == "true").Telling(q.Shows)
}

// Actor describes the caller for bulk operations on configs, instances and services.
func Actor(q *middleware.Request, m *mask.Masker) *bulk.Actor {
	return &bulk.Actor{
		User: q.User, By: Signed(q), Viewer: q.Viewer(), Secrets: Secrets(q, m),
		May: func(r auth.Resource, do auth.Action) error {
			err := q.May(r, do)
			if page, ok := errors.AsType[*middleware.PageError](err); ok {
				return service.Wrap(service.Forbidden, err, page.Detail())
			}
			return err
		},
	}
}

// maxJSONBytes limits a JSON request body. The routes that accept one need only small bodies.
const maxJSONBytes = 1 << 20

// ReadJSON decodes the request body into v. It ignores unknown fields, which other versions may
// send.
func ReadJSON(q *middleware.Request, v any) error {
	b, err := io.ReadAll(http.MaxBytesReader(q.Gin.Writer, q.HTTP().Body, maxJSONBytes))
	if err != nil {
		return service.Wrap(service.TooLarge, err, "failed to read the request body")
	}
	if len(b) == 0 {
		return service.Errorf(service.ParamMissing, "Required request body is missing")
	}
	if err := json.Unmarshal(b, v); err != nil {
		return service.Wrap(service.BadParam, err, "the request body is not valid JSON or has a field of the wrong type")
	}
	return nil
}

// HistoryContext returns the context for a request that reads config history. Only administrators
// see the history of a deleted namespace whose ID has been reused.
func HistoryContext(q *middleware.Request) context.Context {
	if q.Viewer().Admin() {
		return config.WithFullHistory(q.Context())
	}
	return q.Context()
}
