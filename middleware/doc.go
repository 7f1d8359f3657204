// Package middleware implements the steps that run around each HTTP handler: parameter parsing,
// auditing, authentication, authorization, forwarding to the owner node, and observability.
//
// Each endpoint is a [Route], which declares the permission that it requires and the steps that
// apply to it. A [Middleware] reads that declaration once, at startup, and wraps the route's
// [Handler]. Unlike an http.Handler, a Handler receives parsed parameters and returns a value or an
// error. Middlewares can inspect the result before the route's [Dialect] writes it.
//
// gRPC requests have no Route. They share the authorization and tracing code through [Call].
//
// Start with request.go and route.go, then read params.go, authorize.go and distro.go.
package middleware
