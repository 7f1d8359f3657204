package dialect

import (
	"html"
	"net/http"
	"strings"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// V1cs is the dialect of the Nacos v1 config API. Unlike V1, its default content type is JSON, an
// error lists all its causes, and a missing parameter is a 500 error.
func V1cs(q *middleware.Request, v any, err error) {
	if err != nil {
		v1csError(q, err)
		return
	}
	switch v := v.(type) {
	case *middleware.Raw:
		writeRaw(q, v)
	case middleware.Raw:
		writeRaw(q, &v)
	case string:
		csText(q, http.StatusOK, v)
	case nil:
		writeRaw(q, &middleware.Raw{ContentType: middleware.JSONUTF8})
	default:
		csJSON(q, http.StatusOK, v)
	}
}

func v1csError(q *middleware.Request, err error) {
	if page, ok := as[*middleware.PageError](err); ok {
		if WantsHTML(q) {
			errorPage(q, page.Status, page.Msg)
			return
		}
		csJSON(q, page.Status, pageOf(q, page.Status, page.Msg))
		return
	}
	if bare, ok := as[*middleware.BareError](err); ok {
		writeRaw(q, &middleware.Raw{Status: bare.Status, ContentType: middleware.JSONUTF8, Header: noCache, Body: []byte(bare.Msg + "\r\n")})
		return
	}
	if refused, ok := as[*restError](err); ok {
		csJSON(q, refused.status, refused.body)
		return
	}
	if absent, ok := as[*form.MissingError](err); ok {
		csText(q, http.StatusInternalServerError, html.EscapeString("caused: "+absent.Error()+";"))
		return
	}
	if typed, ok := as[*form.ConversionError](err); ok {
		csText(q, http.StatusBadRequest, "caused: "+typed.Error()+";caused: "+typed.Cause()+";")
		return
	}
	w, _ := Failure(err)
	msg := causes(err)
	if w.Status == http.StatusInternalServerError {
		msg = html.EscapeString(msg)
	}
	csText(q, w.Status, msg)
}

// formatCauses formats the chain of service errors in err. It omits other causes, which callers
// must not see.
func causes(err error) string {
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

// V2cs is the dialect of the Nacos v2 config API. Unlike V2, it sends HTML error pages to browsers.
func V2cs(q *middleware.Request, v any, err error) {
	if err == nil {
		V2(q, v, nil)
		return
	}
	if typed, ok := as[*form.ConversionError](err); ok {
		writeJSON(q, http.StatusInternalServerError, Result{WireOf(service.Internal).Code, typed.Error(), nil})
		return
	}
	if _, bare := as[*middleware.BareError](err); !bare && WantsHTML(q) {
		w, msg := Failure(err)
		errorPage(q, w.Status, msg)
		return
	}
	V2(q, v, err)
}

// V2csBare is like V2cs, but writes a successful value without the envelope.
func V2csBare(q *middleware.Request, v any, err error) {
	if err != nil {
		V2cs(q, v, err)
		return
	}
	writeJSON(q, http.StatusOK, v)
}

func csJSON(q *middleware.Request, status int, v any) {
	b, err := JSON(v)
	if err != nil {
		csText(q, http.StatusInternalServerError, "internal error")
		return
	}
	writeRaw(q, &middleware.Raw{Status: status, ContentType: middleware.JSONUTF8, Body: b})
}

// writeConfigText writes s with a content type derived from the first type in the Accept header.
// The body is the same for all types, except that it is HTML-escaped for a browser.
func csText(q *middleware.Request, status int, s string) {
	ct := middleware.TextPlain
	first, _, _ := strings.Cut(q.Header("Accept"), ",")
	first, _, _ = strings.Cut(first, ";")
	switch first = strings.TrimSpace(first); {
	case first == "application/json":
		ct = middleware.JSONUTF8
	case first == "text/html", strings.HasSuffix(first, "xml"):
		ct, s = middleware.TextHTML, html.EscapeString(html.UnescapeString(s))
	}
	writeRaw(q, &middleware.Raw{Status: status, ContentType: ct, Body: []byte(s)})
}
