package agreement

import (
	"context"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

// Kinds of data that the consistency check compares.
const (
	KindConfig = "config"
	KindNaming = "naming"
)

// minPullInterval is the minimum time between full instance loads from one member. A full load
// repairs differences that Distro's anti-entropy did not.
const minPullInterval = time.Minute

// ConfigSource returns the source that compares the cached configs.
func ConfigSource(configs *config.Service) Source {
	kept := &Kept{}
	configs.Cache().FollowDigests(func(k config.Key, previous, now uint64) { kept.Change(config.GroupKey(k), previous, now) })
	return Source{
		Kind: KindConfig,
		Each: func(yield func(string, uint64) bool) {
			configs.Cache().Digests(func(k config.Key, d uint64) bool { return yield(config.GroupKey(k), d) })
		},
		Kept: kept,
		Repair: func(ctx context.Context, _ string, keys []string) (int, error) {
			return repairConfigs(ctx, configs, keys)
		},
	}
}

// repairConfigs reloads the given configs, which differ from another node's, from the main database
// into the cache.
func repairConfigs(ctx context.Context, configs *config.Service, keys []string) (int, error) {
	all := make([]config.Key, 0, len(keys))
	for _, s := range keys {
		if k, ok := config.ParseGroupKey(s); ok {
			all = append(all, k)
		}
	}
	return configs.Compare(ctx, all)
}

// NamingSource returns the source that compares the instances of each service.
func NamingSource(registry *naming.Service, syncer *distro.Syncer) Source {
	return Source{
		Kind: KindNaming,
		Each: func(yield func(string, uint64) bool) {
			registry.Digests(func(k naming.Key, d uint64) bool {
				return d == 0 || yield(k.Namespace+"@@"+k.Group+"@@"+k.Service, d)
			})
		},
		Off:     func() bool { return !registry.Switches().Distro },
		Changed: registry.DigestsChanged,
		Repair:  newNamingRepair(syncer),
	}
}

// newNamingRepair returns a rate-limited function that loads all ephemeral instances from a member
// whose data differs. Persistent instances need no repair, because Raft replicates them.
func newNamingRepair(syncer *distro.Syncer) func(context.Context, string, []string) (int, error) {
	var mu sync.Mutex // guards lastPull
	lastPull := map[string]time.Time{}
	return func(ctx context.Context, addr string, _ []string) (int, error) {
		mu.Lock()
		now := time.Now()
		throttled := now.Sub(lastPull[addr]) < minPullInterval
		if !throttled {
			lastPull[addr] = now
		}
		mu.Unlock()
		if throttled {
			return 0, nil
		}
		return syncer.Pull(ctx, addr)
	}
}
