package conn

import (
	"context"

	"github.com/pharos-registry/pharos/consistency/lease"
)

// Pulse detects pauses of the process. It forwards to a [lease.Clock], which new code should use.
type Pulse struct{ clock lease.Clock }

// NewPulse returns a Pulse, which detects pauses only while Run is running.
func NewPulse() *Pulse { return &Pulse{} }

// Run watches for pauses until ctx is canceled.
func (p *Pulse) Run(ctx context.Context) error { return p.clock.Run(ctx) }

// Skipped reports whether the process was paused within the last ten seconds.
func (p *Pulse) Skipped() bool { return p.clock.WasPaused() }
