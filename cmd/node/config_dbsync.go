package node

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/dbsync"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
)

// watchSharedDatabase registers the loop that picks up changes made to an external database by
// other nodes or by Nacos. An embedded database has no other writers.
func (p *configPart) watchSharedDatabase(users *auth.Service) {
	if p.store.tracker == nil {
		return
	}
	o := dbsync.Options{
		DB: p.store.mainDB, Tracker: p.store.tracker, Config: p.service, Auth: users, Log: p.env.log, Peer: p.cluster.peer, Peers: p.cluster.peerAddresses,
		Backlog: p.cluster.backlog,
	}
	if p.cluster.members != nil {
		o.Members = func() (all []string) {
			members := p.cluster.members.View().Members
			for i := range members {
				all = append(all, members[i].Addr)
			}
			return all
		}
	}
	p.follower = dbsync.New(o)
	p.cluster.writes.AddExternal(p.follower)
	p.env.loops = append(p.env.loops, p.follower.Run)
	p.env.warmUpHooks = append(p.env.warmUpHooks, p.follower.Join)
}

func (n *Node) missingDataResolver() *dbsync.Resolver {
	return &dbsync.Resolver{Follower: n.config.follower, Listeners: n.governance.listeners, Writable: func() error { return n.cluster.check(noConfigWrites) }}
}

// checkLostData reports the configs and changes that the external database no longer has.
func (lc *localChecker) checkLostData(found *doctor.Findings) {
	if lc.cluster.starting.Load() != nil && !lc.cluster.startedLeaderless.Load() {
		return // the peers may yet explain what this node missed
	}
	m := lc.storage.mainDB.Missing()
	if !m.Until.IsZero() && !m.Restoring {
		found.Add("configs_vanished", lc.self, "count", strconv.Itoa(len(m.Configs)), "configs", summarizeConfigs(m.Configs),
			"tables", strings.Join(m.Tables, " "), "until", m.Until.Format(time.RFC3339))
	}
	if len(m.Lost) > 0 {
		found.Add("changes_lost", lc.self, "count", strconv.Itoa(len(m.Lost)), "configs", summarizeConfigs(m.Lost))
	}
}

// summarizeConfigs names the first few configs in alphabetical order.
func summarizeConfigs(keys []config.Key) string {
	const limit = 5
	names := make([]string, len(keys))
	for i, k := range keys {
		names[i] = cmp.Or(k.Tenant, "public") + "/" + k.Group + "/" + k.DataID
	}
	slices.Sort(names)
	if len(names) > limit {
		names[limit] = "…"
	}
	return cmp.Or(strings.Join(names[:min(len(names), limit+1)], ", "), "-")
}
