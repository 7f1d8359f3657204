// Package panics keeps a library that parses the bytes of another machine from crashing the server.
package panics

import (
	"context"
	"database/sql/driver"
	"fmt"
)

// AsError turns a panic into the error of the calling function. Defer it with the address of that
// function's named result.
func AsError(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("failed to process the response; check that the address has a server of the expected kind (panic: %.200v)", p)
	}
}

// Connector turns a panic in a database driver's handshake into an error. The caller of a query cannot do
// that: database/sql also connects in its own goroutine, and never frees the pool slot after a panic.
type Connector struct{ driver.Connector }

// Connect implements driver.Connector.
func (c Connector) Connect(ctx context.Context) (_ driver.Conn, err error) {
	defer AsError(&err)
	return c.Connector.Connect(ctx)
}
