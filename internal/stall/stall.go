// Package stall lets a simulation pause the lease clock of one node. Under fake time, all nodes
// share one clock whose timers are never late, so a node would otherwise never observe a pause.
package stall

import "context"

type key struct{}

// With returns a context for which [Wait] calls wait. Only tests use it.
func With(ctx context.Context, wait func()) context.Context {
	return context.WithValue(ctx, key{}, wait)
}

// Wait blocks during a simulated stall. It does nothing unless ctx derives from [With].
func Wait(ctx context.Context) {
	if wait, ok := ctx.Value(key{}).(func()); ok {
		wait()
	}
}
