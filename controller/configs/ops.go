package configs

import (
	"net/http"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// opsAPI handles the Nacos config maintenance endpoints.
type opsAPI struct{ Deps }

// clientMetrics returns the handler for client-side config metrics. It validates the parameters and
// returns an empty result, as Nacos does for 1.x SDKs. groupParam is the name of the group
// parameter.
func clientMetrics(groupParam string) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		f := form.Of(q)
		f.Declared("ip", "String")
		if f.Err != nil {
			return nil, f.Err
		}
		for _, name := range []string{"dataId", groupParam} {
			v, ok := q.Params.Lookup(name)
			if !ok {
				return nil, service.Errorf(service.BadParam, "invalid %s : null", name)
			}
			if strings.TrimSpace(v) == "" {
				return nil, service.Errorf(service.BadParam, "invalid %s : %s", name, v)
			}
		}
		return map[string]any{}, nil
	}
}

// reloadCache reloads the config cache from the database.
func (a *opsAPI) reloadCache(*middleware.Request) (any, error) {
	a.Config.Reload()
	return "200", nil
}

// setLogLevel does nothing, because Pharos does not have the Nacos log files. It responds as Nacos
// does for an unknown log name.
func (a *opsAPI) setLogLevel(q *middleware.Request) (any, error) {
	f := form.Of(q)
	f.Declared("logName", "String")
	f.Declared("logLevel", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	return "200", nil
}

func (a *opsAPI) setLogLevelV3(q *middleware.Request) (any, error) {
	_, err := a.setLogLevel(q)
	return "Log level updated successfully! Module: " + q.Params.Get("logName") + ", Log Level: " + q.Params.Get("logLevel"), err
}

// derbyDisabledResult returns the v3 rejection of a SQL request, as sent by Nacos with default
// settings. No Pharos setting enables these requests.
func derbyDisabledResult() dialect.Result {
	return dialect.Failed("Derby ops is disabled, please set `nacos.config.derby.ops.enabled=true` to enabled this feature.")
}

// derbyQuery rejects a SQL query, since Pharos never runs external SQL. It uses the message of a
// Nacos server that does not run on Derby.
func (a *opsAPI) derbyQuery(q *middleware.Request) (any, error) {
	f := form.Of(q)
	f.Declared("sql", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	return dialect.RestFail(http.StatusInternalServerError, "The current storage mode is not Derby"), nil
}

// derbyImport rejects the upload of a SQL dump.
func (a *opsAPI) derbyImport(q *middleware.Request) (any, error) {
	if !strings.HasPrefix(q.Header("Content-Type"), "multipart/") {
		return nil, service.Errorf(service.Internal, "Current request is not a multipart request")
	}
	r := dialect.RestFail(http.StatusInternalServerError, "Limited to embedded storage mode")
	r.Data = ""
	return r, nil
}

// health reports UP while the databases are reachable.
func (a *opsAPI) health(q *middleware.Request) (any, error) {
	return a.Config.Health(q.Context()), nil
}
