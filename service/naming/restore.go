package naming

import (
	"bytes"
	"hash/maphash"
	"runtime"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/persistence/notes"
)

// maxRestorers limits the goroutines that restore a checkpoint. Each reads the whole file and
// restores a share of the services.
const maxRecallers = 4

// Recall restores the instances from the checkpoint on a standalone server. Call it before serving
// clients.
func (m *Memory) Recall() {
	began := time.Now()
	was, ok := m.read()
	m.s.former.unknown.Store(!ok)
	if was == nil {
		return
	}
	all := make([]*recaller, min(runtime.GOMAXPROCS(0), maxRecallers))
	var wg sync.WaitGroup
	for i := range all {
		r := &recaller{s: m.s, now: time.Now().UnixMilli(), parser: recordParser{interner: m.s.interner}}
		all[i] = r
		wg.Go(func() { r.run(was, uint64(i), uint64(len(all))) }) //nolint:gosec // an index is never negative
	}
	wg.Wait()
	count, bad, shared := 0, 0, false
	for _, r := range all {
		count, bad, shared = count+r.count, bad+r.bad, shared || r.shared
	}
	if bad > 0 {
		m.s.o.Log.Warn("failed to restore some saved ephemeral instances", "file", m.path, "count", bad)
	} else if !shared {
		m.recalled = was
		m.follows.Store(true)
	}
	if count > 0 {
		m.s.o.Log.Info("restored saved ephemeral instances; serving them while their clients reconnect", "count", count, "took", time.Since(began))
	}
}

// restorer restores a share of the services in a checkpoint. It reuses its buffers between notes to
// minimize garbage at startup.
type recaller struct {
	s      *Service
	now    int64 // Unix ms
	parser recordParser
	note   note
	names  string // the current service, as encoded in a note's key
	key    Key    // the current service, decoded

	count, bad int
	shared     bool // the file was written in cluster mode
}

// run restores the services whose hash modulo parts equals part.
func (r *recaller) run(was *notes.Reader, part, parts uint64) {
	err := was.Each(func(id, b []byte) {
		client, names, _ := bytes.Cut(id, []byte(recordSeparator))
		if maphash.Bytes(r.s.seed, names)%parts != part {
			return
		}
		if !r.turnTo(names) || r.note.read(b) != nil || r.show(client) != nil {
			r.bad++
		}
	})
	if err != nil {
		r.bad++
	}
}

// selectService sets the current service from its encoded names. It returns false if they are
// malformed.
func (r *recaller) turnTo(names []byte) bool {
	if len(names) > 0 && string(names) == r.names {
		return true
	}
	id := recordSeparator + string(names)
	_, p, ok := splitRecordID(id)
	if ok {
		r.names, r.key = id[len(recordSeparator):], p.Key
	}
	return ok
}

// restoreNote registers the instances in r.note for the given client and the current service.
func (r *recaller) show(client []byte) error {
	if r.note.gone {
		r.shared = true
		return nil
	}
	s := r.s
	c := s.lockClient(client)
	defer s.releaseFormer(c)
	if c.connected {
		s.recognize(c)
	}
	for i, x := range r.note.recs {
		in, err := r.parser.parse(x.data)
		if err != nil {
			return err
		}
		if _, err := s.publishAt(c, place{r.key, i}, &in, r.now, true); err != nil {
			return err
		}
		r.count, r.shared = r.count+1, r.shared || x.rev != 0
	}
	c.used.Store(r.now)
	s.wheel.scheduleClient(c, r.now+idleClient.Milliseconds())
	return nil
}

// warmPeerWindow is the uptime after which a node knows all instances, because each has sent a
// heartbeat by then.
const settled = DefaultDelete * time.Millisecond

// maxRestoreBatch limits the number of records passed to Distro in one call.
const takeBack = 1000

// Rejoin restores the checkpoint on a cluster node; it implements distro's Options.Recall.
// completeFor is how long the source of the initial load has had all records. If that exceeds this
// node's downtime or warmPeerWindow, the source is trusted and the checkpoint's instances are
// ignored. If all nodes were down, each contributes its checkpoint.
func (m *Memory) Rejoin(known time.Duration) (complete bool) {
	if known >= settled {
		return true
	}
	was, ok := m.read()
	if was != nil && known > time.Since(was.At) {
		// The source node started recently and received no changes until its peers noticed. In a
		// rolling restart, removals from that period may exist only in their checkpoints.
		m.takeBack(was, true)
		return true
	}
	m.s.former.unknown.Store(!ok)
	if was == nil {
		return false
	}
	if count := m.takeBack(was, false); count > 0 {
		m.s.o.Log.Info("restored saved ephemeral instances; serving them while their clients reconnect", "count", count)
	}
	return false
}

// restoreRecords passes the checkpoint's records, or only its tombstones, to Distro and returns
// their number.
func (m *Memory) takeBack(was *notes.Reader, removalsOnly bool) (count int) {
	replicas := m.s.replicas
	recs := make([]distro.Record, 0, takeBack)
	err := was.Each(func(id, b []byte) {
		if removalsOnly && !bytes.HasPrefix(b, []byte{noteGone}) {
			return
		}
		for _, r := range recordsOf(string(id), bytes.Clone(b), replicas.self) {
			if removalsOnly {
				r.Heard = time.Time{} // so that a local expiry cannot remove an instance that peers have heard from
			}
			if count, recs = count+1, append(recs, r); len(recs) == takeBack {
				replicas.Syncer.Take(recs)
				recs = recs[:0]
			}
		}
	})
	replicas.Syncer.Take(recs)
	if err != nil {
		m.s.o.Log.Warn("failed to restore some saved ephemeral instances", "file", m.path, "error", err)
	}
	return count
}
