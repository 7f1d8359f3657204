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
	rpcSums = "agreement.sums"
	rpcKeys = "agreement.keys"
)

// numBuckets is the number of hash buckets per kind. It is part of the peer protocol and must never
// change.
const numBuckets = 256

// maxKeys limits the number of keys in one response.
const maxKeys = 20_000

// checksums holds one checksum per bucket for one kind of data.
type checksums []uint64

// sumsResponse carries a node's checksums for all kinds. For compatibility between releases, fields
// may only be added.
type sumsResponse struct {
	Ready bool                 `json:"ready"` // the node has finished its initial load; if false, Sums must be ignored
	Sums  map[string]checksums `json:"sums,omitempty"`
}

// keysRequest requests the key digests in the given buckets of one kind.
type keysRequest struct {
	Kind    string `json:"kind"`
	Buckets []int  `json:"buckets"`
}

// keysResponse maps keys to their digests.
type keysResponse struct {
	Keys map[string]uint64 `json:"keys"`
	More bool              `json:"more,omitempty"` // Keys was truncated to maxKeys entries
}

// bucketOf returns the hash and the bucket of key. Both are the same on every node.
func bucketOf(key string) (h uint64, bucket int) {
	f := fnv.New64a()
	_, _ = f.Write([]byte(key))
	h = f.Sum64()
	return h, int(h % numBuckets)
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
const checksumTTL = time.Second

// checksumCache caches the checksums of one kind, so that concurrent comparisons with several peers
// share one scan of the data.
type checksumCache struct {
	keyCount atomic.Int64 // number of keys in the last scan

	mu         sync.Mutex // guards the following fields
	computedAt time.Time
	sums       checksums
}

func (c *checksumCache) get(s *Source) checksums {
	if s.Kept != nil {
		return s.Kept.sums()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := time.Now(); c.sums == nil || (now.Sub(c.computedAt) >= checksumTTL && (s.Changed == nil || s.Changed())) {
		sums, keys := s.computeChecksums()
		c.computedAt, c.sums = now, sums
		c.keyCount.Store(keys)
	}
	return c.sums
}

func (s *Source) computeChecksums() (out checksums, keys int64) {
	out = make(checksums, numBuckets)
	s.Each(func(key string, digest uint64) bool {
		h, b := bucketOf(key)
		out[b] += mix(h, digest)
		keys++
		return true
	})
	return out, keys
}

func (s *Source) digestsInBuckets(buckets []int) keysResponse {
	var wanted [numBuckets]bool
	for _, b := range buckets {
		if b >= 0 && b < numBuckets {
			wanted[b] = true
		}
	}
	out := keysResponse{Keys: map[string]uint64{}}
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

func (s *Source) isSuspended() bool { return s.Off != nil && s.Off() }

func (a *Auditor) handleSums(context.Context, struct{}) (sumsResponse, error) {
	out := sumsResponse{Ready: a.o.Ready(), Sums: map[string]checksums{}}
	if !out.Ready {
		return out, nil
	}
	for i := range a.o.Sources {
		if s := &a.o.Sources[i]; !s.isSuspended() {
			out.Sums[s.Kind] = a.caches[i].get(s)
		}
	}
	return out, nil
}

func (a *Auditor) handleKeys(_ context.Context, q keysRequest) (keysResponse, error) {
	for i := range a.o.Sources {
		if s := &a.o.Sources[i]; s.Kind == q.Kind {
			return s.digestsInBuckets(q.Buckets), nil
		}
	}
	return keysResponse{}, peer.Errorf(peer.BadRequest, "unknown data kind %q", q.Kind)
}

// diffResult is the result of one comparison with a peer.
type diffResult struct {
	diffs     []Difference
	truncated bool
}

// findDifferences fetches the checksums of m, and compares the keys in the buckets that do not
// match the local checksums.
func (a *Auditor) findDifferences(ctx context.Context, m *cluster.Member) (diffResult, error) {
	ctx, cancel := context.WithTimeout(ctx, comparisonTimeout)
	defer cancel()
	remote, err := peer.Call[struct{}, sumsResponse](ctx, a.o.Peer, m.PeerAddr(), rpcSums, struct{}{})
	if err != nil {
		return diffResult{}, err
	}
	if !remote.Ready {
		return diffResult{}, errNotReady
	}
	var result diffResult
	for i := range a.o.Sources {
		s := &a.o.Sources[i]
		remoteSums := remote.Sums[s.Kind]
		if s.isSuspended() || len(remoteSums) != numBuckets { // either node has suspended this kind, or the peer's release lacks it
			continue
		}
		local := a.caches[i].get(s)
		var mismatched []int
		for b := range numBuckets {
			if local[b] != remoteSums[b] {
				mismatched = append(mismatched, b)
			}
		}
		if len(mismatched) == 0 {
			continue
		}
		if err := a.diffBuckets(ctx, m, s, mismatched, &result); err != nil {
			return diffResult{}, err
		}
	}
	return result, nil
}

// diffBuckets compares the keys of s in the given buckets with those of member m, and appends the
// differences to result.
func (a *Auditor) diffBuckets(ctx context.Context, m *cluster.Member, s *Source, mismatched []int, result *diffResult) error {
	remoteKeys, err := peer.Call[keysRequest, keysResponse](ctx, a.o.Peer, m.PeerAddr(), rpcKeys, keysRequest{s.Kind, mismatched})
	if err != nil {
		return fmt.Errorf("%s: %w", s.Kind, err)
	}
	localKeys := s.digestsInBuckets(mismatched)
	keys := make([]string, 0, len(remoteKeys.Keys))
	for key, remote := range remoteKeys.Keys {
		if local := localKeys.Keys[key]; local != remote && (local != 0 || !localKeys.More) { // a truncated list does not prove that a key is absent
			keys = append(keys, key)
		}
	}
	for key := range localKeys.Keys {
		if _, ok := remoteKeys.Keys[key]; !ok && !remoteKeys.More {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys) // so that every comparison truncates to the same keys
	result.truncated = result.truncated || localKeys.More || remoteKeys.More || len(keys) > maxDifferences
	for _, key := range keys[:min(len(keys), maxDifferences)] {
		result.diffs = append(result.diffs, Difference{Kind: s.Kind, Key: key, Mine: localKeys.Keys[key], Theirs: remoteKeys.Keys[key]})
	}
	return nil
}
