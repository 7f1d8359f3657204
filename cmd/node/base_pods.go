package node

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service/drain"
)

// maxPodLookups is the number of DNS lookups for the pods, one per second, before startup fails.
// The name of a new Kubernetes service may take 30 seconds to resolve.
const podLoads = 60

// preserveStandaloneMode keeps a server with existing standalone data in standalone mode if only
// the environment variables of the Nacos Helm chart select cluster mode. Earlier versions ignored
// those variables, so each pod may have its own data.
func (n *env) settlePods(ctx context.Context) error {
	c := &n.set.Cluster
	if !c.Pods || c.Standalone || len(c.MemberList) > 0 || c.ConfFile != "" {
		return nil
	}
	if !exists(filepath.Join(n.set.Data.Dir, databaseFile)) || exists(filepath.Join(n.set.Data.Dir, raftDir)) {
		return nil
	}
	alone := n.set
	alone.Cluster.Standalone = true
	db, release, err := OpenEmbedded(alone, n.log) //nolint:contextcheck // opening a local file is not cancelable
	if err != nil {
		return err
	}
	blank, err := db.Blank(ctx)
	if err = errors.Join(err, release()); err != nil || blank {
		return err
	}
	c.Standalone = true
	n.log.Warn("staying in standalone mode to preserve existing data, although SERVICE_NAME and POD_NAMESPACE describe a cluster", "dir", n.set.Data.Dir,
		"hint", "to form a cluster, start the first pod with --mode cluster and the other pods with empty data directories")
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// isFirstPod reports whether this is pod 0 of a StatefulSet, the only pod that may bootstrap a
// cluster. Pods appear in DNS one at a time, so two pods could otherwise each conclude that they
// are alone.
func firstPod() bool {
	name, err := os.Hostname()
	if err != nil {
		return true
	}
	number, err := strconv.Atoi(name[strings.LastIndexByte(name, '-')+1:])
	return err != nil || number == 0
}

// checkMissingPods records whether too few members exist to form a quorum, and logs when that
// becomes true.
func (n *clusterPart) seeUncreated(ctx context.Context) {
	there, all := n.members.Existing(ctx)
	if was := n.uncreated.Swap(there <= all/2); !was && n.uncreated.Load() {
		n.env.log.Info("passing readiness probes so that the remaining pods are created; clients will be served once there is a quorum",
			"exist", there, "members", all)
	}
}

// readinessProbe returns the result for readiness probes. Kubernetes creates the next pod of a
// StatefulSet only after this pod is ready, so the probe passes while the node waits for members
// that do not exist yet. Clients still get status 503.
func (n *clusterPart) probed() error {
	if n.drained.Load() {
		return drain.ErrDrained
	}
	err := n.serving()
	if errors.Is(err, errCatchingUp) && n.uncreated.Load() {
		return nil
	}
	return err
}
