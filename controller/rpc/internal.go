package rpc

import (
	"context"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/push"
)

// internalTypes returns the rows of what keeps connections going.
func (*Server) internalTypes() []Type {
	anybody := middleware.Access{Class: middleware.Public}
	return []Type{
		Handle(Type{Name: typeServerCheck, Answer: "ServerCheckResponse", Access: anybody}, // answered before: see call
			func(context.Context, *Call, *Head) (any, error) { return nil, nil }),
		Handle(Type{Name: "HealthCheckRequest", Answer: "HealthCheckResponse", Access: anybody},
			func(context.Context, *Call, *Head) (any, error) { return nil, nil }),
	}
}

// serverCheck returns the id of a client's connection, and announces that the server's
// abilities will follow.
func serverCheck(t *transport) (any, error) {
	return struct {
		ID        string `json:"connectionId"`
		Negotiate bool   `json:"supportAbilityNegotiation"`
	}{t.id, true}, nil
}

// pack returns what Content.Wire needs.
func (s *Server) pack(c *push.Content) []byte { return packed(c.Type, s.o.Self, c.Seq, c.Body) }
