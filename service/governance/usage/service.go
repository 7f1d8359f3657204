package usage

import (
	"context"
	"errors"
	"hash/maphash"
	"io/fs"
	"log/slog"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service/base/inventory"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	sampleInterval = time.Minute
	saveInterval   = 10 * time.Minute
	// A report takes a new sample, unless the last one had at least largeSampleSize entries and is
	// younger than sampleTTL.
	largeSampleSize = 20_000
	sampleTTL       = 15 * time.Second

	rpcUsage = "usage"
)

// Options configures a Service.
type Options struct {
	Queries *Queries
	Naming  *naming.Service // nil if the module is disabled
	Config  *config.Service // nil if the module is disabled
	Peers   *peers.Nodes
	File    string // persists the table across restarts
	Log     *slog.Logger

	// MayRegister reports whether an account has the permission to register a service. It must not block. If
	// it is nil, every account has.
	MayRegister func(account string, k naming.Key) bool

	Retention wallclock.Retention // the clock for deleting old data; nil means the wall clock
}

// Service maintains the usage table of one node. Client requests never acquire its lock. That lock
// is acquired before the locks of the query stripes, the service registry and the config cache.
type Service struct {
	o Options

	edgesQuery     *peers.Query[edgesRequest, edgesResponse]
	addressesQuery *peers.Query[[]naming.Key, [][]string]
	targetsQuery   *peers.Query[[]Providers, [][]target]

	mu             sync.Mutex // guards the following fields
	table          table
	callers        callerResolver
	sampledAt      time.Time
	sampleSize     int    // number of entries in the last sample
	target, caller []byte // scratch buffers
	from           sender // scratch buffers
}

// New loads the table from o.File. It registers a peer handler, so it must be called before the
// node serves requests.
func New(o Options) *Service {
	s := &Service{
		o: o, callers: callerResolver{naming: o.Naming, mayRegister: o.MayRegister, seed: maphash.MakeSeed()},
		table: table{named: map[string]*Seen{}, others: map[string]*Seen{}, reads: map[string]*Seen{}, lookups: map[string]*Seen{}, recordingSince: time.Now().UnixMilli()},
	}
	if err := s.table.load(o.File); err != nil && !errors.Is(err, fs.ErrNotExist) {
		o.Log.Warn("failed to load recorded dependencies; recording starts from scratch", "file", o.File, "error", err)
	}
	s.edgesQuery = peers.NewQuery(o.Peers, rpcUsage, s.edgesForPeer)
	s.addressesQuery = peers.NewQuery(o.Peers, rpcAddresses, s.localAddresses).WithTimeout(providerTimeout)
	s.targetsQuery = peers.NewQuery(o.Peers, rpcTargets, s.localTargets).WithTimeout(providerTimeout)
	return s
}

// Run samples usage and saves the table periodically, and once more when ctx is canceled. It also
// trims the table and drains the buffered queries.
func (s *Service) Run(ctx context.Context) error {
	sample, save := time.NewTicker(sampleInterval), time.NewTicker(saveInterval)
	defer sample.Stop()
	defer save.Stop()
	for {
		select {
		case <-ctx.Done():
			s.withLock(s.sample)
			s.save()
			return nil
		case <-s.o.Queries.halfFull:
			s.withLock(s.drainQueries)
		case <-sample.C:
			s.withLock(func(now time.Time) { s.table.trim(now, wallclock.Now(s.o.Retention)) })
			s.withLock(s.sample)
		case <-save.C:
			s.save()
		}
	}
}

func (s *Service) withLock(do func(now time.Time)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do(time.Now())
}

func (s *Service) save() {
	s.mu.Lock()
	all := s.table.records()
	s.mu.Unlock()
	if len(all) == 1 { // only the header, so an idle server writes nothing
		return
	}
	if err := writeRecords(s.o.File, all); err != nil {
		s.o.Log.Warn("failed to save recorded dependencies", "file", s.o.File, "error", err)
	}
}

// drainQueries moves the buffered queries to the table. The caller must hold s.mu.
func (s *Service) drainQueries(now time.Time) {
	if now.Sub(s.callers.builtAt) > sampleTTL {
		s.callers.builtAt = time.Time{} // rebuild the address index when it is next used
	}
	ms := now.UnixMilli()
	s.o.Queries.drain(func(target []byte, from sender, count int64) {
		seen := Seen{First: ms, Last: ms, Queries: count}
		s.addEdge(target, from, seen)
		s.table.addRead(target, from, seen)
		s.table.addLookup(target, from, seen)
	})
	if s.o.Queries.dropped.Swap(false) {
		s.table.lastLoss = ms
	}
}

func (s *Service) addEdge(target []byte, from sender, seen Seen) {
	s.caller, seen.Inferred = s.callers.appendCaller(s.caller[:0], from)
	s.table.add(target, s.caller, seen)
}

// sample updates the table from the buffered queries and the current subscriptions and listeners.
// The caller must hold s.mu.
func (s *Service) sample(now time.Time) {
	s.sampledAt = now
	s.sampleSize = 0
	s.callers.builtAt = time.Time{} // rebuild the address index when it is next used
	s.drainQueries(now)
	for _, seen := range s.table.all {
		seen.Clients = 0
	}
	s.table.pollers = s.table.pollers[:0]
	one := Seen{First: now.UnixMilli(), Last: now.UnixMilli(), Clients: 1}
	// count records one subscription or listener. The callers are ownServices, the services that the client has
	// registered. Without any, the caller is derived from its identity. poller is the ID of an HTTP subscriber, or "".
	count := func(via string, to Party, ownServices []*naming.Key, ip, app, account, poller string) {
		s.sampleSize++
		s.target = appendTarget(s.target[:0], via, to)
		for _, k := range ownServices {
			s.caller = OfService(*k).appendKey(s.caller[:0])
			s.table.add(s.target, s.caller, one)
			s.table.markPoller(poller)
		}
		if len(ownServices) == 0 {
			s.from = sender{append(s.from.ip[:0], truncateName(ip)...), append(s.from.app[:0], truncateName(app)...), append(s.from.account[:0], account...)}
			s.addEdge(s.target, s.from, one)
			s.table.markPoller(poller)
		}
	}
	if s.o.Naming != nil {
		s.o.Naming.EachSubscription(func(to *naming.Key, ownServices []*naming.Key, ip, app, account, poller string) {
			count(ViaSubscription, OfService(*to), ownServices, ip, app, account, poller)
		})
	}
	if s.o.Config != nil {
		s.o.Config.Cache().EachListener(func(k *config.Key, c *config.Client) {
			count(ViaListener, OfConfig(*k), nil, c.IP, c.App, c.Account, "")
		})
	}
	if s.callers.builtAt.IsZero() { // this sample did not use the index, so free it
		s.callers.index = nil
	}
	s.sampleSize += len(s.callers.index)
}

// edgesRequest requests a node's recent edges that start or end in a namespace.
type edgesRequest struct {
	Namespace string `json:"namespace"`
	Days      int    `json:"days"`
}

type edgesResponse struct {
	Edges  []edgeRecord `json:"edges"`
	Packed packedEdges  `json:"packed,omitzero"`
	Since  int64        `json:"since"`
	Lost   bool         `json:"lost"` // the node dropped some usage during the period

	// Pollers identifies the HTTP subscribers of each edge, by its position in Edges or Packed.
	Pollers map[int]inventory.IDs `json:"pollers,omitempty"`
}

// refresh takes a new sample, unless the last one is large and recent. The caller must hold s.mu.
func (s *Service) refresh(now time.Time) {
	if s.sampleSize < largeSampleSize || now.Sub(s.sampledAt) > sampleTTL {
		s.sample(now)
	}
}

// localEdges returns this node's edges for a report.
func (s *Service) localEdges(q edgesRequest) edgesResponse {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.refresh(now)
	start := now.Add(-time.Duration(q.Days) * day).UnixMilli()
	a := edgesResponse{Since: s.table.recordingSince, Lost: s.table.lastLoss >= start}
	pollers := map[*Seen]inventory.IDs{}
	for _, p := range s.table.pollers {
		pollers[p.edge] = append(pollers[p.edge], p.id)
	}
	a.Pollers = map[int]inventory.IDs{}
	for key, seen := range s.table.all {
		if _, from, to := parseKey(key); seen.Last >= start && (to.Namespace == q.Namespace || from.Namespace == q.Namespace) {
			if ids := pollers[seen]; ids != nil {
				a.Pollers[len(a.Edges)] = ids
			}
			a.Edges = append(a.Edges, edgeRecord{*seen, key})
		}
	}
	return a
}
