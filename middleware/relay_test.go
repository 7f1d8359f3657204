package middleware

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/gin-gonic/gin"

	"github.com/pharos-registry/pharos/middleware/conn"
)

// requestFromPeer returns a request as it arrives over an encrypted connection from a node on the
// same machine.
func requestFromPeer(t *testing.T, clientConn string) *http.Request {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "https://127.0.0.1:7848/", nil)
	r.RemoteAddr = "127.0.0.1:4000"
	r.Header.Set(headerEnvelope, clientConn)
	return r
}

func TestRelayedRequestKeepsItsClientConnection(t *testing.T) {
	type facts struct {
		address                   string
		local, https, consolePort bool
	}
	for _, c := range []struct {
		name   string
		change func(*http.Request)
		want   facts
	}{
		{"local", func(*http.Request) {}, facts{address: "127.0.0.1", local: true}},
		{"remote", func(r *http.Request) { r.RemoteAddr = "192.0.2.1:5" }, facts{address: "192.0.2.1"}},
		{"bare nginx", func(r *http.Request) { r.Proto = "HTTP/1.0" }, facts{address: "127.0.0.1"}},
		{"other host", func(r *http.Request) { r.Host = "example.com&host=localhost" }, facts{address: "127.0.0.1"}},
		{"unknown owner", func(r *http.Request) { *r = *r.WithContext(t.Context()) }, facts{address: "127.0.0.1"}},
		{"no host", func(r *http.Request) { r.Host = "" }, facts{address: "127.0.0.1"}},
		{"TLS", func(r *http.Request) { r.TLS = &tls.ConnectionState{} }, facts{address: "127.0.0.1", local: true, https: true}},
		{"console port", func(r *http.Request) { *r = *AtConsolePort(r) }, facts{address: "127.0.0.1", local: true, consolePort: true}},
	} {
		original := httptest.NewRequestWithContext(conn.WithOwner(t.Context(), conn.TrustedOwner), http.MethodGet, "http://localhost:8848/", nil)
		original.RemoteAddr = "127.0.0.1:5"
		c.change(original)
		e := envelope{clientConnOf(original), receipt{reason: forHolder}}
		e.owner = conn.RequestOwner(original.Context())
		restored, ok := openEnvelope(requestFromPeer(t, e.encode()))
		if !ok || reasonOf(restored.Context()) != forHolder {
			t.Fatalf("%s: the request was rejected, or is not marked as relayed", c.name)
		}
		q := Request{Gin: &gin.Context{Request: restored}}
		if got := (facts{q.Address(), q.Local(), q.IsHTTPS(), q.OnConsolePort()}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestRelayedRequestMustDescribeItsClientConnection(t *testing.T) {
	for _, header := range []string{
		"", "reason=holder&proto=HTTP/1.1", "reason=holder&remote=192.0.2.1:5", "remote=192.0.2.1:5&proto=HTTP/1.1",
		"reason=holder&remote=192.0.2.1:5&proto=HTTP/1.1&host=%",
	} {
		if _, ok := openEnvelope(requestFromPeer(t, header)); ok {
			t.Errorf("%q was accepted", header)
		}
	}
}
