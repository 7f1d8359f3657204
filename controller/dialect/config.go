package dialect

import (
	"html"
	"net/http"
	"strings"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// V1cs is the dialect of the Nacos v1 config API. It writes a string as text and any other value as
// JSON. Unlike in V1, an error lists all its causes, and a missing parameter is a 500 error.
func V1cs(q *middleware.Request, v any, err error) {
	if err != nil {
		writeV1csError(q, err)
		return
	}
	switch v := v.(type) {
	case *middleware.Raw:
		writeRaw(q, v)
	case middleware.Raw:
		writeRaw(q, &v)
	case string:
		writeConfigText(q, http.StatusOK, v)
	case nil:
		writeRaw(q, &middleware.Raw{ContentType: middleware.JSONUTF8})
	default:
		writeConfigJSON(q, http.StatusOK, v)
	}
}

func writeV1csError(q *middleware.Request, err error) {
	if page, ok := as[*middleware.PageError](err); ok {
		if WantsHTML(q) {
			writeErrorPage(q, page.Status, page.Msg)
			return
		}
		writeConfigJSON(q, page.Status, newErrorBody(q, page.Status, page.Msg))
		return
	}
	if bare, ok := as[*middleware.BareError](err); ok {
		writeRaw(q, &middleware.Raw{Status: bare.Status, ContentType: middleware.JSONUTF8, Header: noCacheHeaders, Body: []byte(bare.Msg + "\r\n")})
		return
	}
	if rest, ok := as[*restError](err); ok {
		writeConfigJSON(q, rest.status, rest.body)
		return
	}
	if missing, ok := as[*form.MissingError](err); ok {
		writeConfigText(q, http.StatusInternalServerError, html.EscapeString("caused: "+missing.Error()+";"))
		return
	}
	if conversion, ok := as[*form.ConversionError](err); ok {
		writeConfigText(q, http.StatusBadRequest, "caused: "+conversion.Error()+";caused: "+conversion.Cause()+";")
		return
	}
	w, _ := Failure(err)
	msg := formatCauses(err)
	if w.Status == http.StatusInternalServerError {
		msg = html.EscapeString(msg)
	}
	writeConfigText(q, w.Status, msg)
}

// formatCauses formats the chain of service errors in err. It omits other causes, which callers
// must not see.
func formatCauses(err error) string {
	var b strings.Builder
	for e, ok := as[*service.Error](err); ok; e, ok = e.Err.(*service.Error) { //nolint:errorlint // follow only the direct cause
		if e.Msg != "" {
			b.WriteString("caused: " + e.Msg + ";")
		}
	}
	if b.Len() == 0 {
		return "caused: internal error;"
	}
	return b.String()
}

// V2cs is the dialect of the Nacos v2 config API. It wraps values and errors in the envelope {code,
// message, data}, but sends most errors to browsers as HTML pages.
func V2cs(q *middleware.Request, v any, err error) {
	if err == nil {
		V2(q, v, nil)
		return
	}
	if conversion, ok := as[*form.ConversionError](err); ok {
		writeJSON(q, http.StatusInternalServerError, Result{WireOf(service.Internal).Code, conversion.Error(), nil})
		return
	}
	if _, bare := as[*middleware.BareError](err); !bare && WantsHTML(q) {
		w, msg := Failure(err)
		writeErrorPage(q, w.Status, msg)
		return
	}
	V2(q, v, err)
}

// V2csBare is a dialect of the Nacos v2 config API that writes a successful value as JSON without
// the envelope. It writes errors like V2cs.
func V2csBare(q *middleware.Request, v any, err error) {
	if err != nil {
		V2cs(q, v, err)
		return
	}
	writeJSON(q, http.StatusOK, v)
}

func writeConfigJSON(q *middleware.Request, status int, v any) {
	b, err := JSON(v)
	if err != nil {
		writeConfigText(q, http.StatusInternalServerError, "internal error")
		return
	}
	writeRaw(q, &middleware.Raw{Status: status, ContentType: middleware.JSONUTF8, Body: b})
}

// writeConfigText writes s with a content type derived from the first type in the Accept header.
// The body is HTML-escaped if that type is HTML or XML.
func writeConfigText(q *middleware.Request, status int, s string) {
	ct := middleware.TextPlain
	first, _, _ := strings.Cut(q.Header("Accept"), ",")
	first, _, _ = strings.Cut(first, ";")
	first = strings.TrimSpace(first)
	switch {
	case first == "application/json":
		ct = middleware.JSONUTF8
	case first == "text/html", strings.HasSuffix(first, "xml"):
		ct, s = middleware.TextHTML, html.EscapeString(html.UnescapeString(s))
	}
	writeRaw(q, &middleware.Raw{Status: status, ContentType: ct, Body: []byte(s)})
}
