package rpc

import "github.com/pharos-registry/pharos/controller/rpc/internal/wire"

// rejectUnknown records a request of an unregistered type for the doctor, and returns its error. AI
// registry types get a specific message.
func (s *Server) rejectUnknown(c *Call) error {
	kind, client := c.payload.Type, ""
	if conn := c.transport.client(); conn != nil {
		client = conn.describe()
	}
	if wire.IsAIType(kind) {
		s.o.Unsupported.AI(hostOf(c.transport.remote), client)
		return newThrownError(codeNoHandler, truncateLabel(kind)+" is not supported: of the AI registry, Pharos serves only the MCP API of Nacos 3.0, and only if both naming and config are enabled")
	}
	if !s.disabledTypes[kind] {
		s.o.Unsupported.Request(hostOf(c.transport.remote), client, "gRPC "+truncateLabel(kind))
	}
	return errNoHandler
}

// describe returns the client's application, if it names one, and its SDK version.
func (c *Conn) describe() string {
	if c.App == "-" || c.App == "unknown" {
		return c.Version
	}
	return c.App + " " + c.Version
}
