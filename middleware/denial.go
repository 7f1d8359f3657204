package middleware

import (
	"errors"
	"fmt"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// These response headers carry details for which Nacos response bodies have no field.
const (
	deniedHeader    = "Pharos-Denied"
	denialKeyHeader = "Pharos-Denial-Key" // only for package client; see client.Denial
	warningHeader   = "Pharos-Warning"
)

// May returns nil if the caller may perform action on r, or if authorization is not enforced.
// Handlers call it when the route cannot declare which resources a request accesses. A denial is
// counted and logged, and names r only if the caller can read it.
func (q *Request) May(r auth.Resource, action auth.Action) error {
	return q.checkPermission(r, action, false)
}

// MayRequested returns nil if the caller may perform action on r, or if authorization is not
// enforced. Use it if the namespace, group and name of r all come from the request. A denial is
// counted and logged, and always names r, because the caller already knows the name.
func (q *Request) MayRequested(r auth.Resource, action auth.Action) error {
	return q.checkPermission(r, action, true)
}

// checkPermission returns an error if the caller may not perform action on r and authorization is
// enforced. requested means that the request itself named r, so the error may name it too. It also
// records or clears the client's entry among the recent denials.
func (q *Request) checkPermission(r auth.Resource, action auth.Action, requested bool) error {
	if q.guard == nil {
		return nil
	}
	r = q.access.narrow(r)
	err := q.guard.opts.Auth.Authorize(q.User, r, q.access.required(action))
	if q.User != "" {
		q.checkedResource = true
		q.guard.opts.Auth.NoteRequest(q.User, r, q.access.required(action), q.channel(), outcomeOf(q.mode, err))
	}
	q.recordResourceCheck(r, action, err)
	if err == nil {
		return nil
	}
	err = q.guard.denyRequest(q, err)
	if page, ok := errors.AsType[*PageError](err); ok {
		page.Denial = q.guard.opts.Auth.DescribeDenial(q.User, r, action, requested)
	}
	return err
}

// describeRouteDenial adds the missing permission to err, a denial by Authorize. It repeats the
// permission check, so that allowed requests do not pay for the description.
func (g *Guard) describeRouteDenial(q *Request, err error) error {
	page, ok := errors.AsType[*PageError](err)
	if !ok || page.Code != service.Forbidden || q.User == "" {
		return err
	}
	action := authAction(q.access.Action)
	_ = eachResource(q, q.access, func(r auth.Resource) error { // stops at the first denied resource
		r = q.access.narrow(r)
		denied := g.opts.Auth.Authorize(q.User, r, q.access.required(action))
		if denied != nil {
			page.Denial = g.opts.Auth.DescribeDenial(q.User, r, action, true)
		}
		return denied
	})
	if q.access.Owners && page.Denial.Resource == "" {
		page.Denial.Message = "This operation requires an administrator or a namespace owner."
	}
	return err
}

// setDeniedHeader reports the missing permission or login in a response header if err is a denial. It returns err.
func (q *Request) setDeniedHeader(err error) error {
	switch page, ok := errors.AsType[*PageError](err); {
	case !ok:
	case page.Denial.Message != "":
		q.Gin.Writer.Header().Set(deniedHeader, escapeHeader(page.Denial.Message))
	case page.Code == service.Unauthorized && q.Header(commandLineHeader) == "":
		q.Gin.Writer.Header().Set(deniedHeader, loginAdvice)
	}
	return err
}

// withDenialKey returns a handler that tells the command line why next did not accept its credentials.
func withDenialKey(next Handler) Handler {
	return func(q *Request) (any, error) {
		v, err := next(q)
		if err == nil || q.Header(commandLineHeader) == "" {
			return v, err
		}
		key := credentialKey(err)
		if page, ok := errors.AsType[*PageError](err); ok {
			key = page.Key
		}
		if key != "" {
			q.Gin.Writer.Header().Set(denialKeyHeader, key)
		}
		return v, err
	}
}

// credentialKey returns the key of a failed authentication that a new login does not fix, or "".
func credentialKey(err error) string {
	switch {
	case errors.Is(err, auth.ErrPublicPassword):
		return "public_password"
	case auth.IsTokenEnded(err):
		return "token_ended"
	}
	return ""
}

// Warn adds a warning header to the response, unless text is empty. On routes that are not
// console-only, it does so only if the caller opts in with the X-Console header.
func (q *Request) Warn(text string) {
	if text != "" && FromConsole(q) {
		q.Advise(text)
	}
}

// Advise adds a warning header for any caller. It says what to do about an error whose body imitates Nacos.
func (q *Request) Advise(text string) { q.Gin.Writer.Header().Add(warningHeader, escapeHeader(text)) }

// escapeHeader percent-encodes the percent sign and all bytes that are not printable ASCII.
func escapeHeader(text string) string {
	var b strings.Builder
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' || c == '%' {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}
