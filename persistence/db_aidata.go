package persistence

import "context"

// AIData counts the data of the Nacos 3 AI registry that Pharos retains but does not serve
// through the AI API. MCP servers are served, so they are not counted.
type AIData struct {
	Resources int64 // rows of ai_resource, such as skills and prompts
	Configs   int64 // configs that describe agents
}

// AIData counts the data of the Nacos 3 AI registry, except MCP servers.
func (d *DB) AIData(ctx context.Context) (n AIData, err error) {
	s, err := d.querier(liveOnly)
	if err != nil {
		return n, err
	}
	// The group "agent" is omitted, because applications use that name too.
	const groups = "c.group_id = 'agent-version'"
	from, and := s.layout.configSource()
	if _, err = s.queryRow(ctx, "SELECT COUNT(*)"+from+and+groups, nil, &n.Configs); err == nil && s.layout.hasAIResource {
		_, err = s.queryRow(ctx, "SELECT COUNT(*) FROM ai_resource WHERE type <> 'mcp'", nil, &n.Resources)
	}
	return n, err
}
