package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
)

// preserveStandaloneMode keeps a server with existing standalone data in standalone mode when nothing
// but the environment variables of the Nacos Helm chart selects cluster mode. These variables set
// Cluster.Pods. Earlier versions ignored them, so each pod may have its own data.
func (e *env) preserveStandaloneMode(ctx context.Context, open embeddedOpener) error {
	c := &e.settings.Cluster
	if !c.Pods || c.Standalone || len(c.MemberList) > 0 || c.ConfFile != "" {
		return nil
	}
	if !datadir.Exists(filepath.Join(e.settings.Data.Dir, datadir.Database)) || datadir.Exists(filepath.Join(e.settings.Data.Dir, datadir.Raft)) {
		return nil
	}
	standalone := e.settings
	standalone.Cluster.Standalone = true
	db, release, err := open(standalone, e.log)
	if err != nil {
		return err
	}
	blank, err := db.Blank(ctx)
	if err = errors.Join(err, release()); err != nil || blank {
		return err
	}
	c.Standalone = true
	e.log.Warn("staying in standalone mode to preserve existing data, although SERVICE_NAME and POD_NAMESPACE describe a cluster", "dir", e.settings.Data.Dir,
		"hint", "to form a cluster, move the data directories of the other pods aside, and start the first pod with --mode cluster; only its data is served afterward")
	return nil
}

// isFirstPod reports whether this is pod 0 of a StatefulSet, the only pod that may bootstrap a
// cluster. Pods appear in DNS one at a time, so two pods could otherwise each conclude that they
// are alone. It also returns true if the host name is unknown or does not end in a number.
func isFirstPod() bool {
	name, err := os.Hostname()
	if err != nil {
		return true
	}
	number, err := strconv.Atoi(name[strings.LastIndexByte(name, '-')+1:])
	return err != nil || number == 0
}
