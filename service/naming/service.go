package naming

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store"
)

// Options configures a Service. Zero durations select the Nacos defaults.
type Options struct {
	Records *records.Registry // may be nil
	Store   *store.Store      // the source of durable data, whose commits the Service observes; may be nil
	Log     *slog.Logger
	Labels  Labels
	// Leads reports whether this node is the one that deletes expired durable data. Nil means
	// always.
	Leads func() bool
	// Recheck starts a health check of an unhealthy persistent instance that is being registered
	// again as healthy. It returns false if the instance has no health check. It may be nil.
	Recheck func(k Key, ip string, port uint16) bool
	// Detected is called when an instance is marked unhealthy after missed heartbeats, with the
	// time since its last heartbeat. It must not block, and may be nil.
	Detected func(k Key, silent time.Duration)
	// Clock measures the age of leases. If it is nil, pauses of the process count too.
	Clock *lease.Clock
	// Paused reports whether the process was suspended recently. It defaults to Clock.WasPaused.
	Paused func() bool
	// MaySubscribe is the permission check of subscriptions. It is applied when a subscription is
	// made or renewed and by Reauthorize, never during a push. Nil allows all subscriptions.
	MaySubscribe func(user string, k Key) bool
	// HistoryStart returns the time, in Unix ms, before which Happenings omits the events of a
	// namespace. It may be nil.
	HistoryStart func(namespace string) int64

	Expire             bool          // remove instances whose heartbeats stop
	ClientExpired      time.Duration // idle limit of an HTTP client, and how long the clients of an unreachable node are kept
	CleanEmptyInterval time.Duration // the interval between removals of empty services
	CleanEmptyAfter    time.Duration // how long a service may be empty before it is removed
	CleanMetaInterval  time.Duration // delay before rechecking a cleanup that failed or that is the leader's job
	CleanMetaAfter     time.Duration // retention of the settings and overlays of removed services and instances

	Worker int // snowflake worker ID, up to MaxWorker; should differ between nodes
}

// Service is the facade that the protocol handlers call. It chooses between the ephemeral and the
// persistent operation service, falls back from one to the other, and delegates every other change to
// its owner. Queries read the Registry directly.
type Service struct {
	*Registry
	ephemeral     *ephemeralService
	persistent    *persistentService
	overrides     *overrideService
	settings      *settingsService
	subscriptions *subscriptionService
	loader        *durableLoader
	cleaner       *cleaner

	queries   clientQueries
	switches  *switchStore
	labels    Labels
	revisions *distro.Clock // the source of ListTime
}

// New creates a Service and loads the durable data from the database. Run starts its background
// work.
func New(o Options) (*Service, error) {
	o.setDefaults()
	r := newRegistry()
	r.cleanMetaAfter = o.CleanMetaAfter.Milliseconds()
	r.journal.visibleSince = o.HistoryStart
	r.ids.worker = int64(o.Worker & MaxWorker)
	var writer durableWriter
	var db *persistence.DB
	if o.Store != nil {
		writer.store, db = o.Store, o.Store.DB
	}
	locks, cleanups := &serviceLocks{seed: r.seed}, newWorkQueue[Key]()

	s := &Service{Registry: r, switches: new(switchStore), labels: o.Labels, revisions: new(distro.Clock)}
	s.switches.reset()
	s.ephemeral = &ephemeralService{
		Registry: r, switches: s.switches, dueCleanups: cleanups, log: o.Log,
		clock: o.Clock, paused: o.Paused, detected: o.Detected, expire: o.Expire, clientExpired: o.ClientExpired,
	}
	s.persistent = &persistentService{Registry: r, writer: writer, recheck: o.Recheck, log: o.Log}
	if db != nil {
		s.persistent.isHeld = db.IsHeldInstance
	}
	s.overrides = &overrideService{Registry: r, writer: writer, locks: locks, leads: o.Leads, retryInterval: o.CleanMetaInterval, log: o.Log}
	s.settings = &settingsService{
		Registry: r, writer: writer, locks: locks, switches: s.switches, records: o.Records,
		leads: o.Leads, retryInterval: o.CleanMetaInterval, log: o.Log,
	}
	s.subscriptions = &subscriptionService{Registry: r, switches: s.switches, maySubscribe: o.MaySubscribe}
	s.ServePeers(peers.Alone(""))
	s.loader = &durableLoader{db: db, persistent: s.persistent, overrides: s.overrides, settings: s.settings}
	s.cleaner = &cleaner{
		Registry: r, overrides: s.overrides, settings: s.settings, queue: cleanups, log: o.Log,
		emptyInterval: o.CleanEmptyInterval, emptyAfter: o.CleanEmptyAfter, retryInterval: o.CleanMetaInterval,
	}
	if db == nil {
		return s, nil
	}
	return s, s.loader.load()
}

func (o *Options) setDefaults() {
	def := func(d *time.Duration, v time.Duration) {
		if *d == 0 {
			*d = v
		}
	}
	if o.Recheck == nil {
		o.Recheck = func(Key, string, uint16) bool { return false }
	}
	if o.Paused == nil {
		o.Paused = o.Clock.WasPaused
	}
	if o.Leads == nil {
		o.Leads = func() bool { return true }
	}
	def(&o.ClientExpired, 3*time.Minute)
	def(&o.CleanEmptyInterval, time.Minute)
	def(&o.CleanEmptyAfter, time.Minute)
	def(&o.CleanMetaInterval, 5*time.Second)
	def(&o.CleanMetaAfter, time.Minute)
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
}

// Replicate enables replication of ephemeral instances. Call it once, before s and o.Members run
// and before any registration.
func (s *Service) Replicate(o Spread) {
	s.ephemeral.Replicate(o)
	s.revisions = o.Syncer.Clock()
	s.subscriptions.serveHandover()
}

// Run performs the background work, such as heartbeat expiry, indexing and cleanup, until ctx is
// canceled.
func (s *Service) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.cleaner.run(ctx) })
	wg.Go(func() { s.index.run(ctx) })
	wg.Go(func() { s.cleaner.pruneServicesAndViews(ctx) })
	s.ephemeral.run(ctx)
	return nil
}

// List is a request for the instances of a service.
type List struct {
	Key         Key
	Clusters    string // comma-separated; blank means all
	HealthyOnly bool
	Consumer    string // the caller's IP, for label selectors
}

// List returns the instances of a service as JSON. An unknown service yields an empty list.
func (s *Service) List(q List) DatedList {
	return s.datedList(q.Key, listQuery{clusters: q.Clusters, healthyOnly: q.HealthyOnly}, q.Consumer)
}

// PushData returns the JSON payload of a UDP push.
func (s *Service) PushData(k Key, clusters, consumer string) []byte {
	return s.datedList(k, listQuery{clusters: clusters, push: true}, consumer).pushPayload()
}

// Info returns the instance list in the gRPC format, where the service name has no group prefix.
// omitClusters drops the clusters field, for a request that did not have it.
func (s *Service) Info(q List, omitClusters bool) DatedList {
	return s.datedList(q.Key, listQuery{clusters: q.Clusters, healthyOnly: q.HealthyOnly, stream: true, omitClusters: omitClusters}, q.Consumer)
}
