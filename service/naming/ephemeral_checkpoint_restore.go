package naming

import (
	"bytes"
	"context"
	"hash/maphash"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/persistence/notes"
	"github.com/pharos-registry/pharos/service/base/peers"
)

// maxRestorers limits the goroutines that restore a checkpoint. Each reads the whole file and
// restores a share of the services.
const maxRestorers = 4

// Recall restores the instances from the checkpoint on a standalone server. Call it before serving
// clients.
func (m *Memory) Recall() {
	began := time.Now()
	file, ok := m.openPrevious()
	m.s.orphans.restoreFailed.Store(!ok)
	if file == nil {
		return
	}
	all := make([]*restorer, min(runtime.GOMAXPROCS(0), maxRestorers))
	var wg sync.WaitGroup
	for i := range all {
		r := &restorer{s: m.s, now: lease.Now(), parser: recordParser{interner: m.s.interner}}
		all[i] = r
		wg.Go(func() { r.run(file, uint64(i), uint64(len(all))) }) //nolint:gosec // an index is never negative
	}
	wg.Wait()
	count, failures := 0, 0
	fromCluster := false
	for _, r := range all {
		count += r.count
		failures += r.failures
		fromCluster = fromCluster || r.fromCluster
	}
	if failures > 0 {
		m.s.log.Warn("failed to restore some saved ephemeral instances", "file", m.path, "count", failures)
	} else if !fromCluster { // the file holds exactly the restored state, so Run can append to it
		m.restored = file
		m.tracking.Store(true)
	}
	if count > 0 {
		m.s.log.Info("restored saved ephemeral instances; serving them while their clients reconnect", "count", count, "took", time.Since(began))
	}
}

// restorer restores a share of the services in a checkpoint. It reuses its buffers between notes to
// minimize garbage at startup.
type restorer struct {
	s      *ephemeralService
	now    int64 // lease timestamp
	parser recordParser
	note   note
	names  string // the current service, as encoded in a note's key
	key    Key    // the current service, decoded

	count, failures int
	fromCluster     bool // the file was written in cluster mode
}

// run restores the services whose hash modulo partCount equals partIndex.
func (r *restorer) run(file *notes.Reader, partIndex, partCount uint64) {
	err := file.Each(func(id, b []byte) {
		client, names, _ := bytes.Cut(id, []byte(idPartSeparator))
		if maphash.Bytes(r.s.seed, names)%partCount != partIndex {
			return
		}
		if !r.selectService(names) || r.note.read(b) != nil || r.restoreNote(client) != nil {
			r.failures++
		}
	})
	if err != nil {
		r.failures++
	}
}

// selectService sets the current service from its encoded names. It returns false if they are
// malformed.
func (r *restorer) selectService(names []byte) bool {
	if len(names) > 0 && string(names) == r.names {
		return true
	}
	// Prepend an empty client ID to form a record ID.
	id := idPartSeparator + string(names)
	_, p, ok := splitRecordID(id)
	if ok {
		r.names, r.key = id[len(idPartSeparator):], p.Key
	}
	return ok
}

// restoreNote registers the instances in r.note for the given client and the current service. For a
// tombstone, it only sets r.fromCluster.
func (r *restorer) restoreNote(client []byte) error {
	if r.note.tombstone {
		r.fromCluster = true
		return nil
	}
	s := r.s
	c := s.lockClient(client)
	defer s.releaseClient(c)
	if c.connected {
		s.markOrphaned(c, 0)
	}
	for i, x := range r.note.recs {
		in, err := r.parser.parse(x.data)
		if err != nil {
			return err
		}
		c.slowSDK = r.parser.slowSDK
		if _, err := s.publishAt(c, slotKey{r.key, i}, &in, r.now, true); err != nil {
			return err
		}
		r.count++
		r.fromCluster = r.fromCluster || x.rev != 0 // only a cluster assigns revisions
	}
	c.lastActive.Store(r.now)
	s.wheel.scheduleClient(c, r.now+idleClientTimeout.Milliseconds())
	return nil
}

// warmPeerWindow is the uptime after which a node knows all instances, because each has sent a
// heartbeat by then.
const warmPeerWindow = DefaultDelete * time.Millisecond

// maxRestoreBatch limits the number of records passed to Distro in one call.
const maxRestoreBatch = 1000

// Rejoin restores the checkpoint on a cluster node; it implements distro's Options.Recall.
// completeFor is how long the peer that supplied the initial load has had all records. If
// completeFor exceeds this node's downtime or reaches warmPeerWindow, Rejoin trusts the peer,
// ignores the checkpoint's instances and returns true. If all nodes were down, each node
// contributes its checkpoint.
func (m *Memory) Rejoin(completeFor time.Duration) (complete bool) {
	defer func() { m.s.orphans.restoredAt.Store(lease.Now()) }()
	// A node with an empty disk is joining a cluster that has lost its instances.
	if !m.hasRunBefore && m.s.replicas != nil && m.s.hasPeerLostInstances() {
		m.s.orphans.restoreFailed.Store(true)
		return false
	}
	if completeFor >= warmPeerWindow {
		return true
	}
	file, ok := m.openPrevious()
	// The time since the checkpoint was last written is this node's downtime.
	if file != nil && completeFor > time.Since(file.At).Abs() {
		// The peer that supplied the load started recently, and received no changes until the other nodes
		// noticed. In a rolling restart, removals from that period may exist only in their checkpoints, so
		// restore only the tombstones.
		m.restoreRecords(file, true)
		return true
	}
	// The checkpoint is missing, and the peer started recently. The instances count as lost only if a peer
	// has lost its instances too.
	if _, err := os.Stat(m.path); !ok && err != nil && completeFor > 0 {
		ok = !m.s.hasPeerLostInstances()
	}
	m.s.orphans.restoreFailed.Store(!ok)
	if file == nil {
		return false
	}
	if count := m.restoreRecords(file, false); count > 0 {
		m.s.log.Info("restored saved ephemeral instances; serving them while their clients reconnect", "count", count)
	}
	return false
}

// callLostInstances returns whether a node still lacks the instances of its previous run.
const callLostInstances = "naming.lost"

// hasPeerLostInstances lets a node with an empty disk distinguish a restored cluster, whose
// providers must register again, from a new one. A missing node does not count, because the nodes
// of a new cluster also start one after another.
func (s *ephemeralService) hasPeerLostInstances() bool {
	responses, _ := s.lostInstances.Others(context.Background(), struct{}{})
	return slices.ContainsFunc(responses, func(r peers.Response[bool]) bool { return r.Value })
}

func (s *ephemeralService) serveLostInstances() {
	nodes := peers.New(s.replicas.self, s.replicas.Members, s.replicas.Peer)
	s.lostInstances = peers.NewQueryRPC(nodes, callLostInstances, time.Second, func(struct{}) bool {
		if m := s.checkpoint; m != nil && s.orphans.restoredAt.Load() == 0 { // Rejoin has not finished
			_, err := os.Stat(m.path)
			return m.hasRunBefore && err != nil
		}
		return s.orphans.restoreFailed.Load()
	})
}

// restoreRecords passes the checkpoint's records, or only its tombstones, to Distro and returns how
// many it passed.
func (m *Memory) restoreRecords(file *notes.Reader, removalsOnly bool) (count int) {
	replicas := m.s.replicas
	recs := make([]distro.Record, 0, maxRestoreBatch)
	err := file.Each(func(id, b []byte) {
		if removalsOnly && !bytes.HasPrefix(b, []byte{noteTombstone}) {
			return
		}
		for _, r := range recordsFromNote(string(id), bytes.Clone(b), replicas.self) {
			if removalsOnly {
				r.Heard = time.Time{} // so that a local expiry cannot remove an instance that peers have heard from
			}
			count++
			recs = append(recs, r)
			if len(recs) == maxRestoreBatch {
				replicas.Syncer.Take(recs)
				recs = recs[:0]
			}
		}
	})
	replicas.Syncer.Take(recs)
	if err != nil {
		m.s.log.Warn("failed to restore some saved ephemeral instances", "file", m.path, "error", err)
	}
	return count
}
