package wire

import (
	"cmp"
	"context"
	"encoding/json"
	"strconv"

	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/controller/rpc/message"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/nacos3/mcp"
)

// The request types of the MCP registry.
const (
	MCPQuery    = "QueryMcpServerRequest"
	MCPRelease  = "ReleaseMcpServerRequest"
	MCPEndpoint = "McpServerEndpointRequest"
)

// MCP holds the fields of all MCP request types.
type MCP struct {
	Namespace message.Text `json:"namespaceId"`
	Name      message.Text `json:"mcpName"`
	Version   message.Text `json:"version"`

	Server    json.RawMessage `json:"serverSpecification"`
	Tools     json.RawMessage `json:"toolSpecification"`
	Resources json.RawMessage `json:"resourceSpecification"`
	Endpoint  json.RawMessage `json:"endpointSpecification"`
	Draft     message.Bool    `json:"createDraft"`

	Operation message.Text `json:"type"`
	Address   message.Text `json:"address"`
	Port      message.Int  `json:"port"`
}

// Validate checks m against the Nacos limits.
func (m *MCP) Validate() error {
	return cmp.Or(legal.NamespaceID(string(m.Namespace)), legal.Chars("mcpName", string(m.Name), 128, "_./-"))
}

// Resource returns the authorization resource of the server that m names.
func (m *MCP) Resource() auth.Resource {
	return (&mcp.Request{Tenant: config.Namespace(string(m.Namespace))}).Resource(string(m.Name))
}

// Request converts m to a request with the permissions of v. The caller must set By and Lookup.
func (m *MCP) Request(v auth.Viewer) *mcp.Request {
	return &mcp.Request{
		Tenant: config.Namespace(string(m.Namespace)), Name: string(m.Name), Version: string(m.Version),
		Server: string(m.Server), Tools: string(m.Tools), Resources: string(m.Resources), Endpoint: string(m.Endpoint),
		May: func(r auth.Resource, action auth.Action) error {
			if !v.Allows(r, action) {
				return service.Errorf(service.Forbidden, "missing permission %q on %.250q", string(action), r)
			}
			return nil
		},
	}
}

// Execute performs q as the given request type, and returns the fields of the response.
func (m *MCP) Execute(ctx context.Context, r *mcp.Registry, q *mcp.Request, kind, connection string) (map[string]any, error) {
	const register, deregister = "registerEndpoint", "deregisterEndpoint"
	switch {
	case bool(m.Draft):
		return nil, service.Errorf(service.Unsupported, "drafts of MCP servers are not supported; release the version directly")
	case kind == MCPRelease:
		id, err := r.Release(ctx, q)
		return map[string]any{"mcpId": id}, err
	case m.Name == "":
		return nil, service.Errorf(service.BadParam, "parameters `mcpName` can't be empty or null")
	case kind == MCPQuery:
		server, err := r.Get(ctx, q)
		return map[string]any{"mcpServerDetailInfo": server}, err
	case m.Operation != register && m.Operation != deregister:
		return nil, service.Errorf(service.BadParam, "parameter `type` should be %s or %s, but was %.64s", register, deregister, m.Operation)
	}
	return map[string]any{"type": m.Operation}, r.SetEndpoint(ctx, q, connection, string(m.Address), strconv.FormatInt(int64(m.Port), 10), m.Operation == register)
}
