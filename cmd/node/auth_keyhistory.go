package node

import (
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/cmd/node/internal/keyhistory"
	"github.com/pharos-registry/pharos/cmd/settings"
)

const keyHistoryFile = "token.history"

// loadKeyHistory returns the history of the token key, updated with the key that this startup uses. It
// writes nothing. It must run before the data directory is locked, because it uses the lock file's
// modification time as the time of the last startup.
func loadKeyHistory(set *settings.Settings, peerAuth *peering.Auth) (_ *keyhistory.History, err error) {
	dir, keyFile := set.Data.Dir, tokenKeyPath(set)
	generated, _ := os.ReadFile(keyFile) //nolint:gosec // an unreadable key gets no grace period
	s := keyhistory.Startup{
		Lifetime: set.Auth.TokenExpire, Cluster: !set.Cluster.Standalone,
		Generated: strings.TrimSpace(string(generated)), GeneratedAt: modifiedAt(keyFile), LastStart: modifiedAt(filepath.Join(dir, datadir.LockFile)),
		Converts: !set.Cluster.Standalone && !datadir.Exists(filepath.Join(dir, datadir.NodeID)) && !datadir.Exists(filepath.Join(dir, datadir.Raft)),
	}
	if s.Secret, s.Source, err = chooseTokenKey(set, peerAuth.Method); err != nil {
		return nil, err
	}
	if s.Old, err = chooseOldTokenKey(set, peerAuth.OldMethod, s.Secret); err != nil {
		return nil, err
	}
	return keyhistory.Load(filepath.Join(dir, datadir.Secrets, keyHistoryFile), &s), nil
}

// modifiedAt returns the modification time of a file, or the zero time if it is unknown.
func modifiedAt(path string) time.Time {
	info, err := os.Stat(path)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// recordTokenKey stores and logs the change of the token key. Call it as soon as the data directory is
// locked, so that a startup that fails later does not lose the evidence for a grace period.
func (e *env) recordTokenKey() {
	if e.inputs.keyHistory == nil {
		return
	}
	switch e.inputs.keyHistory.Change() {
	case keyhistory.Retired:
		e.log.Info("the cluster secret replaces the generated token key; earlier login tokens stay valid", "grace_period", e.settings.Auth.TokenExpire.String())
	case keyhistory.PartlyRetired:
		e.log.Warn("the cluster secret replaces the generated token key; login tokens from before the previous start are invalid",
			"hint", "if clients are denied, restart them, or set the token secret to the content of secrets/token.key on all nodes")
	case keyhistory.Displaced, keyhistory.Replaced:
		e.log.Warn("the token key has changed; earlier login tokens are invalid", "hint", "to keep them, set pharos.auth.token.old-secret or pharos.cluster.old-secret to the previous value")
	case keyhistory.OldRemoved:
		e.log.Info("the old token key was removed; its login tokens are invalid")
	default:
	}
	e.saveKeyHistory()
}

func (e *env) saveKeyHistory() {
	err := e.inputs.keyHistory.Save()
	if err != nil {
		e.log.Warn("failed to save the history of the token key", "error", err)
	}
}

// exchangeRetiredKeys makes this node accept the retired keys of all nodes. It returns the function for
// auth.Options.Incomplete, which is nil on a standalone server.
func exchangeRetiredKeys(p *clusterPart) (incomplete func() bool) {
	history := p.env.inputs.keyHistory
	if p.raft == nil {
		return nil
	}
	isIncomplete := func() bool {
		keys := history.State()
		return !p.readiness.HasStoredData() || (keys.OldIsGenerated && keys.Old == "")
	}
	if history.Source() != keyhistory.Derived {
		return isIncomplete
	}
	x := keyhistory.NewExchange(history, keyhistory.ExchangeOptions{
		Peer: p.peer, Members: p.members, HasCaughtUp: p.readiness.HasCaughtUp, Save: p.env.saveKeyHistory,
	})
	p.env.clusterLoops = append(p.env.clusterLoops, x.Run)
	p.env.warmUpHooks = append(p.env.warmUpHooks, x.AwaitSync)
	// A node that started without applied Raft entries is also incomplete until it has its peers' retired keys.
	return func() bool { return isIncomplete() || (!p.readiness.HasLog() && !history.IsSynced()) }
}
