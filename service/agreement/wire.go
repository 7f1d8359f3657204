package agreement

import (
	"context"
	"fmt"
	"hash/fnv"
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
)

// Names of the peer RPCs.
const (
	callSums = "agreement.sums"
	callKeys = "agreement.keys"
)

// numBuckets is the number of hash buckets per kind. It is part of the peer protocol and must never
// change.
const buckets = 256

// maxKeys limits the number of keys in one response.
const maxKeys = 20_000

// checksums holds one checksum per bucket for one kind of data.
type sums []uint64

// sumsResponse carries a node's checksums for all kinds. For compatibility between releases, fields
// may only be added.
type sumsAnswer struct {
	Ready bool            `json:"ready"` // if false, Sums must be ignored
	Sums  map[string]sums `json:"sums,omitempty"`
}

// keysRequest requests the key digests in the given buckets of one kind.
type keysRequest struct {
	Kind    string `json:"kind"`
	Buckets []int  `json:"buckets"`
}

// keysResponse maps keys to their digests.
type keysAnswer struct {
	Keys map[string]uint64 `json:"keys"`
	More bool              `json:"more,omitempty"` // Keys is truncated
}

// bucketOf returns the hash and the bucket of key. Both are the same on every node.
func bucketOf(key string) (h uint64, bucket int) {
	f := fnv.New64a()
	_, _ = f.Write([]byte(key))
	h = f.Sum64()
	return h, int(h % buckets)
}

// mix combines a key's hash with its digest, so that swapping the digests of two keys changes the
// checksum.
func mix(h, digest uint64) uint64 {
	const odd = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio
	x := (h ^ bits.RotateLeft64(digest, 31)) * odd
	return x ^ x>>29
}

// checksumTTL is how long computed checksums are reused. Stale checksums are safe, because keys in
// mismatched buckets are read again and a difference must be found twice.
const tallyTime = time.Second

// checksumCache caches the checksums of one kind, so that concurrent comparisons with several peers
// share one scan of the data.
type tally struct {
	keys atomic.Int64 // number of keys in the last scan

	mu   sync.Mutex // guards the following fields
	at   time.Time
	sums sums
}

func (t *tally) of(s *Source) sums {
	if s.Kept != nil {
		return s.Kept.sums()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if now := time.Now(); t.sums == nil || now.Sub(t.at) >= tallyTime {
		sums, keys := s.sums()
		t.at, t.sums = now, sums
		t.keys.Store(keys)
	}
	return t.sums
}

func (s *Source) sums() (out sums, keys int64) {
	out = make(sums, buckets)
	s.Each(func(key string, digest uint64) bool {
		h, b := bucketOf(key)
		out[b] += mix(h, digest)
		keys++
		return true
	})
	return out, keys
}

func (s *Source) keys(in []int) keysAnswer {
	var wanted [buckets]bool
	for _, b := range in {
		if b >= 0 && b < buckets {
			wanted[b] = true
		}
	}
	out := keysAnswer{Keys: map[string]uint64{}}
	s.Each(func(key string, digest uint64) bool {
		if _, b := bucketOf(key); !wanted[b] {
			return true
		}
		if len(out.Keys) == maxKeys {
			out.More = true
			return false
		}
		out.Keys[key] = digest
		return true
	})
	return out
}

func (s *Source) off() bool { return s.Off != nil && s.Off() }

func (a *Auditor) answerSums(context.Context, struct{}) (sumsAnswer, error) {
	out := sumsAnswer{Ready: a.o.Ready(), Sums: map[string]sums{}}
	if !out.Ready {
		return out, nil
	}
	for i := range a.o.Sources {
		if s := &a.o.Sources[i]; !s.off() {
			out.Sums[s.Kind] = a.tallies[i].of(s)
		}
	}
	return out, nil
}

func (a *Auditor) answerKeys(_ context.Context, q keysRequest) (keysAnswer, error) {
	for i := range a.o.Sources {
		if s := &a.o.Sources[i]; s.Kind == q.Kind {
			return s.keys(q.Buckets), nil
		}
	}
	return keysAnswer{}, peer.Errorf(peer.BadRequest, "unknown data kind %q", q.Kind)
}

// diffResult is the result of one comparison with a peer.
type found struct {
	diffs []Difference
	more  bool
}

// findDifferences fetches the checksums of m, and compares the keys in the buckets that do not
// match the local checksums.
func (a *Auditor) differences(ctx context.Context, m *cluster.Member) (found, error) {
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	theirs, err := peer.Call[struct{}, sumsAnswer](ctx, a.o.Peer, m.PeerAddr(), callSums, struct{}{})
	if err != nil {
		return found{}, err
	}
	if !theirs.Ready {
		return found{}, errNotReady
	}
	var all found
	for i := range a.o.Sources {
		s := &a.o.Sources[i]
		their := theirs.Sums[s.Kind]
		if s.off() || len(their) != buckets { // the peer has suspended this kind, or its version lacks it
			continue
		}
		mine := a.tallies[i].of(s)
		var differ []int
		for b := range buckets {
			if mine[b] != their[b] {
				differ = append(differ, b)
			}
		}
		if len(differ) == 0 {
			continue
		}
		if err := a.list(ctx, m, s, differ, &all); err != nil {
			return found{}, err
		}
	}
	return all, nil
}

// diffBuckets compares the keys of s in the given buckets with m, and appends the differences to
// all.
func (a *Auditor) list(ctx context.Context, m *cluster.Member, s *Source, differ []int, all *found) error {
	there, err := peer.Call[keysRequest, keysAnswer](ctx, a.o.Peer, m.PeerAddr(), callKeys, keysRequest{s.Kind, differ})
	if err != nil {
		return fmt.Errorf("%s: %w", s.Kind, err)
	}
	here := s.keys(differ)
	keys := make([]string, 0, len(there.Keys))
	for key, theirs := range there.Keys {
		if mine := here.Keys[key]; mine != theirs && (mine != 0 || !here.More) { // a truncated list does not prove that a key is absent
			keys = append(keys, key)
		}
	}
	for key := range here.Keys {
		if _, ok := there.Keys[key]; !ok && !there.More {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys) // so that every comparison truncates to the same keys
	all.more = all.more || here.More || there.More || len(keys) > maxListed
	for _, key := range keys[:min(len(keys), maxListed)] {
		all.diffs = append(all.diffs, Difference{Kind: s.Kind, Key: key, Mine: here.Keys[key], Theirs: there.Keys[key]})
	}
	return nil
}
