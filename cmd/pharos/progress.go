package main

import (
	"context"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/cmd/cli"
	"github.com/pharos-registry/pharos/persistence"
)

// showCopyProgress prints the progress of a restore or a migration every second, until stop is called.
func showCopyProgress(ctx context.Context, c *cli.Call) (_ context.Context, stop func()) {
	var progress persistence.CopyProgress
	var wg sync.WaitGroup
	stopped := make(chan struct{})
	wg.Go(func() {
		for started, tick := time.Now(), time.Tick(time.Second); ; {
			select {
			case <-stopped:
				return
			case <-tick:
			}
			elapsed := time.Since(started).Round(time.Second)
			if done, total := progress.Rows(); total > 0 {
				c.Notef("Copied %d of %d rows (%s) ...", done, total, elapsed)
			} else {
				c.Notef("Reading the data (%s) ...", elapsed)
			}
		}
	})
	return progress.Track(ctx), func() {
		close(stopped)
		wg.Wait()
	}
}
