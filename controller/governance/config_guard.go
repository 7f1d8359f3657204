package governance

import (
	"net/http"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/governance/rollout"
)

type guardHandlers struct {
	configs *config.Service
	guards  *rollout.Configs
}

// ConfigGuardRoutes returns the routes that control the guard of a config without writing the config.
func ConfigGuardRoutes(configs *config.Service, guards *rollout.Configs) []middleware.Route {
	h := &guardHandlers{configs, guards}
	read, write := middleware.Manage(middleware.Read, middleware.ConfigResource), middleware.Manage(middleware.Write, middleware.ConfigResource)
	return middleware.DeclareSafe("", dialect.ExtRows(middleware.Config, []middleware.Route{
		{Method: http.MethodPost, Path: "/config/rollout/halt", Access: write, Do: h.haltRollout},
		{Method: http.MethodGet, Path: "/config/repair", Access: read, Do: h.repair},
		{Method: http.MethodPost, Path: "/config/repair", Access: write, Do: h.repair},
	}))
}

// haltRollout pauses an automatic rollout, or ends the recovery after a rollback.
func (h *guardHandlers) haltRollout(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(h.configs)
	if err != nil {
		return nil, err
	}
	return true, h.guards.Halt(q.Context(), k)
}

// repairResult counts the addresses of the Java clients that a repair reaches.
type repairResult struct {
	Clients int `json:"clients"`
}

// repair makes Java clients apply the main version again. A GET request only counts them.
func (h *guardHandlers) repair(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(h.configs)
	if err != nil {
		return nil, err
	}
	n, err := h.guards.Repair(q.Context(), k, q.HTTP().Method != http.MethodPost)
	return repairResult{n}, err
}
