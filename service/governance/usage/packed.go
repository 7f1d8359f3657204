package usage

import (
	"encoding/binary"
	"math"
	"strings"
)

// packedEdges is the form in which a full table fits into one peer response. It spells out each target
// and each caller only once.
type packedEdges struct {
	Parts []string `json:"parts"` // the target and caller parts of the keys
	Rows  []byte   `json:"rows"`  // packedFields varints for each edge
}

const (
	// packedFields is the number of varints in a row: the indexes of the target and the caller in Parts,
	// Seen.Clients, and the four numbers that Seen.encode writes.
	packedFields = 7
	targetFields = 5 // the leading fields of an edge key that precede the caller
)

// edgesForPeer returns this node's edges in packed form.
func (s *Service) edgesForPeer(q edgesRequest) edgesResponse {
	a := s.localEdges(q)
	a.Packed, a.Edges = pack(a.Edges), nil
	return a
}

func pack(edges []edgeRecord) (p packedEdges) {
	indexes := map[string]int64{}
	indexOf := func(part string) int64 {
		i, known := indexes[part]
		if !known {
			i = int64(len(p.Parts))
			indexes[part] = i
			p.Parts = append(p.Parts, part)
		}
		return i
	}
	for _, e := range edges {
		callerStart := 0
		for range targetFields {
			callerStart += strings.IndexByte(e.Key[callerStart:], '\n') + 1
		}
		for _, n := range [...]int64{indexOf(e.Key[:callerStart]), indexOf(e.Key[callerStart:]), int64(e.Clients)} {
			p.Rows = binary.AppendVarint(p.Rows, n)
		}
		p.Rows = e.encode(p.Rows)
	}
	return p
}

// all yields the edges, up to the first malformed row.
func (p *packedEdges) all(yield func(edgeRecord) bool) {
	for b := p.Rows; len(b) > 0; {
		var f [packedFields]int64
		var ok bool
		b, ok = readVarints(b, f[:])
		target, caller, clients := f[0], f[1], f[2]
		if !ok || min(target, caller) < 0 || max(target, caller) >= int64(len(p.Parts)) {
			return
		}
		s := seenOf([4]int64(f[3:]))
		s.Clients = int32(clients & math.MaxInt32)
		if !yield(edgeRecord{s, p.Parts[target] + p.Parts[caller]}) {
			return
		}
	}
}
