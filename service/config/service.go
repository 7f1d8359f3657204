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
)

// Writer commits one op: to the database at hand, or through the Raft log.
type Writer func(ctx context.Context, op persistence.Op) (persistence.Result, error)

// Options are the options of the configuration centre; settings.Config explains where
// each comes from.
type Options struct {
	DB    *persistence.DB
	Write Writer
	Log   *slog.Logger
	// Leads reports whether this node cleans the history and corrects the counters, which
	// only one node of a cluster does; nil: it does.
	Leads   func() bool
	Elected func() <-chan struct{} // as in service.LeaderLoop
	// Current waits until the database has what was written on other nodes; nil if it
	// always has.
	Current func(context.Context) error

	// Gate may refuse any change of a config, unless that is Approved; nil: none is refused.
	Gate Permit

	// Places resolves the labels and zones of rollouts; FollowPlaces keeps them up to date.
	Places Places

	// Shared is set if other programs write to the same database, whose changes are
	// noticed later.
	Shared bool

	Cache         int64 // bytes of contents that are kept in memory; 0 is 32 MB
	MaxContent    int64 // characters of one config
	MaxGray       int   // gray copies of one config
	Quotas        persistence.Quotas
	CountUsage    bool          // keep the usage counters
	CheckQuotas   bool          // refuse what is over quota
	MaxSize       int64         // bytes of one config if quotas are checked
	MaxAggrCount  int64         // shown by the capacity endpoint
	MaxAggrSize   int64         // shown by the capacity endpoint
	Recount       time.Duration // between two corrections of the usage counters
	RetentionDays int           // age at which history is removed
	HistoryKeep   int           // history rows kept of one config; 0 is no limit
	SearchQueue   int           // searches in content that may wait
	SearchThreads int           // searches in content that may run
	SearchWait    time.Duration // longest search in content

	Identity func(context.Context) (string, error) // of DB; may be nil
	Pruning  func(context.Context) error           // is told before history is removed; may be nil

	// HistoryStart returns where the history of a namespace begins; see WithFullHistory. It may be nil.
	HistoryStart func(tenant string) persistence.HistoryStart
}

// Service is the configuration centre.
type Service struct {
	o     Options
	db    *persistence.DB
	cache *Cache
	texts texts

	journal   *Applier // nil: sets are applied without one
	finishers map[string]Finisher
	applied   func(context.Context, *Set)
	checkers  []Checker

	search   *searchPool
	archives *semaphore.Weighted // memory for those that are being read
	reload   chan struct{}       // asks Run for a Reload; room for one

	loaded atomic.Bool              // the cache has been filled
	left   []persistence.RemoveGray // gray copies without a config that the first Load has found; Run removes them

	reads, publishes, fuzzy atomic.Int64 // since the start
}

// Asked has the numbers of reads and changes of configs here since the start.
type Asked struct {
	Reads     int64 // of one config
	Publishes int64
	Fuzzy     int64 // searches with wildcards
}

// Asked returns the counts.
func (s *Service) Asked() Asked {
	return Asked{Reads: s.reads.Load(), Publishes: s.publishes.Load(), Fuzzy: s.fuzzy.Load()}
}

// New returns a Service that observes the commits of o.DB. Load fills it.
func New(o Options) *Service {
	if o.Leads == nil {
		o.Leads, o.Elected = func() bool { return true }, func() <-chan struct{} { return nil }
	}
	s := &Service{o: o, db: o.DB, cache: NewCache(), reload: make(chan struct{}, 1), finishers: map[string]Finisher{}}
	s.o.Write = s.gated(o.Write)
	s.texts = newTexts(o.DB, cmp.Or(o.Cache, defaultCache))
	s.cache.replaced = s.texts.replaced
	s.cache.places.Places = o.Places
	if o.Places.Observe != nil {
		o.Places.Observe(s.cache.places.changed)
	}
	s.archives = semaphore.NewWeighted(archiveRoom)
	s.search = newSearchPool(o.SearchThreads, o.SearchQueue, o.SearchWait)
	o.DB.Observe(s.committed)
	return s
}

// defaultCache is the default limit of contents in memory, in bytes.
const defaultCache = 32 << 20

// Cache returns the cache of all configs, which also has the waiters.
func (s *Service) Cache() *Cache { return s.cache }

// MaxBody returns how many bytes a form may have that publishes a config: as many bytes
// of content as characters are allowed, each three bytes in URL encoding, and the
// description. Longer content is refused even if it has fewer characters.
func (s *Service) MaxBody() int64 { return 3*s.o.MaxContent + 1<<20 }

// committed keeps the cache in step with the database, in the order of the
// commits and before their writers are answered.
func (s *Service) committed(op persistence.Op, res persistence.Result) {
	switch o := op.(type) {
	case persistence.PublishConfig:
		c := s.newCopy(&o.ConfigKey, o.Content, o.MD5, o.EncryptedDataKey, deref(res.Type), "", res.Time)
		c.About = published(&o, &res)
		s.cache.setFormal(o.ConfigKey, c)
	case persistence.UpdateMetadata:
		s.cache.describe(&o)
	case persistence.RemoveConfig:
		s.cache.removeFormal(o.ConfigKey)
	case persistence.RemoveConfigs:
		for _, k := range res.Keys {
			s.cache.removeFormal(k)
		}
	case persistence.PublishGray:
		if r, ok := s.compileFor(o.ConfigKey, o.Rule); ok {
			s.cache.setGray(o.ConfigKey, gray{r, o.Rule.String(), s.newCopy(&o.ConfigKey, o.Content, o.MD5, o.EncryptedDataKey, "", o.Name, res.Time)})
		}
	case persistence.RemoveGray:
		s.cache.removeGray(o.ConfigKey, o.Name)
	}
}

// newCopy returns a copy whose content is at hand, and keeps that content so that the
// next read does not need the database. The strings may share memory with a whole
// request, so it copies them.
func (s *Service) newCopy(k *Key, content, md5, key, typ, gray string, at time.Time) *Copy {
	c := describedCopy(len(content), md5, key, typ, gray, at)
	if k.DataID == switchDataID {
		c.switches = parseSwitches(content)
	}
	s.texts.put(c, content)
	return c
}

func describedCopy(size int, md5, key, typ, gray string, at time.Time) *Copy {
	return &Copy{
		Size: size, MD5: strings.Clone(md5), EncryptedKey: strings.Clone(key), Type: word(typ), Modified: at.UnixMilli(), Gray: word(gray),
	}
}

func deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
