package rpc

import (
	"cmp"
	"context"

	"github.com/pharos-registry/pharos/controller/rpc/internal/wire"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/nacos3/mcp"
)

// moduleAI is the "module" label of an AI registry client's connection.
const moduleAI = "ai"

type mcpRequest struct {
	Head
	wire.MCP
}

func (r *mcpRequest) check(*limits) error     { return r.Validate() }
func (r *mcpRequest) resource() auth.Resource { return r.Resource() }

// MCPTypes returns the request types of the MCP registry.
func MCPTypes(registry *mcp.Registry) []Type {
	handle := func(ctx context.Context, c *Call, r *mcpRequest) (any, error) {
		q := r.Request(c.Conn.server.o.Guard.Viewer(&c.Type.Access, c.User))
		q.By, q.Lookup = config.Author{User: c.User, IP: cmp.Or(c.Conn.ClientIP, hostOf(c.Conn.Remote))}, c.checkIntentions
		fields, err := r.Execute(ctx, registry, q, c.Type.Name, c.Conn.ID)
		c.After = q.Saved
		if config.Transient(err) { // SDKs retry these errors
			return nil, convertDisconnected(c, err)
		}
		return fields, toRefusal(err, nil)
	}
	read := middleware.Access{Class: middleware.Client, Action: middleware.Read, Resource: auth.AI}
	write := middleware.Access{Class: middleware.Client, Action: middleware.Write, Resource: auth.AI}
	return []Type{
		Handle(Type{Name: wire.MCPQuery, Answer: "QueryMcpServerResponse", Module: middleware.Config, Access: read}, handle),
		Handle(Type{Name: wire.MCPRelease, Answer: "ReleaseMcpServerResponse", Module: middleware.Config, Access: write}, handle),
		Handle(Type{Name: wire.MCPEndpoint, Answer: "McpServerEndpointResponse", Module: middleware.Naming, Access: write}, handle),
	}
}
