package node

import (
	"context"
	"path/filepath"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer"
)

const (
	// probeFile is rewritten to test the disk of the data directory. It is never read.
	probeFile = "disk.probe"

	statTimeout = 500 * time.Millisecond // limits the wait for the free space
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
