package middleware

import (
	"crypto/rand"
	"errors"
	"log/slog"
	"net/http"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/audit"
	"github.com/pharos-registry/pharos/service/config"
)

// maxAudited limits the recorded value of one parameter, in bytes.
const maxAudited = 256

// Audit records the changes that people and jobs make by any route, logins to the console,
// looks at secrets, and calls that were denied. It goes around Authorize. If a record cannot be
// written, that is logged: the server must go on although the disk is full.
func Audit(l *audit.Log, log *slog.Logger) Middleware {
	write := func(r audit.Record) {
		if err := l.Append(r); err != nil {
			log.Error("failed to write the audit log", "error", err)
		}
	}
	return func(r *Route, next Handler) Handler {
		if r.Access.Class == Public && !r.Audited && !r.Login {
			return next
		}
		return func(q *Request) (any, error) {
			v, err := next(q)
			for _, seen := range q.looks {
				write(seen.record(q))
			}
			cause := saidNo(v, err)
			if refused := denial(cause); audited(r, q, refused) {
				rec := record(q, cause, refused)
				describe(l, q, &rec)
				write(rec)
			}
			return v, err
		}
	}
}

// acts reports whether calls of a route may be changes by a person or a job. Registrations and
// beats, which have a Tag, are not.
func acts(r *Route) bool {
	a := &r.Access
	return !r.DryRun && (r.Audited && a.Action != Read || a.Action == Write && (a.Class == Management || r.Module == Config || r.Tag == nil))
}

// Acting gives the writes of an authorized call its caller, for the timeline. It goes inside
// Audit and Authorize, and inside Forward: the node that makes a change records it.
func (g *Guard) Acting() Middleware {
	return func(r *Route, next Handler) Handler {
		if !acts(r) {
			return next
		}
		return func(q *Request) (any, error) {
			original := q.Gin.Request
			defer func() { q.Gin.Request = original }()
			q.act = &audit.Act{
				User: bounded(q.User), Address: bounded(q.Address()), Note: bounded(q.Params.Get("note")), ID: rand.Text(),
				Call:     bounded(original.Method + " " + original.URL.Path),
				Stranger: r.Access.Class == Client && q.User == "" && g.mode(&Access{Class: Management}) == Enforce,
			}
			q.Gin.Request = original.WithContext(audit.With(original.Context(), q.act))
			return next(q)
		}
	}
}

// describe completes a record by what its call has written, or reports a change that wrote nothing.
func describe(l *audit.Log, q *Request, rec *audit.Record) {
	if q.act == nil {
		return
	}
	before, after, wrote := q.act.Written()
	if rec.Before+rec.After == "" {
		rec.Before, rec.After = bounded(before), bounded(after)
	}
	if !wrote && rec.Outcome == audit.Done && q.Route.Access.Class != Client && !q.Route.Unrecorded {
		l.Called(rec, q.act)
	}
}

// audited reports whether a call gets a record.
func audited(r *Route, q *Request, refused bool) bool {
	a := q.access
	if a == nil {
		a = &r.Access
	}
	writes := a.Action == Write && (a.Class == Management || r.Module == Config || r.Tag == nil)
	return !q.anonymous && (refused || r.Audited || writes && !r.Login && !r.DryRun)
}

// Verdict is an answer that is a value but means a refusal, in an envelope that HTTP does
// not see.
type Verdict interface {
	// Verdict returns the HTTP status that matches the envelope, and its text.
	Verdict() (status int, msg string)
}

// saidNo returns the error of an answer, or the refusal that its value is; nil if there
// is none.
func saidNo(v any, err error) error {
	w, ok := v.(Verdict)
	if err != nil || !ok {
		return err
	}
	if status, msg := w.Verdict(); status/100 != 2 {
		return &PageError{Status: status, Msg: msg}
	}
	return nil
}

// errorText returns the text of an error for the caller.
func errorText(err error) string {
	if p, ok := errors.AsType[*PageError](err); ok {
		return p.Msg
	}
	if e, ok := errors.AsType[*service.Error](err); ok {
		return e.Msg
	}
	return "internal error"
}

// denial reports whether an error means that the caller has no permission.
func denial(err error) bool {
	if p, ok := errors.AsType[*PageError](err); ok {
		return p.Status == http.StatusForbidden || p.Status == http.StatusUnauthorized
	}
	return service.Is(err, service.Unauthorized) || service.Is(err, service.Forbidden)
}

// bounded returns as much of a caller's text as is recorded.
func bounded(s string) string {
	if len(s) > maxAudited {
		return s[:maxAudited] + "…"
	}
	return strings.Clone(s)
}

func record(q *Request, err error, refused bool) audit.Record {
	r := audit.Record{
		Time: q.Arrived, User: bounded(q.User), Address: q.Address(), Outcome: audit.Done,
		Method: bounded(q.Gin.Request.Method), Path: bounded(q.Gin.Request.URL.Path), Resource: resourceOf(q),
		Params: map[string]string{}, Before: q.Before, After: q.After,
	}
	switch {
	case refused:
		r.Outcome, r.Error = audit.Denied, bounded(errorText(err))
	case err != nil:
		r.Outcome, r.Error = audit.Failed, bounded(errorText(err))
	}
	q.Params.Each(func(name, value string) {
		if name == "content" {
			value = "md5 " + config.Digest(value) + ", " + strconv.Itoa(len(value)) + " bytes"
		}
		if len(r.Params) < maxAuditedParams {
			r.Params[bounded(name)] = bounded(value)
		}
	})
	r.Redact(q.Route.Safe)
	return r
}

// maxAuditedParams limits how many parameters are recorded.
const maxAuditedParams = 50

// Secret reports whether the name of a parameter suggests a secret.
//
// Deprecated: a name does not show whether a value is secret. Use [Route.Safe].
func Secret(name string) bool {
	name = strings.ToLower(name)
	for _, s := range []string{"password", "token", "secret", "signature", "authorization", "code", "datakey"} {
		if strings.Contains(name, s) {
			return true
		}
	}
	return false
}

func resourceOf(q *Request) string {
	if q.access != nil {
		return q.access.Resource
	}
	return q.Route.Access.Resource
}
