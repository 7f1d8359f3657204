package catalog

import (
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/internal/mcp"
	"github.com/pharos-registry/pharos/service/naming"
)

// MCP is the MCP registry, which presents configs and services as MCP servers.
type MCP = mcp.Registry

// MCPRequest selects an MCP server on behalf of a caller.
type MCPRequest = mcp.Request

// NewMCP returns the MCP registry. Call it before the node serves requests.
func NewMCP(configs *config.Service, services *naming.Service) *MCP {
	return mcp.New(configs, services)
}
