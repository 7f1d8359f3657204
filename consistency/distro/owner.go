package distro

import (
	"slices"
	"sync"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/consistency/cluster"
)

// Owner returns the member that owns tag. Like Nacos, it hashes tag into the sorted addresses of
// the live members. If no member is alive, it returns this node.
func Owner(v *cluster.View, tag string) string { return pickOwner(v.Alive(), v.Self, tag) }

// Responsible reports whether this node should handle tag instead of forwarding it. That is the
// case if it owns tag, or if it is not a live member itself, as during startup, and cannot
// determine the owner.
func Responsible(v *cluster.View, tag string) bool {
	alive := v.Alive()
	if _, in := slices.BinarySearch(alive, v.Self); !in {
		return true
	}
	return pickOwner(alive, v.Self, tag) == v.Self
}

func pickOwner(alive []string, self, tag string) string {
	if len(alive) == 0 {
		return self
	}
	return alive[int(tagHash(tag))%len(alive)]
}

// tagHash returns abs(h % (2^31-1)), where h is Java's String.hashCode of tag. Nacos uses the same
// hash.
func tagHash(tag string) int32 {
	var h int32
	for i := 0; i < len(tag); {
		c := tag[i]
		if c < utf8.RuneSelf {
			h = 31*h + int32(c)
			i++
			continue
		}
		r, size := utf8.DecodeRuneInString(tag[i:])
		if hi, lo := utf16.EncodeRune(r); hi != utf8.RuneError {
			h = 31*(31*h+hi) + lo
		} else {
			h = 31*h + r
		}
		i += size
	}
	h %= 1<<31 - 1
	return max(h, -h)
}

const (
	// maxRingEpochs limits a Ring's history. Membership is not expected to change this often within
	// the longest heartbeat timeout.
	maxRingEpochs = 64
)

// Ring is the recent history of the set of live members. A node that takes over a record uses it to
// start the heartbeat timeout at the takeover, because the previous owner received the heartbeats
// until then.
type Ring struct {
	self string

	mu     sync.Mutex  // guards the following fields
	epochs []ringEpoch // oldest first
}

type ringEpoch struct {
	since time.Time
	alive []string
}

// NewRing returns a Ring that tracks m. Call it before m runs.
func NewRing(m *cluster.Membership) *Ring {
	r := &Ring{self: m.Self(), epochs: []ringEpoch{{time.Now(), m.View().Alive()}}}
	m.OnChange(func(_, after *cluster.View) { r.add(after.Alive(), time.Now()) })
	return r
}

func (r *Ring) add(alive []string, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.Equal(r.epochs[len(r.epochs)-1].alive, alive) {
		return
	}
	if len(r.epochs) == maxRingEpochs {
		r.epochs = slices.Delete(r.epochs, 0, 1)
	}
	r.epochs = append(r.epochs, ringEpoch{now, alive})
}

// Since returns the start of this node's current, uninterrupted ownership of tag. ok is false if
// this node does not own tag.
func (r *Ring) Since(tag string) (since time.Time, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, x := range slices.Backward(r.epochs) {
		if pickOwner(x.alive, r.self, tag) != r.self {
			break
		}
		since, ok = x.since, true
	}
	return since, ok
}
