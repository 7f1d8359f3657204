package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/consistency/cluster"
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

// rpcQuorum is the peer RPC that returns a quorumStatus.
const rpcQuorum = "node.quorum"

type quorumStatus struct {
	HasLeader bool `json:"hasLeader"`
	Voters    int  `json:"voters"`
	IsNew     bool `json:"isNew,omitempty"` // the node started with an empty disk, and has not caught up with a leader
}

func (p *clusterPart) handleQuorum(context.Context, struct{}) (quorumStatus, error) {
	return quorumStatus{HasLeader: p.raft.HasLeader(), Voters: p.voterCount(), IsNew: !p.resumed && !p.caughtUp.Load()}, nil
}

// voterCount returns the number of voters in this node's Raft log, or 0 without a log.
func (p *clusterPart) voterCount() int { return toRaftState(p.raft.Stats()).Voters }

// checkMissingPods prevents a deadlock in a StatefulSet. Under the OrderedReady policy, Kubernetes creates
// the next pod only after this pod is ready, but this pod needs the other pods to elect a leader. While no
// node has a leader and pods are missing from DNS, checkMissingPods therefore sets p.awaitingPods, which
// lets this pod pass its readiness probes.
//
// If the pods start in parallel, no pod waits for this one, and the check is skipped. A missing name is
// then only a stale entry in a DNS cache.
func (p *clusterPart) checkMissingPods(ctx context.Context) {
	if p.env.settings.Cluster.ParallelStart {
		return
	}
	existing, memberCount := p.members.Existing(ctx)
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	lacksQuorum := existing <= memberCount/2
	// The member list forgets deleted pods, but the Raft log does not. Even one missing voter counts, because
	// a cluster that has lost its quorum is rebuilt only once every pod exists.
	lacksVoter := existing < p.voterCount()
	// A new cluster with embedded storage forms only once every listed pod exists. If an existing pod does not
	// respond, creating the others would not help.
	awaited := p.raft.Awaited()
	lacksMember := awaited > 0 && awaited <= memberCount-existing
	missing := lacksQuorum || lacksVoter || lacksMember
	for _, a := range cluster.Ask[struct{}, quorumStatus](ctx, p.members, p.peer, rpcQuorum, struct{}{}) {
		// With a leader, there is no deadlock. This pod must then stay unready until it is a voter, so that a
		// rolling update does not replace the next pod too early.
		if a.Value.HasLeader {
			missing = false
			break
		}
		// A node with a new disk has no vote and knows no voters, so use the peer's voter count too.
		missing = missing || existing < a.Value.Voters
	}
	wasMissing := p.awaitingPods.Swap(missing)
	if missing && !wasMissing {
		p.env.log.Info("passing readiness probes without a quorum, so that the remaining pods are created", "exist", existing, "members", memberCount)
	}
}

func (p *clusterPart) isAwaitingPods() bool { return p.awaitingPods.Load() && !p.raft.HasLeader() }
