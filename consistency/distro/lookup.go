package distro

import (
	"slices"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
)

// recordFinder selects a Store's records by owner and bucket. Index and storeScanner implement it.
type lookup interface {
	// size returns the number of records, or 0 if the number is unknown.
	size() int
	sums(of holders) *sums
	// confirm marks the selected records as confirmed by another node at the given time.
	confirm(of holders, in *bucketSet, at time.Time)
	// each calls fn for each selected record, and confirms the record if fn returns true. fn must
	// not call the Store.
	each(of holders, in *bucketSet, fn func(Entry) (confirmed bool))
}

// ownerKey is the input from which a record's owner is computed, independent of the current
// membership. A positive key is a tag hash plus one, and a negative key identifies a home node.
type holder int64

func holderOf(e Entry) holder {
	if e.Home != "" {
		return boundTo(e.Home)
	}
	return holder(hash(e.Tag)) + 1
}

func boundTo(addr string) holder { return -holder(fnv(addr)>>2) - 1 }

// ownerFilter selects records by their owner key.
type holders func(holder) bool

func anyHolder(holder) bool { return true }

// ownedBy selects the records that the member at addr owns in v. It must agree with Owner.
func ownedBy(v *cluster.View, addr string) holders {
	alive := v.Alive()
	if len(alive) == 0 {
		alive = []string{v.Self}
	}
	home, place, n := boundTo(addr), slices.Index(alive, addr), uint32(len(alive)) //nolint:gosec // a member count
	return func(h holder) bool {
		if h < 0 {
			return h == home
		}
		return int(uint32(h-1)%n) == place //nolint:gosec // a 31-bit hash
	}
}

// orphaned selects the records whose home node has left the cluster, has shut down, or is down and
// has not responded since cutoff. Time before startedAt, this node's start time, does not count as
// downtime.
func orphaned(v *cluster.View, began, cutoff time.Time) holders {
	there := []holder{boundTo(v.Self)}
	for i := range v.Members {
		if m := &v.Members[i]; m.State != cluster.Down || !m.Stopped && (m.Refresh.After(cutoff) || began.After(cutoff)) {
			there = append(there, boundTo(m.Addr))
		}
	}
	return func(h holder) bool { return h < 0 && !slices.Contains(there, h) }
}

// storeScanner is the recordFinder for a Store without an Index. Each call scans all records.
type passes struct{ store Store }

func (passes) size() int { return 0 }

func (p passes) sums(of holders) *sums {
	out := new(sums)
	p.store.Each(func(e Entry) bool {
		if of(holderOf(e)) {
			out.add(e.ID, e.Rev)
		}
		return true
	})
	return out
}

func (p passes) confirm(of holders, in *bucketSet, at time.Time) {
	p.store.Renew(func(e Entry) bool { return of(holderOf(e)) && in.has(bucketOf(e.ID)) }, at)
}

func (p passes) each(of holders, in *bucketSet, fn func(Entry) (confirmed bool)) {
	confirmed := map[string]bool{}
	p.store.Each(func(e Entry) bool {
		if of(holderOf(e)) && in.has(bucketOf(e.ID)) && fn(e) {
			confirmed[e.ID] = true
		}
		return true
	})
	if len(confirmed) > 0 {
		p.store.Renew(func(e Entry) bool { return confirmed[e.ID] }, time.Now())
	}
}
