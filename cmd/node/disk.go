package node

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/stall"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

const (
	// probeFile is rewritten to test the disk of the data directory. It is never read.
	probeFile = "disk.probe"

	statTimeout      = 500 * time.Millisecond // limits the wait for the free space
	fileCheckTimeout = 2 * time.Second        // limits the doctor's checks of local files
)

// watchDisk registers the loop that detects a stalled disk.
func (e *env) watchDisk() {
	if _, tcp := e.network.(peer.TCP); tcp { // under fake time, real syncs would only slow tests down
		e.disk.File = filepath.Join(e.settings.Data.Dir, probeFile)
	}
	e.loops = append(e.loops, func(ctx context.Context) error {
		e.disk.Run(ctx, e.log)
		return nil
	})
}

// failOnStall returns a writer that fails instead of waiting for a stalled disk.
func failOnStall(disk *stall.Monitor, write config.Writer) config.Writer {
	return func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
		if disk.Overdue() > 0 {
			return persistence.Result{}, service.Wrap(service.Unavailable, stall.ErrStalled, "this node's disk is stalled; nothing was written; try again later")
		}
		ctx, end := disk.Guard(ctx)
		defer end()
		result, err := write(ctx, op)
		if errors.Is(err, context.Canceled) && errors.Is(context.Cause(ctx), stall.ErrStalled) {
			err = service.Wrap(service.Unavailable, errors.Join(stall.ErrStalled, service.ErrUnconfirmed),
				"this node's disk is stalled, so the write may or may not have taken effect; check the current state before you retry")
		}
		return result, err
	}
}
