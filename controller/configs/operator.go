package configs

import (
	"net/http"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// operators answers requests about the server of configs.
type operators struct{ Deps }

// clientMetrics returns what the clients at an address report of a config. SDKs of 1.x
// report nothing. group is the parameter with the group.
func clientMetrics(group string) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		f := form.Of(q)
		f.Declared("ip", "String")
		if f.Err != nil {
			return nil, f.Err
		}
		for _, name := range []string{"dataId", group} {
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

// reload reloads the cache from the database.
func (a *operators) reload(*middleware.Request) (any, error) {
	a.Config.Reload()
	return "200", nil
}

// log answers as the reference does for an unknown log name: its log files do not exist
// here.
func (a *operators) log(q *middleware.Request) (any, error) {
	f := form.Of(q)
	f.Declared("logName", "String")
	f.Declared("logLevel", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	return "200", nil
}

func (a *operators) logV3(q *middleware.Request) (any, error) {
	_, err := a.log(q)
	return "Log level updated successfully! Module: " + q.Params.Get("logName") + ", Log Level: " + q.Params.Get("logLevel"), err
}

// noDerby returns the refusal of SQL in v3, that of a Nacos with its defaults. No setting
// lifts it here.
func noDerby() dialect.Result {
	return dialect.Failed("Derby ops is disabled, please set `nacos.config.derby.ops.enabled=true` to enabled this feature.")
}

// derby refuses SQL, which no storage here takes from outside, with the words
// of a reference that runs on another database.
func (a *operators) derby(q *middleware.Request) (any, error) {
	f := form.Of(q)
	f.Declared("sql", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	return dialect.RestFail(http.StatusInternalServerError, "The current storage mode is not Derby"), nil
}

// derbyImport refuses a dump of SQL.
func (a *operators) derbyImport(q *middleware.Request) (any, error) {
	if !strings.HasPrefix(q.Header("Content-Type"), "multipart/") {
		return nil, service.Errorf(service.Internal, "Current request is not a multipart request")
	}
	r := dialect.RestFail(http.StatusInternalServerError, "Limited to embedded storage mode")
	r.Data = ""
	return r, nil
}

// health reports UP while the databases answer.
func (a *operators) health(q *middleware.Request) (any, error) {
	return a.Config.Health(q.Context()), nil
}
