package dialect

import (
	"bytes"
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// V1 is the default v1 dialect. It writes a string or an error as plain text, except for a
// PageError, which becomes an error page. A middleware.Raw is sent as is, and any other value as
// JSON.
func V1(q *middleware.Request, v any, err error) {
	if err == nil {
		writeValue(q, v)
		return
	}
	if writeCommonError(q, err) {
		return
	}
	w, msg := Failure(err)
	if m, ok := as[*form.MissingError](err); ok {
		msg = "Parameter '" + m.Name + "' is missing"
	}
	if c, ok := as[*form.ConversionError](err); ok {
		msg = "caused: " + c.Error() + ";"
	}
	writeText(q, w.Status, msg)
}

// V1Core is the dialect of the Nacos v1 console, core and auth APIs. Unlike V1, it writes an error
// other than a 403 as "caused: ...;", and a missing parameter is a 500 error.
func V1Core(q *middleware.Request, v any, err error) {
	if err == nil {
		writeValue(q, v)
		return
	}
	if writeCommonError(q, err) {
		return
	}
	w, msg := Failure(err)
	if _, missing := as[*form.MissingError](err); missing {
		w.Status = http.StatusInternalServerError
	}
	if w.Status == http.StatusForbidden {
		writeText(q, w.Status, msg)
		return
	}
	msg = "caused: " + msg + ";"
	if w.Status == http.StatusInternalServerError {
		msg = html.EscapeString(msg)
	}
	writeText(q, w.Status, msg)
}

// V2Bare is the dialect of v2 routes that write a successful value without the envelope.
func V2Bare(q *middleware.Request, v any, err error) {
	if err == nil {
		writeValue(q, v)
		return
	}
	if writeCommonError(q, err) {
		return
	}
	_, msg := Failure(err)
	writeJSON(q, http.StatusInternalServerError, Result{http.StatusInternalServerError, html.EscapeString("caused: " + msg + ";"), nil})
}

// V2 is the default v2 dialect. It wraps values and errors in the envelope {code, message, data},
// except for a middleware.Raw, a PageError or a BareError.
func V2(q *middleware.Request, v any, err error) {
	if err != nil {
		if writeCommonError(q, err) {
			return
		}
		if c, ok := as[*form.ConversionError](err); ok {
			writeJSON(q, http.StatusInternalServerError, Result{WireOf(service.Internal).Code, c.Error(), nil})
			return
		}
		w, msg := Failure(err)
		writeJSON(q, w.Status, Result{w.Code, w.Text, msg})
		return
	}
	switch raw := v.(type) {
	case *middleware.Raw:
		writeRaw(q, raw)
	case middleware.Raw:
		writeRaw(q, &raw)
	default:
		writeJSON(q, http.StatusOK, Success(v))
	}
}

// V2Catalog is the dialect of the v2 catalog API. It wraps values in the v2 envelope but writes
// errors in the v1 format, because the Nacos controller lacks the annotation for v2 error handling.
func V2Catalog(q *middleware.Request, v any, err error) {
	if err != nil {
		V1(q, nil, err)
		return
	}
	V2(q, v, nil)
}

// writeValue writes v without an envelope.
func writeValue(q *middleware.Request, v any) {
	switch v := v.(type) {
	case *middleware.Raw:
		writeRaw(q, v)
	case middleware.Raw:
		writeRaw(q, &v)
	case string:
		writeText(q, http.StatusOK, v)
	default:
		writeJSON(q, http.StatusOK, v)
	}
}

// writeCommonError writes err if it is a PageError or a BareError, which most dialects write alike,
// and reports whether it did.
func writeCommonError(q *middleware.Request, err error) bool {
	if page, ok := as[*middleware.PageError](err); ok {
		writeErrorPage(q, page.Status, page.Msg)
		return true
	}
	bare, ok := as[*middleware.BareError](err)
	if ok {
		h := q.Gin.Writer.Header()
		h["Content-Type"] = nil // Nacos sends no content type
		for _, f := range noCacheHeaders {
			h[f.Name] = f.Value
		}
		q.Gin.Writer.WriteHeader(bare.Status)
		_, _ = q.Gin.Writer.WriteString(bare.Msg + "\r\n")
	}
	return ok
}

// noCacheHeaders holds the headers that disable caching of a response.
//
//nolint:gochecknoglobals // read-only
var noCacheHeaders = []middleware.Field{
	{Name: "Pragma", Value: []string{"no-cache"}},
	{Name: "Expires", Value: []string{"Thu, 01 Jan 1970 00:00:00 GMT"}},
	{Name: "Cache-Control", Value: []string{"no-cache,no-store"}},
}

// NoCache returns a new slice of the headers that disable caching, with room to append
// spareCapacity further headers.
func NoCache(spareCapacity int) []middleware.Field {
	return append(make([]middleware.Field, 0, len(noCacheHeaders)+spareCapacity), noCacheHeaders...)
}

// WantsHTML reports whether the Accept header lists text/html first, as browsers do.
func WantsHTML(q *middleware.Request) bool {
	return strings.HasPrefix(q.Header("Accept"), "text/html")
}

func writeText(q *middleware.Request, status int, s string) {
	ct := middleware.TextPlain
	w := q.Gin.Writer
	if WantsHTML(q) {
		ct = middleware.TextHTML
		setSandboxHeaders(w.Header())
	}
	w.Header()["Content-Type"] = ct
	w.WriteHeader(status)
	_, _ = w.WriteString(s)
}

func writeRaw(q *middleware.Request, r *middleware.Raw) {
	w := q.Gin.Writer
	h := w.Header()
	h["Content-Type"] = r.ContentType
	if len(r.ContentType) > 0 && strings.HasPrefix(r.ContentType[0], "text/html") {
		setSandboxHeaders(h)
	}
	for i := range r.Header {
		h[r.Header[i].Name] = r.Header[i].Value
	}
	if r.Length != nil {
		h["Content-Length"] = r.Length
	} else if n := len(r.Head) + len(r.Body) + len(r.Tail); n > 2048 { // net/http would use chunked encoding above this size
		h["Content-Length"] = []string{strconv.Itoa(n)}
	}
	if r.Status != 0 {
		w.WriteHeader(r.Status)
	}
	if len(r.Head) > 0 {
		_, _ = w.Write(r.Head)
	}
	_, _ = w.Write(r.Body)
	if len(r.Tail) > 0 {
		_, _ = w.Write(r.Tail)
	}
}

// setSandboxHeaders prevents a browser from running scripts in the response. Config content and
// names are untrusted client input.
func setSandboxHeaders(h http.Header) {
	h.Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; sandbox")
	h.Set("X-Content-Type-Options", "nosniff")
}

// JSON encodes v like Jackson: without HTML escaping or a trailing newline.
func JSON(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return nil, err
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), nil
}

func writeJSON(q *middleware.Request, status int, v any) {
	b, err := JSON(v)
	if err != nil { // only NaN can cause this in a handler's value
		writeText(q, http.StatusInternalServerError, "internal error")
		return
	}
	writeRaw(q, &middleware.Raw{Status: status, ContentType: middleware.JSON, Body: b})
}

// errorBody is the JSON error page of the servlet container that Nacos runs in.
type errorBody struct {
	Timestamp string `json:"timestamp"`
	Status    int    `json:"status"`
	Error     string `json:"error"`
	Message   string `json:"message"`
	Path      string `json:"path"`
}

func writeErrorPage(q *middleware.Request, status int, msg string) {
	if WantsHTML(q) {
		writeText(q, status, fmt.Sprintf("<html><body><h1>%d %s</h1><p>%s</p></body></html>", status, http.StatusText(status), html.EscapeString(msg)))
		return
	}
	writeJSON(q, status, newErrorBody(q, status, msg))
}

func newErrorBody(q *middleware.Request, status int, msg string) errorBody {
	path, _, _ := strings.Cut(q.HTTP().RequestURI, "?") // the path as the client sent it
	return errorBody{
		Timestamp: time.Now().UTC().Format("2006-01-02T15:04:05.000-07:00"),
		Status:    status,
		Error:     http.StatusText(status),
		Message:   msg,
		Path:      path,
	}
}
