package middleware

import (
	"context"
	"net"

	"github.com/pharos-registry/pharos/middleware/conn"
)

// Budget limits the number of open connections.
//
// Deprecated: use [conn.Budget].
type Budget = conn.Budget

// NewBudget returns a Budget of limit connections.
//
// Deprecated: use [conn.NewBudget].
func NewBudget(limit int) *Budget { return conn.NewBudget(limit) }

// Pulse detects process pauses.
//
// Deprecated: use [conn.Pulse].
type Pulse = conn.Pulse

// NewPulse returns a new Pulse.
//
// Deprecated: use [conn.NewPulse].
func NewPulse() *Pulse { return conn.NewPulse() }

// TooMany is the HTTP response for a connection over the limit.
//
// Deprecated: use [conn.TooMany].
const TooMany = conn.TooMany

// WithConn stores a connection in a context.
//
// Deprecated: use [conn.WithConn].
func WithConn(ctx context.Context, c net.Conn) context.Context { return conn.WithConn(ctx, c) }
