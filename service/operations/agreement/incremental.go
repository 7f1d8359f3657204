package agreement

import "sync/atomic"

// Kept holds incrementally maintained bucket checksums for a source that reports every change, so
// that a comparison need not scan all keys. The zero value represents an empty source.
type Kept struct{ buckets [numBuckets]atomic.Uint64 }

// Change records that the digest of key changed from before to after. A digest of 0 means that the
// key is absent.
func (k *Kept) Change(key string, before, after uint64) {
	h, b := bucketOf(key)
	var delta uint64
	if before != 0 {
		delta -= mix(h, before)
	}
	if after != 0 {
		delta += mix(h, after)
	}
	k.buckets[b].Add(delta)
}

func (k *Kept) sums() checksums {
	out := make(checksums, numBuckets)
	for i := range out {
		out[i] = k.buckets[i].Load()
	}
	return out
}
