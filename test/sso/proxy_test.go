package sso_test

import (
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/sso"
	"github.com/pharos-registry/pharos/test/support/server"
)

// Behind a proxy that rewrites Host, the redirect URI is wrong, and the log says how to fix it.
func TestRewrittenHostIsLogged(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "stops the server")
	s := server.Start(t, server.Options{Settings: settings(sso.Start(t), nil)})
	login := s.URL(routes + "/login?base=")
	b := newBrowser(t)
	b.get(login + s.URL("/"))
	b.get(login+"http://forwarded.example/nacos/", "X-Forwarded-Host", "forwarded.example")
	b.get(login+"https://other.example/", "Sec-Fetch-Site", "cross-site")
	for range 2 {
		if to := b.get(login + "http://reg.example:8080/nacos/"); strings.Contains(to, "reg.example") {
			t.Errorf("the redirect uses an address that no header confirms: %s", to)
		}
	}
	s.Stop()
	if log := s.Log(); strings.Count(log, "proxy_set_header Host $http_host;") != 1 || !strings.Contains(log, `"origin":"http://reg.example:8080"`) {
		t.Errorf("want one warning with the browser's address and the fix, got:\n%s", log)
	}
}
