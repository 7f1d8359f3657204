package rpc

import (
	"context"

	"github.com/pharos-registry/pharos/middleware"
)

// internalTypes returns the request types that SDKs use to open and check a connection.
func (s *Server) internalTypes() []Type {
	public := middleware.Access{Class: middleware.Public}
	return []Type{
		Handle(Type{Name: typeServerCheck, Answer: "ServerCheckResponse", Access: public, inMemory: true}, // never called; see dispatch
			func(context.Context, *Call, *Head) (any, error) { return nil, nil }),
		Handle(Type{Name: typeHealthCheck, Answer: "HealthCheckResponse", Access: public, inMemory: true}, s.handleHealthCheck),
	}
}

// handleHealthCheck fails for a client that must leave this node. The Go SDK ignores a reconnect
// request that names no server as long as its health check passes.
func (s *Server) handleHealthCheck(_ context.Context, c *Call, _ *Head) (any, error) {
	if s.isDraining() && c.Conn.wasJustReset() {
		return nil, newThrownError(codeInternal, "this node is moving its clients to other nodes; reconnect")
	}
	return nil, nil
}

// handleServerCheck returns the connection ID, and announces that the server supports ability
// negotiation.
func handleServerCheck(t *transport) (any, error) {
	return struct {
		ID        string `json:"connectionId"`
		Negotiate bool   `json:"supportAbilityNegotiation"`
	}{t.id, true}, nil
}
