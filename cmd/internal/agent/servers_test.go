package agent

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/cmd/nodetest"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// proxy returns a fixed response to all requests for the host "proxy".
type proxy struct {
	status int
	body   string
	others http.RoundTripper
}

func (p proxy) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Hostname() != "proxy" {
		return p.others.RoundTrip(r)
	}
	return &http.Response{StatusCode: p.status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(p.body))}, nil
}

func TestFailoverOnProxyResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := nodetest.Cluster(t, 1)
		node := lab.Nodes[0]
		node.Call("POST", "/v1/cs/configs", url.Values{"dataId": {"page"}, "group": {"DEFAULT_GROUP"}, "content": {"<html>mine</html>"}})
		f, err := parse(t, "servers: [proxy:80, "+node.Addr()+"]\nservices: [{name: web, ip: 10.0.0.1, port: 80}]\nconfigs: [{dataId: page, path: a}]", "/")
		st.Must(t, err)
		for _, p := range []proxy{
			{status: 404, body: "404 page not found"},
			{status: 404, body: `{"status":404,"error":"Not Found"}`},
			{status: 403, body: "access denied"},
			{status: 200, body: "<html>Welcome</html>"},
			{status: 200, body: `{"code":404}`},
			{status: 200},
		} {
			var logged bytes.Buffer
			log := slog.New(slog.NewTextHandler(&logged, nil))
			s, err := newServerPool(t.Context(), f, Options{Dial: dialer(lab), Log: log})
			st.Must(t, err)
			direct := s.http.Transport.(*http.Transport)
			t.Cleanup(direct.CloseIdleConnections)
			p.others = direct
			s.http.Transport = p
			passes := func(what string, err error) {
				t.Helper()
				if at := s.currentIndex.Swap(0); err != nil || at != 1 {
					t.Errorf("%s after %d %q: server %d, %v", what, p.status, p.body, at, err)
				}
			}
			s.currentIndex.Store(0)
			instance := newRegistrar(f, &f.Services[0], s, log)
			for _, what := range []string{"registration", "beat", "deregistration"} {
				_, err = instance.syncRegistration(t.Context(), what != "deregistration")
				passes(what, err)
			}
			configs, key := newConfigWatcher(f, s, log), f.key(&f.Configs[0])
			_, err = configs.fetch(t.Context())
			passes("content", err)
			st.Equal(t, "content", string(configs.contents[key]), "<html>mine</html>")
			passes("long poll", configs.listen(t.Context(), false))
			passes("names", s.call(t.Context(), requestTimeout, func(ctx context.Context, sdk client.SDK) error {
				_, err := sdk.ServiceNames(ctx, "public", "EMPTY")
				return err
			}))
			st.Equal(t, "warnings", strings.Count(logged.String(), "switching to the next server"), 1)

			key.DataID = "none"
			_, err = s.session.Load().clients[0].SDK().Content(t.Context(), key)
			st.Equal(t, "missing by the proxy", errors.Is(err, client.ErrNotFound), false)
			_, err = s.session.Load().clients[1].SDK().Content(t.Context(), key)
			st.Equal(t, "missing by the server", errors.Is(err, client.ErrNotFound), true)
		}
	})
}
