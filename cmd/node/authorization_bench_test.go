package node

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store"
)

// BenchmarkAuthorization measures the authorization overhead of hot-path requests that pass their
// token in the query. The overhead is the difference between the off and enforce results.
func BenchmarkAuthorization(b *testing.B) {
	db, err := persistence.Open(filepath.Join(b.TempDir(), "auth.db"))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = db.Close() })
	signer, err := auth.NewSigner("MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=", time.Hour)
	if err != nil {
		b.Fatal(err)
	}
	gin.SetMode(gin.ReleaseMode)
	log := slog.New(slog.DiscardHandler)
	a, err := auth.New(b.Context(), auth.Options{Store: store.Plain(db), Signer: signer, Log: log, Records: records.Store{Store: store.Plain(db), Log: log}})
	if err != nil {
		b.Fatal(err)
	}
	ctx := b.Context()
	for _, err := range []error{
		a.CreateUser(ctx, "u", "password"), a.AddRole(ctx, "r", "u"),
		a.AddPermission(ctx, "r", "other:*:*", "rw"), a.AddPermission(ctx, "r", "dev:*:naming/*", "rw"), a.AddPermission(ctx, "r", "dev:*:config/*", "rw"),
	} {
		if err != nil {
			b.Fatal(err)
		}
	}
	login, err := a.Login(ctx, "u", "password", "")
	if err != nil {
		b.Fatal(err)
	}
	scope := []auth.Permission{{Resource: "dev:*:naming/*", Action: "rw"}, {Resource: "dev:*:config/*", Action: "rw"}}
	named, _, err := a.CreateToken(ctx, "u", auth.NamedToken{Name: "app", Scope: scope}, time.Hour)
	if err != nil {
		b.Fatal(err)
	}
	const beat, config = "namespaceId=dev&serviceName=G%40%40orders&ip=192.0.2.1&port=8080&groupName=G&accessToken=", "dataId=app.yaml&group=G&tenant=dev&accessToken="
	for _, c := range []struct{ name, resource, query string }{
		{"beat", middleware.NamingResource, beat + login.Token},
		{"config", middleware.ConfigResource, config + login.Token},
		{"beat with a named token", middleware.NamingResource, beat + named},
		{"config with a named token", middleware.ConfigResource, config + named},
	} {
		for _, mode := range []middleware.Mode{middleware.Off, middleware.Enforce} {
			name := c.name + map[middleware.Mode]string{middleware.Off: "/off", middleware.Enforce: "/enforce"}[mode]
			g := middleware.NewGuard(middleware.GuardOptions{Auth: a, Client: mode, Management: mode, Log: log, Reg: prometheus.NewRegistry()})
			r := &middleware.Route{
				Access: middleware.Access{Class: middleware.Client, Action: middleware.Write, Resource: c.resource},
				Dialect: func(_ *middleware.Request, _ any, err error) { // a minimal response writer
					if err != nil {
						b.Error(err)
					}
				},
				Do: func(*middleware.Request) (any, error) { return nil, nil },
			}
			h := middleware.Serve(r, middleware.Chain(r, r.Do, middleware.BodyLimits{MaxForm: 1 << 20, MaxUpload: 1 << 20, Timeout: time.Second}.Parse(), g.Authorize()), nil)
			req := httptest.NewRequestWithContext(ctx, http.MethodPut, "/?"+c.query, http.NoBody)
			gc, _ := gin.CreateTestContext(httptest.NewRecorder())
			gc.Request = req
			b.Run(name, func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					h(gc)
				}
			})
		}
	}
}
