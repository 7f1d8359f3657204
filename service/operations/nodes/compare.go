package nodes

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/agreement"
)

// Comparison is the result of an on-demand consistency check.
type Comparison struct {
	At    int64          `json:"at"` // time of the check, in Unix ms
	Items []Unlike       `json:"items"`
	More  bool           `json:"more"` // Items is truncated
	Nodes []peers.Answer `json:"nodes"`
}

// Unlike is a diverged item: a service or config that differs between nodes.
type Unlike struct {
	service.Subject

	States []Digest `json:"states"`
}

// Digest is one node's digest of a diverged service or config.
type Digest struct {
	Address string `json:"address"`
	Digest  string `json:"digest"` // empty if the node lacks the item
}

// maxDivergedItems limits the length of Comparison.Items.
const maxDivergedItems = 200

// Compare runs a consistency check and returns the differences that the viewer may see.
func (s *Service) Compare(ctx context.Context, viewer auth.Viewer) Comparison {
	self := s.o.Ops.Address()
	v := Comparison{Items: []Unlike{}, Nodes: []peers.Answer{{Address: self, OK: true}}}
	var r agreement.Report
	if s.o.Agreement != nil {
		r = s.o.Agreement.Now(ctx)
	}
	v.At, v.More = time.Now().UnixMilli(), r.More
	for _, p := range r.Peers {
		n := peers.Answer{Address: p.Addr, OK: p.Err == nil}
		if p.Err != nil {
			n.Error = "the node is unreachable or not ready"
		}
		v.Nodes = append(v.Nodes, n)
	}
	for len(r.Differences) > 0 { // sorted, so the differences of one key are adjacent
		n, first := 1, &r.Differences[0]
		for n < len(r.Differences) && r.Differences[n].Kind == first.Kind && r.Differences[n].Key == first.Key {
			n++
		}
		diffs := r.Differences[:n]
		r.Differences = r.Differences[n:]
		c, visible := subjectOf(viewer, first)
		switch {
		case !visible:
		case len(v.Items) == maxDivergedItems:
			v.More = true
			return v
		default:
			v.Items = append(v.Items, Unlike{c, digestsOf(self, diffs, r.Peers)})
		}
	}
	return v
}

// subjectOf returns the service or config that d refers to, and whether the viewer may see it.
func subjectOf(viewer auth.Viewer, d *agreement.Difference) (c service.Subject, visible bool) {
	if k, ok := config.ParseGroupKey(d.Key); ok && d.Kind == "config" {
		return service.Subject{Kind: "config", Namespace: service.NamespaceID(k.Tenant), Group: k.Group, Name: k.DataID}, viewer.Sees(config.Resource(k))
	}
	parts := strings.SplitN(d.Key, "@@", 3) //nolint:mnd // namespace, group and name
	if d.Kind != "naming" || len(parts) < 3 {
		return service.Subject{}, false
	}
	k := naming.Key{Namespace: parts[0], Group: parts[1], Service: parts[2]}
	return service.Subject{Kind: "service", Namespace: k.Namespace, Group: k.Group, Name: k.Service}, viewer.Sees(k.Resource())
}

// digestsOf returns each compared node's digest of one key. A peer with no entry in diffs agrees
// with this node, so it is listed with this node's digest.
func digestsOf(self string, diffs []agreement.Difference, others []agreement.Compared) []Digest {
	local := Hex(diffs[0].Mine)
	out := []Digest{{self, local}}
	for _, p := range others {
		if p.Err != nil {
			continue
		}
		remote := local
		for i := range diffs {
			if diffs[i].Addr == p.Addr {
				remote = Hex(diffs[i].Theirs)
			}
		}
		out = append(out, Digest{p.Addr, remote})
	}
	return out
}

// Hex formats a digest in hexadecimal. It returns "" for 0, the digest of an absent key.
func Hex(digest uint64) string {
	if digest == 0 {
		return ""
	}
	return strconv.FormatUint(digest, 16)
}
