package backup

import (
	"cmp"
	"context"
	"slices"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/peers"
)

// Names of the peer requests.
const (
	rpcList  = "backup.list"
	rpcHolds = "backup.holds"
	rpcClaim = "backup.claim"
)

// directoryQueries are the queries about the backup directories of the nodes.
type directoryQueries struct {
	list         *peers.Query[struct{}, nodeFiles]
	holds, claim *peers.Query[string, bool]
}

// nodeFiles is the response to rpcList.
type nodeFiles struct {
	Node  string `json:"node"`
	Files []File `json:"files"`
	Error string `json:"error,omitempty"`
}

// directory returns the store if it is a directory of a cluster node, which other nodes may or may
// not share. Every node can read a bucket by itself.
func (s *Service) directory() (Directory, bool) {
	dir, ok := s.o.Store.(Directory)
	return dir, ok && s.o.Peers != nil
}

func (s *Service) handlePeers() {
	if _, ok := s.directory(); !ok {
		return
	}
	ctx := context.Background() // reading a directory cannot be canceled
	s.queries.list = peers.NewQuery(s.o.Peers, rpcList, func(struct{}) nodeFiles {
		files, err := s.List(ctx)
		if err != nil {
			return nodeFiles{Node: s.o.Node, Error: service.Text(err)}
		}
		return nodeFiles{Node: s.o.Node, Files: files}
	})
	s.queries.holds = peers.NewQuery(s.o.Peers, rpcHolds, func(name string) bool { return s.holds(ctx, name) })
	s.queries.claim = peers.NewQuery(s.o.Peers, rpcClaim, s.holdsClaim)
}

func (s *Service) holds(ctx context.Context, name string) bool {
	_, err := s.find(ctx, name)
	return err == nil
}

// ListAll returns the backups of all nodes, newest first, and the response status of each node. A
// file that several nodes have is listed once. The statuses are empty if no other node was queried.
func (s *Service) ListAll(ctx context.Context) ([]File, []peers.Answer, error) {
	own, err := s.List(ctx)
	if _, ok := s.directory(); !ok || err != nil {
		return own, []peers.Answer{}, err
	}
	responses := []nodeFiles{{Node: s.o.Node, Files: own}}
	others, nodes := s.queries.list.Others(ctx, struct{}{})
	for _, r := range others {
		responses = append(responses, r.Value)
	}
	slices.SortFunc(responses, func(a, b nodeFiles) int { return cmp.Compare(a.Node, b.Node) })

	all, listed := []File{}, map[string]bool{}
	for _, r := range responses {
		if i := slices.IndexFunc(nodes, func(a peers.Answer) bool { return a.Address == r.Node }); i >= 0 && r.Error != "" {
			nodes[i].OK, nodes[i].Error = false, r.Error
		}
		for _, f := range r.Files {
			if !listed[f.Name] {
				listed[f.Name], f.Node = true, r.Node
				all = append(all, f)
			}
		}
	}
	slices.SortFunc(all, func(a, b File) int { return cmp.Or(b.Created.Compare(a.Created), cmp.Compare(a.Name, b.Name)) })
	return all, nodes, nil
}

// Holder returns the address of the node that stores the named backup. The address is empty if this
// node should serve the request: it has the backup, no node has it, or the name is empty or invalid.
func (s *Service) Holder(ctx context.Context, name string) (string, error) {
	_, inDirectory := s.directory()
	validName := checkName(name) == nil
	if !inDirectory || !validName || s.holds(ctx, name) {
		return "", nil
	}
	return peers.Locate(ctx, s.queries.holds, name, "backup "+name)
}
