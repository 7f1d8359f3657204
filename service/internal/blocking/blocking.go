// Package blocking tells a request's transport that the request is about to wait.
//
// The gRPC transport serves reads on the goroutine that reads the connection. It hands that job to
// another goroutine as soon as a request asks for its context's Done channel. Code that waits on
// the channel therefore needs no further care, but code that waits in another way must call [Begin].
package blocking

import "context"

// Begin declares that the request is about to do slow work, such as reading the database or hashing
// a password. It has no effect on other transports.
func Begin(ctx context.Context) { _ = ctx.Done() }
