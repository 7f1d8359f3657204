// Package admin implements the Nacos operations endpoints and the cluster administration commands:
// node identity and state, membership, load, log levels and Raft commands.
package admin

import (
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// The states of a node, as Nacos names them.
const (
	Starting   = "STARTING"
	Up         = "UP"
	Suspicious = "SUSPICIOUS"
	Down       = "DOWN"
	Isolation  = "ISOLATION"
)

// Compatible is the Nacos version that this server reports. SDKs and consoles compare the reported
// version with Nacos releases, so the Pharos version cannot be used.
const Compatible = "2.5.1"

// peerPortOffset is added to the main (HTTP) port to obtain the peer port.
const peerPortOffset = -1000

// Member is a node in the format of the Nacos cluster endpoints.
type Member struct {
	IP                string    `json:"ip"`
	Port              int       `json:"port"`
	State             string    `json:"state"`
	ExtendInfo        Extend    `json:"extendInfo"`
	Address           string    `json:"address"`
	FailAccessCnt     int       `json:"failAccessCnt"`
	Abilities         Abilities `json:"abilities"`
	GRPCReportEnabled bool      `json:"grpcReportEnabled"`
}

// Extend holds the extended attributes of a node.
type Extend struct {
	LastRefreshTime  int64    `json:"lastRefreshTime"` // Unix ms
	RaftMetaData     RaftMeta `json:"raftMetaData"`
	RaftPort         string   `json:"raftPort"`
	ReadyToUpgrade   bool     `json:"readyToUpgrade"`
	SupportGrayModel bool     `json:"supportGrayModel"`
	Version          string   `json:"version"`
}

// RaftMeta holds the state of the Raft groups, keyed by their Nacos names.
type RaftMeta struct {
	Groups map[string]RaftGroup `json:"metaDataMap"`
}

// RaftGroup is the state of one Raft group.
type RaftGroup struct {
	Leader  string   `json:"leader"`
	Members []string `json:"raftGroupMember"`
	Term    uint64   `json:"term"`
}

// Abilities lists the features of a node in the format that Nacos nodes exchange.
type Abilities struct {
	Remote struct {
		Connection bool `json:"supportRemoteConnection"`
		GRPCReport bool `json:"grpcReportEnabled"`
	} `json:"remoteAbility"`
	Config struct {
		RemoteMetrics bool `json:"supportRemoteMetrics"`
	} `json:"configAbility"`
	Naming struct {
		Raft bool `json:"supportJraft"`
	} `json:"namingAbility"`
}

// raftGroupNames returns the Raft groups of a standalone Nacos server. In Pharos, all of them refer
// to the single Raft log.
func raftGroupNames() []string {
	return []string{"naming_instance_metadata", "naming_persistent_service_v2", "naming_service_metadata"}
}

// Self is the identity of this node.
type Self struct {
	IP   string
	Port int
}

// Address returns ip:port.
func (s Self) Address() string { return net.JoinHostPort(s.IP, strconv.Itoa(s.Port)) }

// configGroup is the Raft group that Nacos uses for configs in embedded storage.
const configGroup = "nacos_config"

// Service implements the operations endpoints. A standalone node appears as a one-node cluster.
type Service struct {
	self       Self
	checkReady func() error
	level      *slog.LevelVar
	cpu        cpuMeter
	cluster    *Cluster // nil on a standalone node
}

// New returns a Service. checkReady returns an error while the node is not UP, level controls the
// node's log level, and c is nil on a standalone node. New registers peer handlers, so it must be
// called before c.Peer runs.
func New(self Self, checkReady func() error, level *slog.LevelVar, c *Cluster) *Service {
	s := &Service{self: self, checkReady: checkReady, level: level, cluster: c}
	if c != nil {
		s.registerHandlers()
	}
	return s
}

// Address returns the node's own address.
func (s *Service) Address() string { return s.self.Address() }

// Port returns the node's main port.
func (s *Service) Port() int { return s.self.Port }

// State returns the state of this node.
func (s *Service) State() string {
	if s.checkReady() != nil {
		return Starting
	}
	return Up
}

// Self returns the description of this node.
func (s *Service) Self() Member {
	if s.cluster == nil {
		return newMember(s.self.IP, s.self.Port, s.State(), s.raftGroupStates())
	}
	self := s.cluster.Members.Self()
	for _, m := range s.members() {
		if m.Address == self {
			return m
		}
	}
	return newMember(s.self.IP, s.self.Port, s.State(), s.raftGroupStates()) // this node was removed from the cluster
}

// newMember describes a node in the Nacos format.
func newMember(host string, port int, state string, groups map[string]RaftGroup) Member {
	raft := strconv.Itoa(port + peerPortOffset)
	m := Member{
		IP: host, Port: port, State: state, Address: net.JoinHostPort(host, strconv.Itoa(port)), GRPCReportEnabled: true,
		ExtendInfo: Extend{
			LastRefreshTime: time.Now().UnixMilli(), RaftMetaData: RaftMeta{groups}, RaftPort: raft,
			ReadyToUpgrade: true, SupportGrayModel: true, Version: Compatible,
		},
	}
	m.Abilities.Remote.Connection, m.Abilities.Remote.GRPCReport, m.Abilities.Naming.Raft = true, true, true
	return m
}

// Members lists the nodes whose address begins with prefix, sorted by address.
func (s *Service) Members(prefix string) []Member {
	all := []Member{}
	if s.cluster == nil {
		all = append(all, s.Self())
	} else {
		all = s.members()
	}
	return slices.DeleteFunc(all, func(m Member) bool { return !strings.HasPrefix(m.Address, prefix) })
}

// InState lists the nodes in the given state whose address begins with prefix, sorted by address.
// The state is case-insensitive. An empty state matches all nodes, and an unknown state is an
// error.
func (s *Service) InState(prefix, state string) ([]Member, error) {
	if state != "" {
		state = strings.ToUpper(state)
		switch state {
		case Starting, Up, Suspicious, Down, Isolation:
		default:
			return nil, service.Errorf(service.BadState, "Illegal state: %s", strings.ToLower(state))
		}
	}
	out := []Member{}
	for _, m := range s.Members(prefix) {
		if state == "" || m.State == state {
			out = append(out, m)
		}
	}
	return out, nil
}

// CheckReport reports whether m, a member description sent by another node, has an IP, an address
// and a port.
func (s *Service) CheckReport(m Member) bool { return m.IP != "" && m.Address != "" && m.Port != -1 }

// SwitchLookup changes the member discovery method to kind, which is "file" or "address-server". On
// a standalone node it only validates kind.
func (s *Service) SwitchLookup(kind string) error {
	switch kind {
	case "file", "address-server":
		return s.setLookup(kind)
	default:
		return service.Errorf(service.BadParam, "The addressing mode exists : %s, just support : [[file, address-server]]", kind)
	}
}

// setLookup replaces the member source. It does nothing on a standalone node, which needs no
// lookup.
func (s *Service) setLookup(kind string) error {
	if s.cluster == nil {
		return nil
	}
	src, err := s.cluster.Lookup(kind)
	if err != nil {
		return service.Wrap(service.BadParam, err, "cannot switch the member lookup to "+kind)
	}
	s.cluster.Members.SetSource(src)
	return nil
}

// RaftCommand is a Nacos command for a Raft group.
type RaftCommand struct {
	Group   string `json:"groupId"`
	Command string `json:"command"`
	Value   string `json:"value"`
}
