package dialect

import (
	"net/http"

	"github.com/pharos-registry/pharos/middleware"
)

// NoStore sets headers that disable caching and content type sniffing.
func NoStore(q *middleware.Request) {
	h := q.Gin.Writer.Header()
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
}

// V3 is the default v3 dialect. It writes the v2 envelope, and adds an error key for requests from
// the Pharos console.
func V3(q *middleware.Request, v any, err error) {
	NoStore(q)
	switch {
	case err != nil && middleware.FromConsole(q):
		writeKeyedError(q, err)
	case err != nil:
		writeV3Error(q, err)
	default:
		writeV3Value(q, v)
	}
}

func writeV3Value(q *middleware.Request, v any) {
	switch v := v.(type) {
	case middleware.Raw:
		writeRaw(q, &v)
	case *middleware.Raw:
		writeRaw(q, v)
	case Result: // already an envelope, with its own code or message
		writeJSON(q, http.StatusOK, v)
	default:
		writeJSON(q, http.StatusOK, Success(v))
	}
}

func writeV3Error(q *middleware.Request, err error) {
	if c, ok := as[*codedError](err); ok {
		writeJSON(q, c.Status, Result{c.Code, c.Text, c.msg})
		return
	}
	V2(q, nil, err)
}

// V3Auth is the dialect of the Nacos v3 auth API. Unlike V3, it writes errors as plain text, except
// to the Pharos console.
func V3Auth(q *middleware.Request, v any, err error) {
	NoStore(q)
	switch {
	case err == nil:
		writeV3Value(q, v)
	case middleware.FromConsole(q):
		writeKeyedError(q, err)
	default:
		V1Core(q, nil, err)
	}
}

// V3Login is the dialect of the v3 login endpoint. It writes a successful value without the
// envelope, as all Nacos versions do, and writes errors like V3Auth.
func V3Login(q *middleware.Request, v any, err error) {
	if err != nil {
		V3Auth(q, v, err)
		return
	}
	NoStore(q)
	writeValue(q, v)
}

// V3Bare is the dialect of v3 routes that write a successful value without the envelope. It writes
// errors like V3.
func V3Bare(q *middleware.Request, v any, err error) {
	if err != nil {
		V3(q, v, err)
		return
	}
	NoStore(q)
	writeValue(q, v)
}

// V3Rows applies the v3 defaults to routes, in place. It sets the module to m. Unless a route
// specifies otherwise, it uses the V3 dialect and accepts console sessions that send the console
// header. The routes stay registered if the module is disabled.
func V3Rows(m middleware.Module, rows []middleware.Route) []middleware.Route {
	for i := range rows {
		rows[i].Module, rows[i].Stays = m, true
		if rows[i].Session == middleware.Ignored {
			rows[i].Session = middleware.WithHeader
		}
		if rows[i].Dialect == nil {
			rows[i].Dialect = V3
		}
	}
	return rows
}

// V3Client is the dialect of the v3 client config endpoint. It writes errors like V1cs, because the
// Nacos controller lacks the annotation for v3 error handling.
func V3Client(q *middleware.Request, v any, err error) {
	switch {
	case err == nil:
		V3(q, v, nil)
	case !writeCommonError(q, err):
		writeV1csError(q, err)
	}
}

// ProgramRows applies the defaults of the v3 client and admin APIs to routes, in place. It sets the
// module to m and defaults the dialect to V3. These APIs do not mask secrets, so they do not accept
// console sessions.
func ProgramRows(m middleware.Module, rows []middleware.Route) []middleware.Route {
	for i := range V3Rows(m, rows) {
		rows[i].Session = middleware.Ignored
	}
	return rows
}

// Saying returns a handler that calls the given handler and replaces its successful result with the
// fixed value v.
func Saying(v any, handler middleware.Handler) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		_, err := handler(q)
		return v, err
	}
}

// ExtPath is the path prefix of the Pharos extension API, which the Pharos console uses.
const ExtPath = "/v3/console/ext"

// ExtRows returns the routes as part of the Pharos extension API: one route per path, prefixed with
// ExtPath and with the v3 defaults applied.
func ExtRows(m middleware.Module, rows []middleware.Route) []middleware.Route {
	var out []middleware.Route
	for i := range rows {
		for _, r := range rows[i].PerPath() {
			r.Path, r.Ours = ExtPath+r.Path, true
			out = append(out, r)
		}
	}
	return V3Rows(m, out)
}

// Unwrapped adapts a v1 handler to a newer dialect by removing the RestResult envelope from its
// value. A failed RestResult becomes a Result with the same code and message.
func Unwrapped(do middleware.Handler) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		v, err := do(q)
		r, ok := v.(RestResult)
		switch {
		case !ok:
			return v, err
		case r.Code != http.StatusOK:
			msg, _ := r.Data.(string)
			if r.Message != nil {
				msg = *r.Message
			}
			return Result{r.Code, msg, nil}, err
		}
		return r.Data, err
	}
}
