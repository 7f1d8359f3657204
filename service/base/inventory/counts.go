package inventory

import (
	"encoding/base64"
	"encoding/binary"
	"hash/fnv"
	"slices"
)

// MaxIDs limits the IDs in one peer response. Items beyond the limit count once per node.
const MaxIDs = 500_000

const idSize = 8

// ID returns a hash of parts that is the same on all nodes.
func ID(parts ...string) uint64 {
	h := fnv.New64a()
	for _, s := range parts {
		_, _ = h.Write([]byte(s)) // hash writes never fail
		_, _ = h.Write([]byte{0})
	}
	return h.Sum64()
}

// IDs identifies the rows behind a count, in any order. It may contain duplicates.
//
// A list of counts does not send its rows to the merging node. But a Nacos 1.x client behind a load balancer
// is counted by every node that it has polled. Each node therefore reports the IDs of such rows next to its
// count, and the node that adds the counts subtracts the repeats.
type IDs []uint64

// Merge adds more to s, and returns the number of distinct IDs that both sets contained. It reorders
// more, and leaves s sorted and without duplicates.
func (s *IDs) Merge(more IDs) (repeats int) {
	all := append(s.normalize(), more.normalize()...)
	*s = all.normalize()
	return len(all) - len(*s)
}

func (s IDs) normalize() IDs {
	slices.Sort(s)
	return slices.Compact(s)
}

// MarshalText implements encoding.TextMarshaler. The result has half the size of a JSON array.
func (s IDs) MarshalText() ([]byte, error) {
	b := make([]byte, 0, idSize*len(s))
	for _, id := range s {
		b = binary.BigEndian.AppendUint64(b, id)
	}
	return base64.StdEncoding.AppendEncode(nil, b), nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *IDs) UnmarshalText(text []byte) error {
	b, err := base64.StdEncoding.AppendDecode(nil, text)
	*s = make(IDs, len(b)/idSize)
	for i := range *s {
		(*s)[i] = binary.BigEndian.Uint64(b[idSize*i:])
	}
	return err
}
