package distro

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
)

// Snapshots lets an initial load transfer the live records in the Store's own format, and in the
// order in which the Store merges them fastest.
type Snapshots interface {
	// Open starts a pass over the records. Each call of next appends a page of limited size to b.
	// The pages must include every record that exists throughout the pass, unless a tombstone
	// supersedes it. A pass can be abandoned, so it must hold no lock between calls.
	Open() (next func(b []byte) (page []byte, more bool))
	// NewDecoder returns a function that decodes a page. The records are valid until its next call.
	NewDecoder() func(page []byte) ([]Record, error)
}

// codeUnknownPass is the error code for a page request that continues no snapshot pass, for example
// because the source has restarted.
const codeUnknownPass = codeNotReady + 1

// passIdleTimeout is how long a source waits for the next page request.
const passIdleTimeout = time.Minute

// snapshotPass is a peer's position in a snapshot of this node.
type snapshotPass struct {
	id, page uint64 // the expected request
	next     func([]byte) ([]byte, bool)
	usedAt   time.Time
}

// handleSnapshot responds with the next page of the caller's pass. Page 0 starts a pass. The
// response starts with the number of the next page to request, or 0 after the last page.
func (s *Syncer) handleSnapshot(ctx context.Context, b []byte) ([]byte, error) {
	from, err := callerAddr(ctx)
	if err != nil {
		return nil, err
	}
	if !s.Ready() {
		return nil, peer.Errorf(codeNotReady, "the node is still starting")
	}
	r := newReader(b)
	id, page := r.Uvarint(), r.Uvarint()
	if r.Failed() {
		return nil, badRequestError(r.err())
	}
	s.noteDump()
	s.mu.Lock()
	pass := s.passes[from]
	delete(s.passes, from) // No other request can use the pass meanwhile.
	s.mu.Unlock()
	if page == 0 {
		pass.next = s.snapshots.Open()
	} else if pass.id != id || pass.page != page {
		return nil, peer.Errorf(codeUnknownPass, "the snapshot has expired")
	}
	buf, _ := s.dumpBuffers.Get().(*messageWriter)
	defer s.dumpBuffers.Put(buf)
	var more bool
	buf.b, more = pass.next(buf.b[:0])
	if !more {
		return pageResponse(0, buf.b), nil
	}
	s.mu.Lock()
	s.passes[from] = snapshotPass{id, page + 1, pass.next, time.Now()}
	s.mu.Unlock()
	return pageResponse(page+1, buf.b), nil
}

// expirePasses releases the passes that their peers have abandoned.
func (s *Syncer) expirePasses() {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.passes, func(_ string, p snapshotPass) bool { return time.Since(p.usedAt) > passIdleTimeout })
}

// loadSnapshot loads the live records of m, and returns how many it received.
func (s *Syncer) loadSnapshot(ctx context.Context, m cluster.Member) (int, error) {
	id := s.clock.Next(0) // A new revision serves as the unique ID of the pass.
	page := uint64(0)
	decode, spare := s.snapshots.NewDecoder(), s.snapshots.NewDecoder()
	return s.mergePages(m, func() ([]Record, bool, error) {
		r, err := s.fetchPage(ctx, m, rpcSnapshot, id, page)
		if err != nil {
			return nil, false, err
		}
		next := r.Uvarint()
		if r.Failed() || (next != 0 && next != page+1) {
			return nil, false, fmt.Errorf("%s: %w", m.Addr, errMalformedMessage)
		}
		page = next
		decode, spare = spare, decode // The previous page may still be merging, so use the other decoder.
		recs, err := decode(r.Rest())
		return recs, next != 0, err
	})
}
