package system

import (
	"net/http"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
)

// unsupportedRoutes returns stubs for the Nacos 3 features that Pharos lacks: plugins, and the AI
// registry apart from MCPRoutes. Capability and list queries succeed, and all other requests are
// rejected and recorded for the doctor.
func unsupportedRoutes(seen *doctor.Unsupported) []middleware.Route {
	noAI := func(q *middleware.Request) (any, error) {
		seen.AI(q.ClientIP(), q.Header("User-Agent"))
		return nil, service.Errorf(service.Unsupported, "not supported: of the AI registry, Pharos serves only the MCP API of Nacos 3.0, and only if both naming and config are enabled")
	}
	noPlugins := unsupported(seen, "Pharos has no plugins")
	capabilities := map[string]any{ // of the HTTP client API, which has its own MCP endpoints
		"schemaVersion": 1, "capabilities": map[string]bool{"radV1": false, "mcp": false, "skill": false, "prompt": false, "agentSpec": false},
	}
	return dialect.V3Rows(middleware.Core, []middleware.Route{
		{Method: middleware.Any, Paths: []string{
			"/v3/console/ai/:kind", "/v3/console/ai/:kind/*any", "/v3/console/copilot/*any", "/v3/admin/ai/:kind", "/v3/admin/ai/:kind/*any",
		}, Access: publicAccess, Do: noAI},
		{Method: middleware.Any, Path: "/v3/client/ai/*any", Access: publicAccess, Do: stubPath("/capabilities", capabilities, noAI)},
		{Method: middleware.Any, Paths: []string{"/v3/console/plugin/*any", "/v3/admin/core/plugin/*any"}, Access: publicAccess, Do: stubPath("/list", []any{}, noPlugins)},
	})
}

// stubPath returns a handler that responds to a GET of path with v, and passes other requests to
// fallback. Gin does not allow a separate route under a wildcard.
func stubPath(path string, v any, fallback middleware.Handler) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		if q.Gin.Param("any") == path && q.HTTP().Method == http.MethodGet {
			return v, nil
		}
		return fallback(q)
	}
}

// unsupported returns a handler that records every request in seen, and rejects it as unsupported.
func unsupported(seen *doctor.Unsupported, reason string) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		seen.Request(q.ClientIP(), q.Header("User-Agent"), q.HTTP().Method+" "+q.HTTP().URL.Path)
		return nil, service.Errorf(service.Unsupported, "not supported: %s", reason)
	}
}
