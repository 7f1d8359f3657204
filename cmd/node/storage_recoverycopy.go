package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/service/operations/copier"
)

// newDirMarker is a file that marks a new data directory until the external database has been
// checked for a recovery copy.
const newDirMarker = "begin.pending"

// newCopier returns a copier and registers its loop. If a standalone server has a new data
// directory, it also restores that directory from the recovery copy. A cluster is restored later,
// by package recovery.
func newCopier(ctx context.Context, e *env, store *dataStore, c *clusterPart) (*copier.Copier, error) {
	r := copier.New(copier.Options{ //nolint:contextcheck // New reads one row of a local file
		Embedded: store.Embedded, External: store.external, Elected: c.leaderChanged,
		Dir: e.settings.Data.Dir, Database: datadir.Database, Log: e.log,
	})
	if !e.settings.Cluster.Standalone {
		e.loops = append(e.loops, r.Run)
		return r, nil
	}
	r.Copy().SetMembers(describeStandalone(e))
	e.closers = append(e.closers, r.Close)
	c.reloadOnSnapshot() //nolint:contextcheck // reloads continue after startup
	e.loops = append(e.loops, func(ctx context.Context) error {
		context.AfterFunc(ctx, c.stopReloads)
		return r.Run(ctx)
	})
	marker := filepath.Join(e.settings.Data.Dir, newDirMarker)
	if !datadir.Exists(marker) {
		r.CatchUp(ctx)
		return r, nil
	}
	if err := r.Restore(ctx); err != nil {
		return nil, err
	}
	return r, os.Remove(marker)
}

// describeStandalone returns what takes the place of a member list for a standalone server. It includes the host
// name, because containers on different machines often have the same IP address.
func describeStandalone(e *env) string {
	host, _ := os.Hostname() // the address still distinguishes most servers
	return fmt.Sprint(host, " ", e.inputs.self, ":", e.settings.Server.Port)
}
