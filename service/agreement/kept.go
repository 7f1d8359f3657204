package agreement

import "sync/atomic"

// Kept holds incrementally maintained bucket checksums for a source that reports every change, so
// that a comparison need not scan all keys. The zero value represents an empty source.
type Kept struct{ buckets [buckets]atomic.Uint64 }

// Change records that the digest of key changed from before to after. A digest of 0 means that the
// key is absent.
func (k *Kept) Change(key string, was, now uint64) {
	h, b := bucketOf(key)
	var by uint64
	if was != 0 {
		by -= mix(h, was)
	}
	if now != 0 {
		by += mix(h, now)
	}
	k.buckets[b].Add(by)
}

func (k *Kept) sums() sums {
	out := make(sums, buckets)
	for i := range out {
		out[i] = k.buckets[i].Load()
	}
	return out
}
