// Package console implements the HTTP handlers for Pharos console features that span resource
// types: the overview, search, the event stream, bulk operations, find and replace, clients and
// change history.
package console

import (
	"net/http"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/console/live"
)

// Deps holds the dependencies of the handlers.
type Deps struct {
	Monitor *live.Monitor
	Auth    *auth.Service
	Guard   *middleware.Guard
	SetUp   func(*middleware.Request) bool // reports whether the caller may create the first administrator
	Closing <-chan struct{}                // closed when the server stops
	About   About
}

// About describes the server to the console. It is available before login.
type About struct {
	Version    string // Pharos version
	Nacos      string // the Nacos version that this server is compatible with
	Mode       string // deployment mode: standalone or cluster
	Function   string // function mode, which selects the modules: all, naming or config
	AuthSystem string // authentication system: nacos, ldap or oidc
	Dev        bool   // this is a development server, which is open by design
	SampleData bool   // the server runs the sample fleet
	DNS        bool   // the server responds to DNS queries
	ParamCheck bool   // the server validates the characters and lengths of names

	MaskKeys []string // the words that mark a key in a config as secret

	// Build returns the digest of the console files, or "" if they can change at any time. The
	// first call reads the files.
	Build func() string

	HasConfig, HasNaming bool // whether each module is enabled

	Port        int    // HTTP API port
	ContextPath string // "/nacos", or "" for the root
	MaxContent  int64  // maximum config length in characters
	MaxImport   int64  // maximum import archive size in bytes
}

// pageHandlers serves the overview, search, events and code samples.
type pageHandlers struct{ Deps }

// safeParams are the parameters of this package's routes whose values may be logged.
const safeParams = `
	account action addTags all app appName changedAfter client cluster clusterName denied desc enabled epoch force from health healthy host id ids
	instance instances ip items key keys kind kinds match metadata name namespaces node outdated policy port prefer query range removeTags reset
	secrets selection sender seq series setAppName setDesc setTags setType sourceDataId sourceGroupName sourceMd5 sourceNamespaceId state
	tags targetMd5 targetNamespaceId to topics type user value wait weight without`

// Routes returns the routes for the overview, search, events and code samples.
func Routes(d Deps) []middleware.Route {
	const get = http.MethodGet
	a := &pageHandlers{d}
	own := func(resource string) middleware.Access {
		r := middleware.Manage(middleware.Read, resource)
		r.Self = true
		return r
	}
	overview, events := own("console/overview"), own("console/events")
	return middleware.DeclareSafe(safeParams, dialect.ExtRows(middleware.Core, []middleware.Route{
		{Method: get, Path: "/capabilities", Access: middleware.Access{Class: middleware.Public}, Do: a.capabilities},
		{Method: get, Path: "/overview", Access: overview, Do: a.overview},
		{Method: get, Path: "/health-map", Access: overview, Do: a.healthMap},
		{Method: get, Path: "/pending", Access: overview, Do: a.countPending},
		{Method: get, Path: "/metrics", Access: overview, Holder: a.metricsHolder, Do: a.metrics},
		{Method: get, Path: "/marks", Access: overview, Do: a.chartAnnotations},
		{Method: get, Path: "/leader", Access: overview, Do: a.leaderStatus},
		{Method: get, Path: "/search", Access: overview, Do: a.search},
		{Method: get, Path: "/samples", Access: own("console/samples"), Do: a.samples},
		{Method: get, Path: "/events", Access: events, Session: middleware.Alone, Interrupted: middleware.TryAgain, Do: a.events},
		{Method: get, Path: "/changes", Access: events, Interrupted: middleware.TryAgain, Do: a.pollChanges},
	}))
}

// overview returns the state of everything that the caller may see.
func (h *pageHandlers) overview(q *middleware.Request) (any, error) {
	f := form.Of(q)
	viewer, err := limitToNamespaces(q.Viewer(), f.Text("namespaces"))
	if err != nil {
		return nil, err
	}
	return h.Monitor.Glance(q.Context(), viewer, f.Text("namespaceId"), f.Text("language"))
}

// healthMap returns the health of every service that the caller may see.
func (h *pageHandlers) healthMap(q *middleware.Request) (any, error) {
	f := form.Of(q)
	viewer, err := limitToNamespaces(q.Viewer(), f.Text("namespaces"))
	if err != nil {
		return nil, err
	}
	return h.Monitor.HealthMap(viewer, f.Text("namespaceId")), nil
}

// limitToNamespaces limits a viewer to a comma-separated list of namespace IDs.
func limitToNamespaces(viewer auth.Viewer, list string) (auth.Viewer, error) {
	const maxNamespaces = 100
	if strings.Count(list, ",") >= maxNamespaces {
		return viewer, service.Errorf(service.BadParam, "namespaces is limited to %d IDs", maxNamespaces).
			Because("too_many_items", "limit", maxNamespaces).At("namespaces")
	}
	return viewer.Within(strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })), nil
}

// countPending counts the firing alarms and the open change requests.
func (h *pageHandlers) countPending(q *middleware.Request) (any, error) {
	return h.Monitor.Pending(q.Viewer()), nil
}

// leaderStatus reports whether the cluster can accept writes.
func (h *pageHandlers) leaderStatus(*middleware.Request) (any, error) { return h.Monitor.Leader(), nil }

// chartRanges returns the time ranges that a chart can show, by name.
func chartRanges() map[string]time.Duration {
	return map[string]time.Duration{"15m": 15 * time.Minute, "1h": time.Hour, "6h": 6 * time.Hour, "24h": 24 * time.Hour}
}

// metricsHolder locates the node whose time series a request selects.
func (h *pageHandlers) metricsHolder(q *middleware.Request) (string, error) {
	return h.Monitor.FiguresHolder(q.Context(), q.Params.Get("node"))
}

// metrics returns this node's time series for the console's charts.
func (h *pageHandlers) metrics(q *middleware.Request) (any, error) {
	f := form.Of(q)
	span, ok := chartRanges()[f.Optional("range", "15m")]
	if !ok {
		f.Keep(service.Errorf(service.BadParam, "range must be 15m, 1h, 6h or 24h").Because("not_a_choice").At("range"))
	}
	names := service.Items(f.Text("series"))
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Monitor.Figures(q.Viewer(), span, names), nil
}

// chartAnnotations returns the releases and leader changes in a time range, by default the last 24
// hours.
func (h *pageHandlers) chartAnnotations(q *middleware.Request) (any, error) {
	f := form.Of(q)
	from, to := f.Moment("from"), f.Moment("to")
	if f.Err != nil {
		return nil, f.Err
	}
	if to.IsZero() {
		to = q.Arrived
	}
	if from.IsZero() {
		from = to.Add(-24 * time.Hour)
	}
	return h.Monitor.Marks(q.Context(), q.Viewer(), from, to)
}

// Search limits: the query length in bytes, and the number of results.
const (
	maxQueryBytes    = 100
	maxSearchResults = 200
)

// search searches everything that the caller may see.
func (h *pageHandlers) search(q *middleware.Request) (any, error) {
	f := form.Of(q)
	text := strings.ToLower(strings.TrimSpace(f.FullText("q")))
	s := live.Query{Text: text, Kinds: service.Items(f.Text("kinds")), Namespace: f.TenantFilter(), Prefer: f.Text("prefer")}
	limit := f.Limit(maxSearchResults)
	if len(text) > maxQueryBytes {
		f.Keep(service.Errorf(service.BadParam, "q is longer than %d bytes", maxQueryBytes).Because("too_many_bytes", "limit", maxQueryBytes).At("q"))
	}
	if f.Err != nil {
		return nil, f.Err
	}
	hits, more, err := h.Monitor.Search(q.Context(), q.Viewer(), s, limit)
	return searchResult{Items: hits, Truncated: more}, err
}

type searchResult struct {
	Items     []live.Hit `json:"items"`
	Truncated bool       `json:"truncated"`
}
