package node

import (
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/cmd/settings"
)

// benchWriter is an http.ResponseWriter that records the status and discards the body.
type benchWriter struct {
	h      http.Header
	status int
}

func (w *benchWriter) Header() http.Header { return w.h }

func (w *benchWriter) Write(b []byte) (int, error) { return len(b), nil }

func (w *benchWriter) WriteString(b string) (int, error) { return len(b), nil }

// SetReadDeadline lets http.ResponseController set deadlines without an error.
func (w *benchWriter) SetReadDeadline(time.Time) error { return nil }

func (w *benchWriter) WriteHeader(code int) { w.status = code }

// BenchmarkHot measures the most frequent requests without a socket. It covers routing, parsing,
// authorization in observe mode, the handler and response encoding.
func BenchmarkHot(b *testing.B) {
	set := settings.Default()
	inObserveMode(&set)
	set.Data.Dir = b.TempDir()
	set.Cluster.Standalone = true
	n, err := New(set, Options{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = n.Close() })
	do := func(b *testing.B, method, target, form string) {
		b.Helper()
		u, err := url.Parse(target)
		if err != nil {
			b.Fatal(err)
		}
		body := strings.NewReader("")
		w := &benchWriter{h: http.Header{}}
		r := &http.Request{
			Method: method, URL: u, RequestURI: target, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Host: "localhost", RemoteAddr: "192.0.2.1:4711",
			Header: http.Header{"User-Agent": {"Nacos-Java-Client:v1.4.6"}, "Client-Version": {"1.4.6"}},
		}
		if form != "" {
			r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			r.Body, r.ContentLength = io.NopCloser(body), int64(len(form))
		} else {
			r.Body = http.NoBody
		}
		if strings.Contains(target, "listener") {
			r.Header.Set("Long-Pulling-Timeout", "30000")
			r.Header.Set("Long-Pulling-Timeout-No-Hangup", "true")
		}
		b.ReportAllocs()
		for b.Loop() {
			body.Reset(form)
			clear(w.h)
			w.status = http.StatusOK
			n.api.ServeHTTP(w, r)
			if w.status != http.StatusOK {
				b.Fatalf("status %d", w.status)
			}
		}
	}
	const service = "serviceName=orders&ip=10.0.0.1&port=8000&ephemeral=true"
	const beat = "serviceName=DEFAULT_GROUP%40%40orders&ip=10.0.0.1&port=8000&namespaceId=public"
	b.Run("register", func(b *testing.B) { do(b, http.MethodPost, "/nacos/v1/ns/instance", service) })
	b.Run("beat/light", func(b *testing.B) { do(b, http.MethodPut, "/nacos/v1/ns/instance/beat?"+beat, "") })
	full := "/nacos/v1/ns/instance/beat?" + beat + "&beat=" + url.QueryEscape(
		`{"ip":"10.0.0.1","port":8000,"serviceName":"DEFAULT_GROUP@@orders","cluster":"DEFAULT","weight":1.0,"metadata":{}}`)
	b.Run("beat/full", func(b *testing.B) { do(b, http.MethodPut, full, "") })
	b.Run("beat/parsed", func(b *testing.B) { // without the ip parameter, the checksum shortcut does not apply
		do(b, http.MethodPut, strings.Replace(full, "&ip=10.0.0.1", "", 1), "")
	})
	b.Run("list", func(b *testing.B) {
		do(b, http.MethodGet, "/nacos/v1/ns/instance/list?serviceName=orders&healthyOnly=false", "")
	})
	b.Run("publish", func(b *testing.B) {
		do(b, http.MethodPost, "/nacos/v1/cs/configs", "dataId=app&group=DEFAULT_GROUP&content="+strings.Repeat("k=v;", 256))
	})
	b.Run("get", func(b *testing.B) { do(b, http.MethodGet, "/nacos/v1/cs/configs?dataId=app&group=DEFAULT_GROUP", "") })
	b.Run("listen", func(b *testing.B) {
		do(b, http.MethodPost, "/nacos/v1/cs/configs/listener", "Listening-Configs=app%02DEFAULT_GROUP%02bad%01")
	})
}
