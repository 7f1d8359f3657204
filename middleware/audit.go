package middleware

import (
	"crypto/rand"
	"errors"
	"log/slog"
	"net/http"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/mask"
)

// maxAuditValueBytes limits each client-supplied string in an audit record.
const maxAuditValueBytes = 256

// Audit returns a middleware that writes audit records for administrative changes, console logins,
// revealed secrets and denied requests. It must wrap Authorize. A failure to write a record is only
// logged, so that the server keeps serving when its disk is full.
func Audit(l *audit.Log, m *mask.Masker, log *slog.Logger) Middleware {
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
			for _, access := range q.secretAccesses {
				write(access.auditRecord(q))
			}
			cause := responseError(v, err)
			if denied := isDenial(cause); shouldAudit(r, q, denied) {
				rec := newAuditRecord(q, cause, denied)
				completeRecord(l, m, q, &rec)
				write(rec)
			}
			return v, err
		}
	}
}

// isAttributable reports whether r can make changes that are attributed to a user or a job. Dry
// runs are excluded. So are instance registrations and heartbeats, whose routes have a Tag.
func isAttributable(r *Route) bool {
	a := &r.Access
	auditedChange := r.Audited && a.Action != Read
	administrativeWrite := a.Action == Write && (a.Class == Management || r.Module == Config || r.Tag == nil)
	return !r.DryRun && (auditedChange || administrativeWrite)
}

// Acting returns a middleware that adds an audit.Act to the request context, so that the change
// history can attribute the request's writes to the caller. It must run inside Audit and Authorize,
// and inside Forward, because the node that makes a change records it.
func (g *Guard) Acting() Middleware {
	return func(r *Route, next Handler) Handler {
		if !isAttributable(r) {
			return next
		}
		return func(q *Request) (any, error) {
			original := q.Gin.Request
			defer func() { q.Gin.Request = original }()
			q.act = &audit.Act{
				User: truncate(q.User), Address: truncate(q.Address()), Note: truncate(q.Params.Get("note")), ID: rand.Text(),
				Call:     truncate(original.Method + " " + original.URL.Path),
				Stranger: r.Access.Class == Client && q.User == "" && g.requestMode(q, g.strictestMode(), &Access{Class: Management}) == Enforce,
			}
			q.Gin.Request = original.WithContext(audit.With(original.Context(), q.act))
			return next(q)
		}
	}
}

// completeRecord fills in rec's before and after states from the request's writes, unless the handler has
// set them. It then masks and truncates rec's values. It also passes a successful non-client request that
// recorded no writes to [audit.Log.Called], unless the route is marked Unrecorded.
func completeRecord(l *audit.Log, m *mask.Masker, q *Request, rec *audit.Record) {
	rec.Error = auditValue(m, "", rec.Error)
	for name, value := range rec.Params {
		rec.Params[name] = auditValue(m, name, value)
	}
	if q.act == nil {
		return
	}
	before, after, wrote := q.act.Written()
	if rec.Before+rec.After == "" {
		rec.Before, rec.After = auditValue(m, "", before), auditValue(m, "", after)
	}
	if !wrote && rec.Outcome == audit.Done && q.Route.Access.Class != Client && !q.Route.Unrecorded {
		l.Called(rec, q.act)
	}
}

// maxMaskedBytes limits the work of masking a value, which an unauthenticated caller can send.
const maxMaskedBytes = 8 << 10

// auditValue masks the secrets in a value's metadata, and truncates the value. It masks first, because a
// secret may not be recognized by its start alone. name is the parameter that has the value, or "".
func auditValue(m *mask.Masker, name, value string) string {
	if len(value) > maxMaskedBytes && mask.MayHaveMetadata(name, value) {
		return audit.Redacted
	}
	return truncate(m.HideMetadata(name, value).Shown)
}

// shouldAudit reports whether a request gets an audit record.
func shouldAudit(r *Route, q *Request, denied bool) bool {
	a := q.access
	if a == nil {
		a = &r.Access
	}
	switch {
	case q.anonymous: // a request without credentials to a WhoAmI route
		return false
	case q.relayed: // the receiving node writes the record
		return false
	case denied:
		return true
	case q.rate == rateExceeded: // a client that exceeds the rate limit must not flood the log
		return false
	case r.Audited:
		return true
	}
	// This excludes the instance registrations and heartbeats of clients, whose routes have a Tag.
	administrativeWrite := a.Action == Write && (a.Class == Management || r.Module == Config || r.Tag == nil)
	return administrativeWrite && !r.Login && !r.DryRun
}

// Verdict is implemented by response values that can report a failure in their body rather than in
// the HTTP status, and by errors whose message a Dialect defines. Audit uses it to record the real outcome.
type Verdict interface {
	// Verdict returns the equivalent HTTP status, and the message.
	Verdict() (status int, msg string)
}

// verdictError is an error that is also a Verdict.
type verdictError interface {
	error
	Verdict
}

// responseError returns err or, if v is a Verdict that reports a failure, that failure. It returns
// nil for a successful response.
func responseError(v any, err error) error {
	w, ok := v.(Verdict)
	if err != nil || !ok {
		return err
	}
	if status, msg := w.Verdict(); status/100 != 2 {
		return &PageError{Status: status, Msg: msg}
	}
	return nil
}

// errorText returns the client-facing message of err.
func errorText(err error) string {
	if p, ok := errors.AsType[*PageError](err); ok {
		return p.Msg
	}
	if b, ok := errors.AsType[*BareError](err); ok {
		return b.Msg
	}
	if v, ok := errors.AsType[verdictError](err); ok {
		_, msg := v.Verdict()
		return msg
	}
	return service.Text(err)
}

// DenialText describes a denial for the audit log: the client-facing message, followed by the reason
// for a failed login. It must not be sent to the client.
func DenialText(err error) string {
	reason := auth.FailureReason(err)
	if p, ok := errors.AsType[*PageError](err); ok {
		reason = p.reason
	}
	if reason == "" {
		return errorText(err)
	}
	return errorText(err) + " (" + reason + ")"
}

// isDenial reports whether err is an authentication or authorization failure.
func isDenial(err error) bool {
	if p, ok := errors.AsType[*PageError](err); ok {
		return p.Status == http.StatusForbidden || p.Status == http.StatusUnauthorized
	}
	return service.Is(err, service.Unauthorized) || service.Is(err, service.Forbidden)
}

// truncate returns a copy of s. If s is longer than maxAuditValueBytes, the copy is cut there and
// ends in an ellipsis. The copy does not keep the request body in memory.
func truncate(s string) string {
	if len(s) > maxAuditValueBytes {
		return s[:maxAuditValueBytes] + "…"
	}
	return strings.Clone(s)
}

// newAuditRecord returns a record that must pass through completeRecord before it is written.
func newAuditRecord(q *Request, err error, denied bool) audit.Record {
	r := audit.Record{
		Time: q.Arrived, User: truncate(q.User), Address: q.Address(), Outcome: audit.Done,
		Method: truncate(q.Gin.Request.Method), Path: truncate(q.Gin.Request.URL.Path), Resource: resourceOf(q),
		Params: map[string]string{}, Before: q.Before, After: q.After,
	}
	switch {
	case denied:
		r.Outcome, r.Error = audit.Denied, DenialText(err)
	case err != nil:
		r.Outcome, r.Error = audit.Failed, errorText(err)
	}
	q.Params.Each(func(name, value string) {
		if name == "content" {
			value = "md5 " + config.Digest(value) + ", " + strconv.Itoa(len(value)) + " bytes"
		}
		if len(r.Params) < maxAuditParams {
			r.Params[truncate(name)] = value
		}
	})
	if name := passwordLoginOf(q).user; denied && q.User == "" && name != "" && !auth.IsNamed(name) {
		r.Params["username"] = name // the name is unverified, so it must not become r.User
	}
	r.Redact(q.Route.Safe)
	return r
}

// maxAuditParams limits the number of parameters in an audit record.
const maxAuditParams = 50

func resourceOf(q *Request) string {
	if q.access != nil {
		return q.access.Resource
	}
	return q.Route.Access.Resource
}
