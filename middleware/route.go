package middleware

import (
	"errors"
	"fmt"

	"github.com/pharos-registry/pharos/service/auth"
)

// Class is the kind of callers that a route is for, which decides what auth requires.
type Class uint8

// The classes. The zero value is refused at start, so that every new route needs a
// decision.
const (
	_ Class = iota
	// Public needs no login, whatever the mode of auth.
	Public
	// Client is for SDKs of any generation.
	Client
	// Management is for consoles and operators.
	Management
)

// Action is what a route does to its resource.
type Action uint8

// The actions.
const (
	_ Action = iota
	// Read changes nothing.
	Read
	// Write changes something.
	Write
)

// Callers are those who may call a route without a login, while nobody could log in as an
// administrator.
type Callers uint8

// The callers. The zero value keeps strangers out, so that a new route is closed unless its
// row opens it.
const (
	// Local are the callers on this machine: see Request.Local.
	Local Callers = iota
	// Anybody is every caller.
	Anybody
	// Nobody is no caller.
	Nobody
)

// Access is the permission that a route requires.
type Access struct {
	Class  Class
	Action Action
	// Resource is the resource of the permission: NamingResource or ConfigResource for
	// one that the request's parameters name, else a fixed resource such as
	// "console/users". It is empty if Class is Public.
	Resource string
	// Each is set if only the handler knows what a request touches: it calls Request.May
	// for each resource.
	Each bool
	// Self is set if every logged-in user may call the route for themselves: the handler
	// checks that.
	Self bool
	// Owners is set if the owner of any namespace gets to the handler without the permission. The
	// handler or its service asks Request.Viewer whether the caller owns what the request is about.
	Owners bool
	// Basic is set if callers may use HTTP Basic authentication, as Prometheus does.
	Basic bool
	// Discovery is set if the route registers or looks up instances as an SDK does: a permission
	// of the kind auth.Discovery is enough in place of NamingResource.
	Discovery bool
	// Early is who may call a route of Management until there is an administrator.
	Early Callers
	// Credentials is set if the route gives out or sets credentials. If authorization is off,
	// it is guarded as if nothing were set.
	Credentials bool

	// How a route with NamingResource or ConfigResource reads the parameters.
	Wide    bool // all services of the group, all configs of the namespace: no name is read
	Bare    bool // in a serviceName with a group the first part is the name
	NoGroup bool // groupName is not read: the group is in the name, or the default one
}

// Manage returns the access of a route for consoles and operators: the permission to do
// something to a resource.
func Manage(do Action, resource string) Access {
	return Access{Class: Management, Action: do, Resource: resource}
}

// ManageEach is Manage for a handler that asks for each resource: those that ids or a file
// name, or those in a list, may need different permissions.
func ManageEach(do Action, resource string) Access {
	a := Manage(do, resource)
	a.Each = true
	return a
}

// Open returns the access of a route that anybody may call until there is an administrator. Such
// a route gives out no credentials, makes the server dial nothing that the caller names, and
// changes only what the routes of Nacos 2 can change too.
func (a Access) Open() Access {
	a.Early = Anybody
	return a
}

// Closed returns the access of a route that nobody may call until there is an administrator.
func (a Access) Closed() Access {
	a.Early = Nobody
	return a
}

// Always returns the access of a route that stays guarded if authorization is off.
func (a Access) Always() Access {
	a.Credentials = true
	return a
}

// OrOwner returns the access of a route that owners may call too, for their namespaces.
func (a Access) OrOwner() Access {
	a.Owners = true
	return a
}

// BackupFiles is the resource of the files of backups, which have secrets that no other route answers.
const BackupFiles = "console/backups/file"

// Variant is the access of a route if a parameter has a certain value: Nacos
// distinguishes handlers of one path in that way.
type Variant struct {
	Param, Value string
	Access       Access
}

// access returns the access of a request of the route. If several variants match, which
// no handler answers, the first one counts.
func (r *Route) access(p *Params) *Access {
	for i := range r.Variants {
		if p.Get(r.Variants[i].Param) == r.Variants[i].Value {
			return &r.Variants[i].Access
		}
	}
	return &r.Access
}

// The resources that parameters name.
const (
	NamingResource = auth.Naming
	ConfigResource = auth.Config
	// RevealResource is a config that parameters name, and its secrets.
	RevealResource = auth.Reveal
)

// Module is the part of the server that a route belongs to. A function mode switches
// modules off.
type Module uint8

// The modules.
const (
	// Core is always on.
	Core Module = iota
	// Naming is service discovery.
	Naming
	// Config is the configuration centre.
	Config
)

// Tag returns what a write belongs to; the Distro middleware forwards it to the tag's owner.
type Tag func(*Request) string

// Route is a row of the route table.
type Route struct {
	Method   string   // or Any
	Path     string   // below the context path, in Gin's form
	Paths    []string // further paths, or all of them: see PerPath
	Dialect  Dialect
	Module   Module
	Access   Access
	Variants []Variant
	Gate     Middleware          // runs before the caller is authorized; nil: none
	Validate Middleware          // runs after the caller is authorized; nil: none
	Lookup   Lookup              // of a route that shows a client a service; nil: intentions do not apply
	Tag      Tag                 // nil: served by the node that receives it
	Copy     func(*Request) bool // reports whether this node may answer from its replica; nil: never
	MaxBody  int64               // bytes of a form body, if it may be larger than others
	Proposes bool                // it changes configs, and anything else only in their change set: it gets a twin that submits a draft
	Safe     []string            // parameters whose values may be logged; see DeclareSafe
	Audited  bool                // written to the audit log although it needs no permission
	Login    bool                // refused calls are written to the audit log
	WhoAmI   bool                // it returns the caller's identity; a caller without credentials does not count as denied
	Session  Use                 // whether the cookie of a console session authenticates the caller
	Ours     bool                // only the console of Pharos calls it: writes need its header
	Unmasked bool                // programs read configs by it, so secrets are hidden only on the console's port
	Stays    bool                // if its module is switched off it says so; other routes are unknown then
	Do       Handler

	// Action names the operation in previews, such as "publish". A route that has an Action gets a
	// second endpoint, ending in /dry-run, which returns a service.Preview and writes nothing.
	Action string
	// Unrecorded keeps the route's requests out of the change history, because they change nothing
	// that other users can see.
	Unrecorded bool
	// DryRun marks a /dry-run endpoint. It requires write permission, but is audited like a read.
	DryRun bool
}

// PerPath returns a copy of the row for each of its paths, with that one as Path. Middlewares,
// handlers and metrics see only these copies.
func (r *Route) PerPath() []Route {
	paths := r.Paths
	if r.Path != "" || len(paths) == 0 {
		paths = append([]string{r.Path}, paths...)
	}
	rows := make([]Route, len(paths))
	for i, path := range paths {
		rows[i] = *r
		rows[i].Path, rows[i].Paths = path, nil
	}
	return rows
}

// Below returns a function that makes the Paths of a row: the same ending below each base.
func Below(bases ...string) func(ending string) []string {
	return func(ending string) []string {
		paths := make([]string, len(bases))
		for i, base := range bases {
			paths[i] = base + ending
		}
		return paths
	}
}

// Use is how far the cookie of a console session authenticates calls of a route.
type Use uint8

// The uses. A browser sends the cookie with every request that any page causes, so by
// itself it is accepted only where nothing changes and such a page could not read the
// answer.
const (
	// Ignored does not accept the cookie.
	Ignored Use = iota
	// WithHeader accepts the cookie together with the console's header, which no page of
	// another origin can send.
	WithHeader
	// Alone accepts the cookie by itself, for calls in which a browser cannot send a header.
	Alone
)

// Any is the Method of a route that answers every verb.
const Any = "ANY"

// ErrNoAccess is returned for a route without a declared access.
var ErrNoAccess = errors.New("no access declared")

// Check returns an error for an invalid row.
func (r *Route) Check() error {
	if !r.Access.declared() {
		return fmt.Errorf("%s %s: %w", r.Method, r.Path, ErrNoAccess)
	}
	for _, v := range r.Variants {
		if !v.Access.declared() || r.Access.Class == Public {
			return fmt.Errorf("%s %s with %s=%s: %w", r.Method, r.Path, v.Param, v.Value, ErrNoAccess)
		}
	}
	if r.Do == nil || r.Dialect == nil {
		return fmt.Errorf("%s %s: missing handler or dialect", r.Method, r.Path)
	}
	return nil
}

func (a Access) declared() bool {
	return a.Class == Public || a.Class != 0 && a.Action != 0 && a.Resource != ""
}
