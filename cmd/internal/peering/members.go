package peering

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/service/base/egress"
)

// LookupTimeout limits a member lookup or another short network or database request.
const LookupTimeout = 3 * time.Second

// ErrNoMembers is returned if the settings name no members.
var ErrNoMembers = errors.New("cluster mode requires a member list: set nacos.member.list or NACOS_SERVERS, create a cluster.conf file, " +
	"set pharos.cluster.dns, or pass the address of an existing node with --join")

// MemberSource returns the configured source of the member list, and the addresses of the nodes
// through which to join.
func MemberSource(set settings.Settings) (cluster.Source, []string, error) {
	c, port := set.Cluster, set.Server.Port
	join, err := cluster.ParseList(strings.Join(c.Join, ","), port)
	if err != nil {
		return nil, nil, fmt.Errorf("pharos.cluster.join: %w", err)
	}
	switch {
	case c.Lookup == "address-server":
		src, err := AddressServerSource(set)
		return src, join, err
	case len(c.MemberList) > 0:
		list, err := cluster.ParseList(strings.Join(c.MemberList, ","), port)
		if err != nil {
			return nil, nil, fmt.Errorf("nacos.member.list: %w", err)
		}
		return cluster.Static(list), join, nil
	case c.ConfFile != "":
		return cluster.File{Path: c.ConfFile, Port: port}, join, nil
	case c.DNS != "":
		src, err := dnsMemberSource(c, port)
		return src, join, err
	case len(join) > 0:
		return cluster.Static(nil), join, nil
	}
	if _, err := os.Stat(filepath.Join(set.Data.Dir, datadir.Roster)); err == nil { // the members are known from an earlier run
		return cluster.Static(nil), nil, nil
	}
	return nil, nil, ErrNoMembers
}

// MaxInitialLookups returns the number of attempts to load the member list before startup fails.
// Zero selects the default.
func MaxInitialLookups(c settings.Cluster) int {
	switch {
	case c.Lookup == "address-server":
		return c.Address.Retry
	case c.Pods:
		return maxPodLookups
	default:
		return 0
	}
}

func dnsMemberSource(c settings.Cluster, port int) (cluster.Source, error) {
	src := cluster.DNS{Host: c.DNS, Port: port, Interval: c.DNSRefresh}
	if host, p, err := net.SplitHostPort(c.DNS); err == nil {
		if src.Port, err = strconv.Atoi(p); err != nil || host == "" {
			return nil, fmt.Errorf("pharos.cluster.dns: invalid value %q; expected HOST or HOST:PORT", c.DNS)
		}
		src.Host = host
	}
	return src, nil
}

// AddressServerSource returns the address server as a source of the member list.
func AddressServerSource(set settings.Settings) (cluster.Source, error) {
	rule, err := egress.New(set.Outbound.Allow, set.Outbound.Deny)
	if err != nil {
		return nil, err
	}
	a := set.Cluster.Address
	client := rule.Client(egress.ClientOptions{Connect: LookupTimeout, Idle: time.Minute, Proxy: http.ProxyFromEnvironment})
	client.CheckRedirect = nil // follow redirects; the egress rule checks each address
	return &cluster.AddressServer{
		URL: "http://" + net.JoinHostPort(a.Domain, strconv.Itoa(a.Port)) + a.URL, Port: set.Server.Port, Client: client,
	}, nil
}

// AdvertisedAddress returns the address or host name that identifies this node to other members. It
// uses the first of these that applies: the configured address, the bind address if it is listed, the
// member list entry for this machine and port, a specific bind address, the loopback address if all
// members use loopback, and the address detected from the host name or network interfaces.
func AdvertisedAddress(ctx context.Context, set settings.Settings, src cluster.Source, join []string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, LookupTimeout)
	defer cancel()
	list, err := src.Load(ctx)
	if err != nil { // the membership retries later and logs the error
		list = nil
	}
	port := strconv.Itoa(set.Server.Port)
	if set.Cluster.SelfIP != "" {
		return listedSpelling(list, strings.Trim(set.Cluster.SelfIP, "[]"), port), nil
	}
	bound := net.JoinHostPort(set.Server.Bind, port)
	if slices.ContainsFunc(list, func(m string) bool { return cluster.SameAddr(m, bound) }) {
		return listedSpelling(list, set.Server.Bind, port), nil // several members may be on this machine
	}
	if host := newLocalMachine().find(ctx, list, port); host != "" {
		return host, nil
	}
	if ip := net.ParseIP(set.Server.Bind); ip != nil && !ip.IsUnspecified() {
		return set.Server.Bind, nil
	}
	if all := slices.Concat(list, join); len(all) > 0 && !slices.ContainsFunc(all, func(m string) bool { return !isLoopbackMember(m) }) {
		return Loopback, nil // all members are on this machine
	}
	if _, resolved := src.(cluster.DNS); resolved { // DNS discovery identifies members by IP address
		set.Cluster.PreferHost = false
	}
	return DetectAddress(set.Cluster)
}

// listedSpelling returns host as the member list spells it, or unchanged if it is not listed.
func listedSpelling(list []string, host, port string) string {
	addr := net.JoinHostPort(host, port)
	if i := slices.IndexFunc(list, func(m string) bool { return cluster.SameAddr(m, addr) }); i >= 0 && !slices.Contains(list, addr) {
		host, _, _ = net.SplitHostPort(list[i]) // the member source has validated the address
	}
	return host
}

func isLoopbackMember(member string) bool {
	host, _, err := net.SplitHostPort(member)
	ip, _ := netip.ParseAddr(host) // a host name yields the zero Addr, which is not loopback
	return err == nil && (strings.EqualFold(host, "localhost") || ip.Unmap().IsLoopback())
}

// localMachine holds the host name and IP addresses of this machine.
type localMachine struct {
	name string
	ips  map[netip.Addr]bool
}

func newLocalMachine() localMachine {
	m := localMachine{ips: map[netip.Addr]bool{}}
	m.name, _ = os.Hostname() // without a name, the addresses still match
	all, err := net.InterfaceAddrs()
	if err != nil {
		return m
	}
	for _, a := range all {
		if n, ok := a.(*net.IPNet); ok {
			if ip, ok := netip.AddrFromSlice(n.IP); ok {
				m.ips[ip.Unmap()] = true
			}
		}
	}
	return m
}

// find returns the host of the first member that has the given port and is on this machine, or "".
// It resolves the names concurrently, because the lookup of a node that has not started may hang.
func (m localMachine) find(ctx context.Context, members []string, port string) string {
	ctx, cancel := context.WithCancel(ctx)
	var lookups sync.WaitGroup
	defer lookups.Wait()
	defer cancel()
	results := make([]chan string, len(members))
	for i, member := range members {
		results[i] = make(chan string, 1)
		lookups.Go(func() {
			defer close(results[i])
			if host, p, err := net.SplitHostPort(member); err == nil && p == port && m.matches(ctx, host) {
				results[i] <- host
			}
		})
	}
	for _, result := range results {
		if host := <-result; host != "" {
			return host
		}
	}
	return ""
}

// matches reports whether host refers to this machine: by address, by host name, or by a name that
// resolves to a local address.
func (m localMachine) matches(ctx context.Context, host string) bool {
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.IsLoopback() || m.ips[ip.Unmap().WithZone("")]
	}
	if first, _, _ := strings.Cut(host, "."); m.name != "" && (strings.EqualFold(host, m.name) || strings.EqualFold(first, m.name)) {
		return true
	}
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return false
	}
	return slices.ContainsFunc(found, func(ip netip.Addr) bool { return ip.IsLoopback() || m.ips[ip.Unmap()] })
}

// maxPodLookups is the number of DNS lookups for the pods, one per second, before startup fails.
// The name of a new Kubernetes service may take 30 seconds to resolve.
const maxPodLookups = 60
