package middleware

import (
	"errors"
	"fmt"

	"github.com/pharos-registry/pharos/service/auth"
)

// Class is the audience of a route. It selects the authorization mode that applies.
type Class uint8

// Route classes. Route.Check rejects the zero value, so every route must declare its class.
const (
	_ Class = iota
	// Public routes never require authentication.
	Public
	// Client routes serve SDKs of any version.
	Client
	// Management routes serve consoles and operators.
	Management
)

// Action is the kind of access that a route needs to its resource.
type Action uint8

// Route actions. The zero value is invalid, except on a Public route.
const (
	_ Action = iota
	// Read requires read permission.
	Read
	// Write requires write permission.
	Write
)

// Access is the permission that a route requires.
type Access struct {
	Class  Class
	Action Action
	// Resource is NamingResource, ConfigResource or RevealResource if the request's parameters name
	// the resource. Otherwise, it is a fixed resource such as "console/users". It is empty for a
	// Public route.
	Resource string
	// Each selects per-resource checks, for a route whose handler alone knows which resources a
	// request accesses. The handler must call Request.May for each of them.
	Each bool
	// Self indicates that any authenticated user may call the route for their own account. The
	// handler must enforce that restriction.
	Self bool
	// Owners lets the owner of any namespace reach the handler without the permission. The handler
	// or its service must then use Request.Viewer to check that the caller owns the affected
	// namespace.
	Owners bool
	// Basic allows HTTP Basic authentication, which Prometheus uses.
	Basic bool
	// Discovery marks an SDK route that registers or looks up instances. An auth.Discovery
	// permission is then accepted instead of one for NamingResource.
	Discovery bool
	// proposal marks a route that only previews a write or submits it as a change request. Its checks
	// for write permission then accept auth.Propose.
	proposal bool
	// NeedsLogin marks a route that changes accounts or returns secrets. It requires a login in every
	// mode, also before an administrator exists.
	NeedsLogin bool
	// Credentials marks a route that issues, sets or returns credentials. Such a route is protected
	// even on a development server, and even if authorization is off. Until an administrator exists,
	// it is limited to the callers that [Request.Local] accepts.
	Credentials bool

	// The following flags describe how the handler of a NamingResource or ConfigResource route
	// interprets its parameters, so that authorization checks the same resource.
	Wide    bool // wildcard: the request covers all of a group's services or a namespace's configs
	Bare    bool // no group prefix: in a serviceName "x@@y", "x" is the service name
	NoGroup bool // groupName is ignored: the group comes from serviceName, or is the default
}

// Manage returns the Access of a management route that requires permission for an action on
// resource.
func Manage(action Action, resource string) Access {
	return Access{Class: Management, Action: action, Resource: resource}
}

// ManageEach returns the Access of a management route whose handler checks the permission for each
// resource itself. Use it if the resources come from IDs, a file or a list, and can require
// different permissions.
func ManageEach(action Action, resource string) Access {
	a := Manage(action, resource)
	a.Each = true
	return a
}

// OrProposer returns a copy of the Access that also admits users who may only propose the write.
func (a Access) OrProposer() Access {
	a.proposal = true
	return a
}

// Closed returns a copy of the Access that requires a login in every mode.
func (a Access) Closed() Access {
	a.NeedsLogin = true
	return a
}

// Always returns a copy of the Access that stays protected when authorization is off.
func (a Access) Always() Access {
	a.Credentials = true
	return a
}

// OrOwner returns a copy of the Access that also admits namespace owners, for their own namespaces.
func (a Access) OrOwner() Access {
	a.Owners = true
	return a
}

// BackupFiles is the resource for backup files, which contain secrets that no other route returns.
const BackupFiles = "console/backups/file"

// Variant overrides a route's Access when a parameter has a given value. Nacos selects between
// handlers for the same path in this way.
type Variant struct {
	Param, Value string
	Access       Access
}

// accessFor returns the Access for a request with the parameters p. If several variants match,
// which no handler supports, the first one applies.
func (r *Route) accessFor(p *Params) *Access {
	for i := range r.Variants {
		if p.Get(r.Variants[i].Param) == r.Variants[i].Value {
			return &r.Variants[i].Access
		}
	}
	return &r.Access
}

// Resource kinds whose names come from the request's parameters.
const (
	NamingResource = auth.Naming
	ConfigResource = auth.Config
	// RevealResource requires permission for both the config and its secrets.
	RevealResource = auth.Reveal
)

// Module is the part of the server that a route belongs to. The function mode setting can disable a
// module.
type Module uint8

// Server modules.
const (
	// Core is always enabled.
	Core Module = iota
	// Naming is service discovery.
	Naming
	// Config is configuration management.
	Config
)

// Tag returns the sharding key of a write. The Distro middleware forwards the request to the key's
// owner, or serves it locally if the key is empty.
type Tag func(*Request) string

// Route is an entry in the route table. It declares an HTTP endpoint and the middleware behavior
// that applies to it.
type Route struct {
	Method   string   // an HTTP method, or Any
	Path     string   // relative to the context path, in Gin syntax
	Paths    []string // additional paths, or all paths if Path is empty; see PerPath
	Dialect  Dialect  // writes the response
	Module   Module
	Access   Access
	Variants []Variant
	Gate     Middleware          // optional precondition check; runs before authorization
	Validate Middleware          // optional parameter validation; runs after authorization
	Lookup   Lookup              // set on service lookups; if nil, intentions do not apply
	Tag      Tag                 // returns the sharding key; if nil, the request is never forwarded
	Copy     func(*Request) bool // optional; reports whether a non-owner may serve the request from its replica
	MaxBody  int64               // raises the form size limit for this route, in bytes
	Proposes bool                // adds an endpoint that submits a change request; all writes must fit in a change set
	Safe     []string            // parameters whose values may be logged; see DeclareSafe
	Audited  bool                // always audited, even if it is public or read-only
	Login    bool                // a login route, whose denied requests are audited
	WhoAmI   bool                // returns the caller's identity; missing credentials do not count as a denial
	Session  Use                 // whether the console's session cookie is accepted
	Ours     bool                // console-only route; writes require the X-Console header
	Unmasked bool                // applications read configs here, so secrets are masked only on the console port
	Stays    bool                // stays registered when its module is disabled, and reports that instead
	Do       Handler             // the route's handler

	// Action names the operation in previews, such as "publish". A route that has an Action gets a
	// second endpoint, ending in /dry-run, which returns a service.Preview and writes nothing.
	Action string
	// Progress is set if the route runs a long job; see StreamProgress. Its response body must be one line of JSON.
	Progress Streaming
	// Unrecorded keeps the route's requests out of the change history, because they change nothing
	// that other users can see.
	Unrecorded bool
	// DryRun marks a /dry-run endpoint. It requires write permission, but is audited like a read.
	DryRun bool
	// Heartbeat, if not nil, reports whether a request is a heartbeat, which is exempt from the
	// rate limit.
	Heartbeat func(*Request) bool
	// Holder is set if a request can name state that only one node holds, such as a bulk plan. It
	// returns the address of that node, to which the request is then relayed, or "" to serve the
	// request locally. The route's parameters must be in its path, its query or a form without files.
	Holder func(*Request) (string, error)
	// ListsDenials marks the route that lists would-be denials, so that a look at the list does not add to it.
	ListsDenials bool
	// OneNode marks a probe, or a route that describes or controls the node that receives the request.
	// A node that is not ready or is behind relays the requests of all other routes.
	OneNode bool
	// Short marks a frequent request that is normally answered from memory. It is served by the goroutine that
	// reads it, so its handler may wait, but must not compute for long.
	Short bool
	// Interrupted is set if Do can wait for a long time. It responds to a relayed request whose first
	// node shuts down meanwhile.
	Interrupted Handler
}

// PerPath expands the route into one copy per path, each with only Path set. Middlewares, handlers
// and metrics see only these copies.
func (r *Route) PerPath() []Route {
	paths := r.Paths
	if r.Path != "" || len(paths) == 0 {
		paths = append([]string{r.Path}, paths...)
	}
	routes := make([]Route, len(paths))
	for i, path := range paths {
		routes[i] = *r
		routes[i].Path, routes[i].Paths = path, nil
	}
	return routes
}

// OnOneNode sets OneNode in all routes, and returns them.
func OnOneNode(routes []Route) []Route {
	for i := range routes {
		routes[i].OneNode = true
	}
	return routes
}

// Below returns a function that builds Route.Paths by appending a suffix to each base path.
func Below(bases ...string) func(suffix string) []string {
	return func(suffix string) []string {
		paths := make([]string, len(bases))
		for i, base := range bases {
			paths[i] = base + suffix
		}
		return paths
	}
}

// Use is a route's policy for accepting the console's session cookie.
type Use uint8

// Session cookie policies. A browser attaches the cookie to requests from any page, so the cookie
// alone is accepted only on routes that change nothing and whose response a cross-origin page
// cannot read.
const (
	// Ignored never accepts the cookie.
	Ignored Use = iota
	// WithHeader accepts the cookie together with the X-Console header, which a cross-origin page
	// cannot send. A write must also come from the same origin.
	WithHeader
	// Alone accepts the cookie by itself, for requests to which a browser cannot add a header.
	Alone
)

// Any is the Method of a route that accepts every HTTP method.
const Any = "ANY"

// ErrNoAccess means that a route's Access is missing or incomplete.
var ErrNoAccess = errors.New("no access declared")

// Check returns an error if the route lacks a valid Access, a handler or a dialect.
func (r *Route) Check() error {
	if !r.Access.isDeclared() {
		return fmt.Errorf("%s %s: %w", r.Method, r.Path, ErrNoAccess)
	}
	for _, v := range r.Variants {
		if !v.Access.isDeclared() || r.Access.Class == Public {
			return fmt.Errorf("%s %s with %s=%s: %w", r.Method, r.Path, v.Param, v.Value, ErrNoAccess)
		}
	}
	if r.Do == nil || r.Dialect == nil {
		return fmt.Errorf("%s %s: missing handler or dialect", r.Method, r.Path)
	}
	return nil
}

func (a Access) isDeclared() bool {
	return a.Class == Public || (a.Class != 0 && a.Action != 0 && a.Resource != "")
}
