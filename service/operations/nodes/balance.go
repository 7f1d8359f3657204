package nodes

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/inventory"
)

// Client is a gRPC connection from an SDK.
type Client struct {
	ID      string
	Remote  string // socket address, including the port
	IP      string // address reported by the client
	Version string
	App     string
	Tenant  string
	Labels  map[string]string
	Created time.Time
	Active  time.Time // time of the last activity

	Identity inventory.Identity // includes the account and the application name that its requests report
}

// Clients gives access to this node's gRPC connections from SDKs.
type Clients interface {
	Clients() []Client // sorted by ID, which is creation order
	Count() int
	Has(id string) bool
	// Redirect asks a client to reconnect to the server at the address to, or to any other server
	// if to is empty. It does not block, and ignores unknown clients.
	Redirect(id, to string)
}

// Clients returns this node's gRPC connections from SDKs.
func (s *Service) Clients() []Client {
	if s.o.Clients == nil {
		return nil
	}
	return s.o.Clients.Clients()
}

// Redirect asks a client of this node to reconnect to target, or to any other node if target is
// empty. It ignores unknown clients.
func (s *Service) Redirect(id, target string) {
	if s.o.Clients != nil {
		s.o.Clients.Redirect(id, target)
	}
}

// Shed redirects the oldest clients to target so that at most keepCount remain. An empty target
// means any other node. It returns the number of clients redirected.
func (s *Service) Shed(keepCount int, target string) int {
	all := s.Clients()
	excess := max(len(all)-max(keepCount, 0), 0)
	for i := range all[:excess] {
		s.Redirect(all[i].ID, target)
	}
	return excess
}

// Metric is the load of a node. The values are strings, as in Nacos.
type Metric struct {
	Load string `json:"load"`        // one-minute load average
	SDK  string `json:"sdkConCount"` // number of SDK connections
	CPU  string `json:"cpu"`
	All  string `json:"conCount"` // number of all persistent connections
}

// NodeLoad is the address and load of one node.
type NodeLoad struct {
	Address string `json:"address"`
	Metric  Metric `json:"metric"`
}

// sdkConnections returns the node's number of SDK connections.
func (n *NodeLoad) sdkConnections() int {
	count, _ := strconv.Atoi(n.Metric.SDK) // Pharos nodes always write a number
	return count
}

// Loads summarizes the load of all nodes.
type Loads struct {
	Total     int            `json:"total"` // Total, Min, Avg and Max count SDK connections
	Min       int            `json:"min"`
	Avg       int            `json:"avg"`
	Max       int            `json:"max"`
	Members   int            `json:"memberCount"`
	Metrics   int            `json:"metricsCount"` // number of nodes that responded
	Threshold service.Double `json:"threshold"`    // connection count above which a node is shown as overloaded
	Detail    []NodeLoad     `json:"detail"`
	Completed bool           `json:"completed"` // every node responded
}

// overloadFactor is the multiple of the average above which Nacos shows a node as overloaded.
const overloadFactor = 1.1

func (s *Service) localLoad() NodeLoad {
	l := s.Busy()
	return NodeLoad{s.o.Ops.Address(), Metric{l.Average, strconv.Itoa(l.SDK), l.CPU, strconv.Itoa(l.Connections)}}
}

// Loads queries the load of all nodes.
func (s *Service) Loads(ctx context.Context) Loads {
	responses, statuses := s.loadQuery.All(ctx, struct{}{})
	out := Loads{Members: len(statuses)}
	for _, r := range responses {
		out.Detail = append(out.Detail, r.Value)
	}
	slices.SortFunc(out.Detail, func(x, y NodeLoad) int { return cmp.Compare(x.Address, y.Address) })
	out.Metrics = len(out.Detail)
	out.Min = out.Detail[0].sdkConnections()
	for i := range out.Detail {
		n := out.Detail[i].sdkConnections()
		out.Total += n
		out.Min = min(out.Min, n)
		out.Max = max(out.Max, n)
	}
	out.Avg = out.Total / out.Metrics
	out.Threshold = service.Double(float64(out.Avg) * overloadFactor)
	out.Completed = out.Metrics == out.Members
	return out
}

// connectionMove instructs the node at From to retain Keep connections and redirect the rest to the
// node at To.
type connectionMove struct {
	From string `json:"from"`
	Keep int    `json:"keep"`
	To   string `json:"to"`
}

// moveRequest is sent to all nodes. Each node performs the moves of which it is the source.
type moveRequest struct {
	Moves []connectionMove `json:"moves"`
}

// moveResponse confirms that a node has performed its moves.
type moveResponse struct {
	Address string `json:"address"`
	Asked   int    `json:"asked"` // number of clients redirected
}

func (s *Service) applyMoves(moves []connectionMove) moveResponse {
	m := moveResponse{Address: s.o.Ops.Address()}
	for _, x := range moves {
		if x.From == m.Address {
			m.Asked += s.Shed(x.Keep, x.To)
		}
	}
	return m
}

// Balance pairs overloaded nodes with underloaded ones. As in Nacos, each overloaded node that has
// a partner keeps (1+factor) times the average number of connections and redirects the rest to that
// partner. Balance reports whether all of these overloaded nodes responded.
func (s *Service) Balance(ctx context.Context, factor float64) bool {
	moves := planMoves(s.Loads(ctx), factor)
	if len(moves) == 0 {
		return true
	}
	_, statuses := s.moveQuery.All(ctx, moveRequest{moves})
	missing := statuses.Missing()
	return !slices.ContainsFunc(moves, func(m connectionMove) bool { return slices.Contains(missing, m.From) })
}

// planMoves pairs the most loaded nodes with the least loaded ones. It considers only nodes whose
// connection count differs from the average by more than the fraction factor.
func planMoves(l Loads, factor float64) (out []connectionMove) {
	upper, lower := int(float64(l.Avg)*(1+factor)), int(float64(l.Avg)*(1-factor))
	var over, under []NodeLoad
	for _, n := range l.Detail {
		switch conns := n.sdkConnections(); {
		case conns > upper:
			over = append(over, n)
		case conns < lower:
			under = append(under, n)
		}
	}
	slices.SortStableFunc(over, func(x, y NodeLoad) int { return cmp.Compare(y.sdkConnections(), x.sdkConnections()) })
	slices.SortStableFunc(under, func(x, y NodeLoad) int { return cmp.Compare(x.sdkConnections(), y.sdkConnections()) })
	for i := range min(len(over), len(under)) {
		out = append(out, connectionMove{From: over[i].Address, Keep: upper, To: under[i].Address})
	}
	return out
}

// relocation identifies a client and the node to which it should reconnect.
type relocation struct {
	ID string `json:"id"`
	To string `json:"to,omitempty"` // HTTP address of the target; if empty, the client is only located
}

// relocateRequest asks a peer to redirect a client.
type relocateRequest struct {
	Relocate relocation `json:"relocate"`
}

// relocateResponse holds the responding node's address if that node has the client's connection,
// and is empty otherwise.
type relocateResponse struct {
	Node string `json:"node,omitempty"`
}

func (s *Service) relocateLocal(r relocation) relocateResponse {
	if s.o.Clients == nil || !s.o.Clients.Has(r.ID) {
		return relocateResponse{}
	}
	if r.To != "" {
		s.o.Clients.Redirect(r.ID, r.To)
	}
	return relocateResponse{s.o.Ops.Address()}
}

// relocate finds the node that has the connection of client r.ID, and redirects the client unless
// r.To is empty. It returns that node's address.
func (s *Service) relocate(ctx context.Context, r relocation) (string, error) {
	if node := s.relocateLocal(r).Node; node != "" {
		return node, nil
	}
	responses, statuses := s.relocateQuery.Others(ctx, relocateRequest{r})
	for _, x := range responses {
		if x.Value.Node != "" {
			return x.Value.Node, nil
		}
	}
	return "", cmp.Or(statuses.NotFound("the client"), ErrNoClient())
}

// Moved describes a client that was redirected to another node.
type Moved struct {
	ID   string `json:"clientId"`
	From string `json:"from"`
	To   string `json:"to"`
}

// Move redirects a gRPC client to the node at target or, if target is empty, to the other node with
// the fewest connections. The SDK then registers and subscribes there under a new ID.
func (s *Service) Move(ctx context.Context, id, target string) (Moved, error) {
	from, err := s.relocate(ctx, relocation{ID: id})
	if err != nil {
		if s.o.Naming != nil {
			if _, err := s.o.Naming.Client(id); err == nil {
				return Moved{}, service.Errorf(service.BadParam, "cannot move this client because it uses HTTP and has no persistent connection").
					Because("client_uses_http")
			}
		}
		return Moved{}, err
	}
	target, err = chooseTarget(s.Loads(ctx).Detail, from, target)
	if err != nil {
		return Moved{}, err
	}
	if _, err := s.relocate(ctx, relocation{id, target}); err != nil { // the client may have disconnected in the meantime
		return Moved{}, err
	}
	return Moved{id, from, target}, nil
}

// ErrNoClient returns the error for an unknown client.
func ErrNoClient() error {
	return service.Errorf(service.NotFound, "client not found").Because("client_missing")
}

// chooseTarget returns the node that a client should move to from the node at source. It returns
// the requested node or, if none is requested, the other node with the fewest connections.
func chooseTarget(nodes []NodeLoad, source, requested string) (string, error) {
	nodes = slices.DeleteFunc(nodes, func(n NodeLoad) bool { return n.Address == source })
	if len(nodes) == 0 {
		return "", service.Errorf(service.BadParam, "cannot move the client because no other node is reachable").Because("no_other_node")
	}
	if requested == "" {
		return slices.MinFunc(nodes, func(x, y NodeLoad) int {
			return cmp.Or(cmp.Compare(x.sdkConnections(), y.sdkConnections()), cmp.Compare(x.Address, y.Address))
		}).Address, nil
	}
	if !slices.ContainsFunc(nodes, func(n NodeLoad) bool { return n.Address == requested }) {
		return "", service.Errorf(service.BadParam, "cannot move the client to %q; choose a reachable node other than its current node", requested).
			Because("move_target", "name", requested)
	}
	return requested, nil
}
