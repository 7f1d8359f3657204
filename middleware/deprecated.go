package middleware

import (
	"context"
	"net"

	"github.com/pharos-registry/pharos/middleware/conn"
)

// Budget has moved.
//
// Deprecated: use [conn.Budget].
type Budget = conn.Budget

// NewBudget has moved.
//
// Deprecated: use [conn.NewBudget].
func NewBudget(limit int) *Budget { return conn.NewBudget(limit) }

// Pulse has moved.
//
// Deprecated: use [conn.Pulse].
type Pulse = conn.Pulse

// NewPulse has moved.
//
// Deprecated: use [conn.NewPulse].
func NewPulse() *Pulse { return conn.NewPulse() }

// TooMany has moved.
//
// Deprecated: use [conn.TooMany].
const TooMany = conn.TooMany

// WithConn has moved.
//
// Deprecated: use [conn.WithConn].
func WithConn(ctx context.Context, c net.Conn) context.Context { return conn.WithConn(ctx, c) }
