package config

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
)

// Options configures a Service. settings.Config documents the corresponding settings.
type Options struct {
	Store *store.Store // only Service.write may use it to change a config
	Log   *slog.Logger
	// Leads reports whether this node is the leader, which cleans up the history and recounts
	// usage. If it is nil, this node always leads.
	Leads   func() bool
	Elected func() <-chan struct{} // signals that leadership may have changed

	// Gate is the approval gate. It may reject any config change whose context is not Approved. If
	// it is nil, all changes pass.
	Gate Gate

	// CompareSecrets finds the secrets that a restore or an undo would replace. If it is nil, no config has secrets.
	CompareSecrets SecretComparer

	// Places resolves the labels and zones of rollouts; FollowPlaces keeps them up to date.
	Places Places
	// CountServices returns the number of services in a namespace. It may be nil.
	CountServices func(tenant string) int

	// Shared is set if other programs write to the same database. The cache sees their changes only
	// after a delay.
	Shared bool

	Cache         int64 // content cache size in bytes; 0 means 32 MB
	MaxContent    int64 // the size limit of one config, in characters
	MaxGray       int   // the maximum number of canary versions per config
	Quotas        persistence.Quotas
	CountUsage    bool          // maintain the usage counters
	CheckQuotas   bool          // reject publishes that exceed a quota
	MaxSize       int64         // the default size quota of one config, in bytes; enforced if CheckQuotas is set
	MaxAggrCount  int64         // only reported by the capacity endpoint
	MaxAggrSize   int64         // only reported by the capacity endpoint
	Recount       time.Duration // interval between usage recounts
	RetentionDays int           // age at which history is removed
	HistoryKeep   int           // history rows retained per config; 0 means no limit
	SearchQueue   int           // maximum queued content searches
	SearchThreads int           // maximum concurrent content searches
	SearchWait    time.Duration // timeout of a content search

	Identity func(context.Context) (string, error) // returns the ID of Store; may be nil

	// Embedded stores the retention policy before each history cleanup, because point-in-time restore needs
	// to know the policy. It may be nil.
	Embedded *store.Store

	// HistoryStart returns where the history of a namespace begins; see WithFullHistory. It may be nil.
	HistoryStart func(tenant string) persistence.HistoryStart

	Retention wallclock.Retention // the clock for deleting old data; nil means the wall clock
}

// Service publishes, reads and watches configs. It is safe for concurrent use.
type Service struct {
	o        Options
	db       *persistence.DB
	cache    *Cache
	contents contentCache

	irregular irregularNames

	journal   *Applier // if nil, sets are applied without a journal
	finishers map[string]Finisher
	onApplied func(context.Context, *Set)
	checkers  []Checker
	valid     textutil.Memo[struct{}] // the contents that have recently passed the checks

	bulkWrites *semaphore.Weighted // limits the connections that change sets use

	searchLimiter *searchLimiter
	archiveMemory *semaphore.Weighted // memory budget of open archives, in bytes

	loads loadState
	stale atomic.Int64 // counts the changes that reads have revealed

	reads, publishes, fuzzySearches atomic.Int64 // request counts since startup
}

// Asked holds request statistics: this node's config request counts since startup.
type Asked struct {
	Reads     int64 // reads of a single config
	Publishes int64
	Fuzzy     int64 // searches with wildcards
}

// Asked returns this node's request counts.
func (s *Service) Asked() Asked {
	return Asked{Reads: s.reads.Load(), Publishes: s.publishes.Load(), Fuzzy: s.fuzzySearches.Load()}
}

// New returns a Service that follows the changes of o.Store. Call Load to fill its cache.
func New(o Options) *Service {
	if o.Leads == nil {
		o.Leads, o.Elected = func() bool { return true }, func() <-chan struct{} { return nil }
	}
	s := &Service{o: o, db: o.Store.DB, cache: NewCache(), loads: loadState{requested: make(service.Signal, 1)}, finishers: map[string]Finisher{}}
	s.contents = newContentCache(o.Store.DB, cmp.Or(o.Cache, defaultCacheSize))
	s.cache.onReplace = s.contents.evictReplaced
	s.irregular.keys = map[Key]bool{}
	s.cache.OnChange(s.recordName)
	s.cache.labels.Places = o.Places
	if o.Places.Observe != nil {
		o.Places.Observe(s.cache.labels.handleChange)
	}
	s.bulkWrites = semaphore.NewWeighted(maxExternalWrites)
	s.archiveMemory = semaphore.NewWeighted(archiveMemoryBudget)
	s.searchLimiter = newSearchLimiter(o.SearchThreads, o.SearchQueue, o.SearchWait)
	o.Store.DB.Watch(s.handleEvent)
	return s
}

// defaultCacheSize is the default size of the content cache, in bytes.
const defaultCacheSize = 32 << 20

// Cache returns the cache of config metadata and listeners.
func (s *Service) Cache() *Cache { return s.cache }

// MaxBody returns the size limit of a publish form, in bytes. It allows three bytes for each of
// MaxContent characters, because of URL encoding, plus 1 MiB. Multibyte content can reach this
// limit before it reaches MaxContent.
func (s *Service) MaxBody() int64 { return 3*s.o.MaxContent + 1<<20 }

// newCopy returns a Copy and caches its content, so that the next read needs no database query. It
// copies the strings, which could otherwise keep a whole request in memory.
func (s *Service) newCopy(k *Key, content, md5, key, typ, gray string, at time.Time) *Copy {
	c := newCopyWithoutContent(len(content), md5, key, typ, gray, at)
	if k.DataID == switchDataID {
		c.switches = parseSwitches(content)
	}
	s.contents.put(c, content)
	return c
}

func newCopyWithoutContent(size int, md5, key, typ, gray string, at time.Time) *Copy {
	return &Copy{
		Size: size, MD5: strings.Clone(md5), EncryptedKey: strings.Clone(key), Type: intern(typ), Modified: at.UnixMilli(), Gray: intern(gray),
	}
}
