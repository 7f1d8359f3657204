// Package configs implements the HTTP config endpoints: the Nacos v1, v2 and v3 APIs, and the API
// of the Pharos console. routes.go maps each endpoint to its handler.
//
// The Nacos term "gray" means a canary version of a config. A beta version selects clients by
// address, and a tag version selects them by tag.
//
// The names of the response types are published as OpenAPI schema names, so renaming one changes
// the API reference.
package configs

import (
	"cmp"
	"log/slog"
	"net/http"
	"slices"

	"github.com/pharos-registry/pharos/controller/configs/longpoll"
	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/controller/park"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/apply"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/config/preview"
	"github.com/pharos-registry/pharos/service/governance/rollout"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/namespace"
)

// Deps holds the dependencies of the handlers.
type Deps struct {
	Config     *config.Service
	Listeners  *listeners.Service
	Namespaces *namespace.Service
	Peers      *peers.Nodes
	Previews   *preview.Service // adds the dry run to an import preview; may be nil
	Masker     *mask.Masker     // masks secrets in the console
	Lot        *park.Lot        // holds the connections of waiting long polls
	Log        *slog.Logger
	Queries    *usage.Queries // records config reads for dependency tracking

	NoParamCheck bool // disables the validation of names and lengths
}

// safeParams lists the parameters of this package's routes whose values may be logged.
const safeParams = `
	all appName baseMd5 beta betaIps changeMessage changedAfter choices clone configTags config_tags connections delType desc effect
	expect expectBetaIps expectGray export exportV2 facets force from grayMatchRuleExp grayName grayPriority grayRuleExp grayType
	grayVersion guard healthPort id ids import ip kind labels left line Listening-Configs logLevel logName maxAggrCount maxAggrSize maxSize
	md5 name nid path policy prune query quota right schema search seconds secrets show skipCheck state tag tags targetNamespaceId to track type types
	use user withStore`

// Routes returns the Nacos-compatible config routes.
func Routes(d Deps) []middleware.Route {
	return middleware.DeclareSafe(safeParams, slices.Concat(
		d.prepareRoutes(d.checkNames, markUnmasked(append(v1Routes(d), v2Routes(d)...))),
		d.prepareRoutes(d.checkNamesV3, dialect.V3Rows(middleware.Config, v3ConsoleRoutes(d))),
		d.prepareRoutes(d.checkNamesV3, dialect.ProgramRows(middleware.Config, markUnmasked(v3APIRoutes(d)))),
	))
}

// markUnmasked disables secret masking on routes for applications, which need the real values and
// may publish content they have read.
func markUnmasked(rows []middleware.Route) []middleware.Route {
	for i := range rows {
		rows[i].Unmasked = true
	}
	return rows
}

// prepareRoutes sets the module of each route and the body limit of POST routes. If validation is
// enabled and check is not nil, check runs before each handler, except for wildcard searches.
func (d Deps) prepareRoutes(check func(*middleware.Request) error, rows []middleware.Route) []middleware.Route {
	for i := range rows {
		if rows[i].Method == http.MethodPost {
			rows[i].MaxBody = cmp.Or(rows[i].MaxBody, d.Config.MaxBody())
		}
		rows[i].Module = middleware.Config
		if check != nil && !d.NoParamCheck {
			rows[i].Do = withValidation(check, rows[i].Do)
		}
	}
	return rows
}

// withValidation returns a handler that runs the check function before h. A wildcard search is not
// validated.
func withValidation(check func(*middleware.Request) error, h middleware.Handler) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		if q.Params.Get("search") != "blur" {
			if err := check(q); err != nil {
				return nil, err
			}
		}
		return h(q)
	}
}

// checkNames validates the namespace, data ID, group and IP parameters against the Nacos limits.
// The name of a stored config is always valid.
func (d Deps) checkNames(q *middleware.Request) error {
	return cmp.Or(form.CheckConfigNames(q, d.Config, q.Params.Get("group")), legal.IP(q.Params.Get("ip")))
}

// checkNamesV3 validates the namespace, data ID, IP, group and groupName parameters against the
// Nacos limits. The v3 console sends both group parameters.
func (d Deps) checkNamesV3(q *middleware.Request) error {
	return cmp.Or(d.checkNames(q), form.CheckConfigNames(q, d.Config, q.Params.Get("groupName")))
}

// Access rules for the SDK routes and the management routes.
//
//nolint:gochecknoglobals // read-only
var (
	clientRead  = middleware.Access{Class: middleware.Client, Action: middleware.Read, Resource: middleware.ConfigResource}
	clientWrite = middleware.Access{Class: middleware.Client, Action: middleware.Write, Resource: middleware.ConfigResource}
	clientEach  = middleware.Access{Class: middleware.Client, Action: middleware.Read, Resource: middleware.ConfigResource, Each: true}

	read               = middleware.Manage(middleware.Read, middleware.ConfigResource)
	write              = middleware.Manage(middleware.Write, middleware.ConfigResource)
	readWholeNamespace = middleware.Access{Class: middleware.Management, Action: middleware.Read, Resource: middleware.ConfigResource, Wide: true}
	readEach           = middleware.ManageEach(middleware.Read, middleware.ConfigResource)
	writeEach          = middleware.ManageEach(middleware.Write, middleware.ConfigResource)
	adminRead          = middleware.Manage(middleware.Read, "nacos/admin")
	adminWrite         = middleware.Manage(middleware.Write, "nacos/admin")
	listenerRead       = middleware.Manage(middleware.Read, "/v1/cs/listener")
	opsWrite           = middleware.Manage(middleware.Write, "/v1/cs/ops")
	metricsRead        = middleware.Manage(middleware.Read, "/v1/cs/metrics")
)

// v1Routes returns the routes under /v1/cs.
func v1Routes(d Deps) []middleware.Route {
	const get, post, put, del = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete
	c, h, ar, w, op, caps := &configAPI{d}, &historyAPI{d}, &archiveAPI{d}, &listenerAPI{d}, &opsAPI{d}, &capacityAPI{d}
	getVariants := []middleware.Variant{
		{Param: "show", Value: "all", Access: read},
		{Param: "search", Value: "accurate", Access: read},
		{Param: "search", Value: "blur", Access: read},
		{Param: "beta", Value: "true", Access: read},
		{Param: "export", Value: "true", Access: readEach},
		{Param: "exportV2", Value: "true", Access: readEach},
	}
	postVariants := []middleware.Variant{
		{Param: "import", Value: "true", Access: writeEach},
		{Param: "clone", Value: "true", Access: writeEach},
	}
	deleteVariants := []middleware.Variant{
		{Param: "delType", Value: "ids", Access: writeEach},
		{Param: "beta", Value: "true", Access: write},
	}
	getBy := dispatchByParam(
		c.get,
		paramHandler{"show", "all", c.getDetail},
		paramHandler{"search", "accurate", c.search},
		paramHandler{"search", "blur", c.search},
		paramHandler{"beta", "true", c.getBeta},
		paramHandler{"export", "true", ar.export(false)},
		paramHandler{"exportV2", "true", ar.export(true)},
	)
	postBy := dispatchByParam(c.publish, paramHandler{"import", "true", ar.importFile}, paramHandler{"clone", "true", ar.clone})
	deleteBy := dispatchByParam(c.remove, paramHandler{"delType", "ids", c.removeByIDs}, paramHandler{"beta", "true", c.stopBeta})
	historyBy := dispatchByParam(h.get, paramHandler{"search", "accurate", h.list})
	rows := []middleware.Route{
		{Method: get, Path: "/v1/cs/configs", Access: clientRead, Variants: getVariants, Short: true, Do: getBy},
		{Method: post, Path: "/v1/cs/configs", Access: clientWrite, Variants: postVariants, Do: postBy},
		{Method: del, Path: "/v1/cs/configs", Access: clientWrite, Variants: deleteVariants, Do: deleteBy},
		{Method: post, Path: "/v1/cs/configs/listener", Access: clientEach, Short: true, Interrupted: longpoll.Unchanged, Do: longpoll.New(d.Config, d.Lot)},
		{Method: get, Path: "/v1/cs/configs/listener", Access: read, Do: w.listByConfig},
		{Method: get, Path: "/v1/cs/configs/catalog", Access: read, Do: c.getMetadata},
		{Method: get, Path: "/v1/cs/listener", Access: listenerRead, Do: w.listByIP},
		{Method: get, Path: "/v1/cs/history", Access: read, Do: historyBy},
		{Method: get, Path: "/v1/cs/history/previous", Access: read, Do: h.previous},
		{Method: get, Path: "/v1/cs/history/configs", Access: readWholeNamespace, Do: c.listNamespace("tenant")},
		{Method: get, Path: "/v1/cs/capacity", Access: adminRead, Do: caps.get},
		{Method: post, Path: "/v1/cs/capacity", Access: adminWrite, Do: caps.set},
		{Method: get, Path: "/v1/cs/communication/configWatchers", Access: adminRead, OneNode: true, Do: w.listLocalByConfig},
		{Method: get, Path: "/v1/cs/communication/watcherConfigs", Access: adminRead, OneNode: true, Do: w.listLocalByIP},
		{Method: post, Path: "/v1/cs/ops/localCache", Access: opsWrite, OneNode: true, Do: op.reloadCache},
		{Method: put, Path: "/v1/cs/ops/log", Access: opsWrite, OneNode: true, Do: op.setLogLevel},
		{Method: get, Path: "/v1/cs/ops/derby", Access: adminRead, Do: op.derbyQuery},
		{Method: post, Path: "/v1/cs/ops/data/removal", Access: adminWrite, Do: op.derbyImport},
		{Method: get, Path: "/v1/cs/health", Access: middleware.Access{Class: middleware.Public}, OneNode: true, Do: op.health},
		{Method: get, Paths: []string{"/v1/cs/metrics/cluster", "/v1/cs/metrics/current"}, Access: metricsRead, OneNode: true, Do: clientMetrics("group")},
	}
	for i := range rows {
		rows[i].Dialect = dialect.V1cs
	}
	return rows
}

// v2Routes returns the routes under /v2/cs.
func v2Routes(d Deps) []middleware.Route {
	const get, post, del = http.MethodGet, http.MethodPost, http.MethodDelete
	c, h := &configAPI{d}, &historyAPI{d}
	return []middleware.Route{
		{Method: get, Path: "/v2/cs/config", Dialect: dialect.V2cs, Access: clientRead, Short: true, Do: c.getV2},
		{Method: post, Path: "/v2/cs/config", Dialect: dialect.V2cs, Access: clientWrite, Do: c.publishV2},
		{Method: del, Path: "/v2/cs/config", Dialect: dialect.V2cs, Access: clientWrite, Do: c.remove},
		{Method: get, Path: "/v2/cs/config/searchDetail", Dialect: dialect.V2csBare, Access: read, Do: c.searchContent},
		{Method: get, Path: "/v2/cs/history", Dialect: dialect.V2cs, Access: read, Do: h.get},
		{Method: get, Path: "/v2/cs/history/list", Dialect: dialect.V2cs, Access: read, Do: h.list},
		{Method: get, Path: "/v2/cs/history/detail", Dialect: dialect.V2cs, Access: read, Do: h.detail},
		{Method: get, Path: "/v2/cs/history/previous", Dialect: dialect.V2cs, Access: read, Do: h.previous},
		{Method: get, Path: "/v2/cs/history/configs", Dialect: dialect.V2cs, Access: readWholeNamespace, Do: c.listNamespace("namespaceId")},
	}
}

// v3ConsoleRoutes returns the config routes of the Nacos 3 console API.
func v3ConsoleRoutes(d Deps) []middleware.Route {
	const get, post, del = http.MethodGet, http.MethodPost, http.MethodDelete
	const cs, hist = "/v3/console/cs/config", "/v3/console/cs/history"
	c, h, ar, w := &configAPI{d}, &historyAPI{d}, &archiveAPI{d}, &listenerAPI{d}
	return []middleware.Route{
		{Method: get, Path: cs, Access: read, Do: c.getV3},
		{Method: post, Path: cs, Access: write, Do: c.publishV3},
		{Method: del, Path: cs, Access: write, Do: c.removeV3},
		{Method: del, Path: cs + "/batchDelete", Access: writeEach, Do: c.removeByIDsV3},
		{Method: get, Path: cs + "/list", Access: read, Do: c.searchV3},
		{Method: get, Path: cs + "/searchDetail", Access: read, Do: c.searchContentV3},
		{Method: get, Path: cs + "/beta", Access: read, Do: c.getBetaV3},
		{Method: del, Path: cs + "/beta", Access: write, Do: c.stopBetaV3},
		{Method: get, Path: cs + "/listener", Access: read, Do: w.listByConfigV3},
		{Method: get, Path: cs + "/listener/ip", Access: listenerRead, Do: w.listByIPV3},
		{Method: get, Path: cs + "/export2", Access: readEach, Do: ar.exportV3},
		{Method: post, Path: cs + "/import", Access: writeEach, Proposes: true, Action: "import", Progress: middleware.OnRequest, Do: ar.importV3},
		{Method: post, Path: cs + "/clone", Access: writeEach, Proposes: true, Action: "clone", Progress: middleware.OnRequest, Do: ar.cloneV3},

		{Method: get, Path: hist, Access: read, Do: h.getV3},
		{Method: get, Path: hist + "/list", Access: read, Do: h.listV3},
		{Method: get, Path: hist + "/previous", Access: read, Do: h.previousV3},
		{Method: get, Path: hist + "/configs", Access: readWholeNamespace, Do: c.listNamespaceV3},
	}
}

// v3APIRoutes returns the routes under /v3/client/cs and /v3/admin/cs.
func v3APIRoutes(d Deps) []middleware.Route {
	const get, post, put, del = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete
	const cs = "/v3/admin/cs/"
	c, h, ar, w, op, caps := &configAPI{d}, &historyAPI{d}, &archiveAPI{d}, &listenerAPI{d}, &opsAPI{d}, &capacityAPI{d}
	return []middleware.Route{
		{Method: get, Path: "/v3/client/cs/config", Dialect: dialect.V3Client, Access: clientRead, Short: true, Do: c.getForClientV3},

		{Method: get, Path: cs + "config", Access: read, Do: notFoundIfNil(c.getV3, "Config not exist, please publish Config first.")},
		{Method: post, Path: cs + "config", Access: write, Proposes: true, Action: "publish", Do: c.publishV3},
		{Method: del, Path: cs + "config", Access: write, Do: c.removeV3},
		{Method: put, Path: cs + "config/metadata", Access: write, Do: c.updateMetadata},
		{Method: del, Path: cs + "config/batch", Access: writeEach, Do: c.removeByIDsV3},
		{Method: get, Path: cs + "config/list", Access: read, Do: c.searchByNameOrContent},
		{Method: get, Path: cs + "config/beta", Access: read, Do: notFoundIfNil(withoutType(c.getBetaV3), "Config is not in beta.")},
		{Method: del, Path: cs + "config/beta", Access: write, Do: c.stopBetaV3},
		{Method: get, Path: cs + "config/gray", Access: read, Do: notFoundIfNil(c.getGray, "Config gray version not found.")},
		{Method: post, Path: cs + "config/gray", Access: write, Proposes: true, Action: "publish", Do: c.publishGray},
		{Method: del, Path: cs + "config/gray", Access: write, Do: c.removeGray},
		{Method: get, Path: cs + "config/export", Access: readEach, Do: ar.exportV3},
		{Method: post, Path: cs + "config/import", Access: writeEach, Do: ar.importAdmin},
		{Method: post, Path: cs + "config/clone", Access: writeEach, Do: ar.cloneAdmin},
		{Method: get, Path: cs + "config/listener", Access: read, Do: w.listByConfigV3},
		{Method: get, Path: cs + "listener", Access: listenerRead, Do: w.listByIPV3},

		{Method: get, Path: cs + "history", Access: read, Do: h.getV3},
		{Method: get, Path: cs + "history/list", Access: read, Do: h.listV3},
		{Method: get, Path: cs + "history/previous", Access: read, Do: h.previousV3},
		{Method: get, Path: cs + "history/configs", Access: readWholeNamespace, Do: c.listNamespaceV3},

		{Method: get, Path: cs + "capacity", Access: adminRead, Do: caps.getV3},
		{Method: post, Path: cs + "capacity", Access: adminWrite, Do: caps.setV3},
		{Method: get, Paths: []string{cs + "metrics/cluster", cs + "metrics/ip"}, Access: metricsRead, OneNode: true, Do: clientMetrics("groupName")},
		{Method: post, Path: cs + "ops/localCache", Access: opsWrite, OneNode: true, Do: dialect.Saying("Local cache updated from store successfully!", op.reloadCache)},
		{Method: put, Path: cs + "ops/log", Access: opsWrite, OneNode: true, Do: op.setLogLevelV3},
		{Method: get, Path: cs + "ops/derby", Access: adminRead, Do: dialect.Saying(derbyDisabledResult(), op.derbyQuery)},
		{Method: post, Path: cs + "ops/derby/import", Access: adminWrite, Do: dialect.Saying(derbyDisabledResult(), op.derbyImport)},
	}
}

// ConsoleRoutes returns the config routes of the Pharos console. guards may be nil.
func ConsoleRoutes(d Deps, guards *rollout.Configs, files *apply.Service) []middleware.Route {
	const get, post, del = http.MethodGet, http.MethodPost, http.MethodDelete
	d.Masker = d.Masker.ByKey() // the editor needs the settings of a secret block
	b, e, ar := &consoleReadAPI{d}, &consoleWriteAPI{d, guards, files}, &archiveAPI{d}
	reveal := middleware.Manage(middleware.Read, middleware.RevealResource)
	rows := []middleware.Route{
		{Method: get, Path: "/configs", Access: readEach, Do: b.listConfigs},
		{Method: get, Path: "/config", Access: read, Do: b.getConfig},
		{Method: get, Path: "/config/contents", Access: readEach, Do: b.getContents},
		{Method: del, Path: "/config", Access: write, Proposes: true, Action: "delete", Do: e.remove},
		{Method: post, Path: "/config/reveal", Access: reveal, Audited: true, Do: e.reveal},
		{Method: post, Path: "/config/publish", Access: write, Proposes: true, Action: "publish", Do: e.publish},
		{Method: post, Path: "/config/merge", Access: read, MaxBody: 2 * d.Config.MaxBody(), Do: e.mergeEdit},
		{Method: post, Path: "/config/restore", Access: write, Proposes: true, Action: "restore", Do: e.restore},
		{Method: post, Path: "/config/gray/promote", Access: write, Proposes: true, Action: "promote", Do: e.promote},
		{Method: post, Path: "/config/gray/widen", Access: write, Proposes: true, Action: "rollout-update", Do: e.updateRollout},
		{Method: get, Path: "/config/rollout", Access: read, Do: e.getRollout},
		{Method: get, Path: "/config/rollouts", Access: readEach, Do: e.listRollouts},
		{Method: del, Path: "/config/gray", Access: write, Proposes: true, Action: "rollout-abort", Do: e.removeGray},
		{Method: get, Path: "/config/versions", Access: read, Do: b.listVersions},
		{Method: get, Path: "/config/version", Access: read, Do: b.getVersion},
		{Method: get, Path: "/releases", Access: readEach, Do: b.listReleases},
		{Method: get, Path: "/recycle", Access: readEach, Do: b.listDeleted},
		{Method: get, Path: "/config/export", Access: readEach, Session: middleware.Alone, Do: ar.exportFiltered},
		{Method: post, Path: "/config/import/preview", Access: writeEach.OrProposer(), Unrecorded: true, Progress: middleware.OnRequest, Do: e.previewImport},
		{Method: post, Path: "/config/import", Access: writeEach, Progress: middleware.Unasked, Do: e.importFile},
		{Method: get, Path: "/compare", Access: readEach, Do: b.compare},

		{Method: get, Path: "/config/convergence", Access: read, Do: b.getConvergence},
		{Method: post, Path: "/config/gray/preview", Access: read, Do: b.previewGray},
		{Method: post, Path: "/config/repush", Access: write, Do: e.repush},
		{Method: get, Path: "/listeners", Access: readEach, Do: b.listListeners},
	}
	return middleware.DeclareSafe(safeParams, d.prepareRoutes(nil, dialect.ExtRows(middleware.Config, rows)))
}

// paramHandler is a handler that applies when a request parameter has a given value.
type paramHandler struct {
	name, value string
	do          middleware.Handler
}

// dispatchByParam returns a handler that calls the matching candidate, or fallback if none matches.
// It rejects a request that matches two candidates.
func dispatchByParam(fallback middleware.Handler, candidates ...paramHandler) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		var do middleware.Handler
		for i := range candidates {
			if q.Params.Get(candidates[i].name) != candidates[i].value {
				continue
			}
			if do != nil {
				return nil, &middleware.PageError{Status: http.StatusInternalServerError, Msg: "Ambiguous methods mapped for '" + q.HTTP().URL.Path + "'"}
			}
			do = candidates[i].do
		}
		if do == nil {
			do = fallback
		}
		return do(q)
	}
}
