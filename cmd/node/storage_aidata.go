package node

import (
	"context"
	"strconv"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
)

// checkAIData adds a finding if db holds data of the Nacos 3 AI registry other than MCP servers.
func checkAIData(ctx context.Context, db *persistence.DB, found *doctor.Findings) {
	if n, err := db.AIData(ctx); err == nil && n != (persistence.AIData{}) { // other checks report an outage
		found.Add("nacos_ai_data", "", "resources", strconv.FormatInt(n.Resources, 10), "configs", strconv.FormatInt(n.Configs, 10))
	}
}
