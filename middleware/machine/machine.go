// Package machine decides whether a request comes from the server's own machine. A source address of
// this machine is not enough: a proxy passes on the requests of other machines, and a browser sends
// the requests of other sites.
package machine

import (
	"errors"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// refreshInterval is how long the machine's addresses and its hosts file are cached.
const refreshInterval = 5 * time.Second

// ErrRemote means that a request's source address belongs to another machine.
var ErrRemote = errors.New("the request comes from another machine")

var (
	errProxied  = errors.New("the request has passed through a proxy")
	errReported = errors.New("the client reports the address of another machine, as it does through a proxy or a forwarded port")
)

// Machine holds the addresses and host aliases of this machine.
type Machine struct {
	name      string // the host name
	hosts     hostsFile
	addresses atomic.Pointer[addressList]
}

type addressList struct {
	addresses []netip.Addr
	readAt    time.Time
}

// New returns a Machine that reads host aliases from hostsPath, which is normally [HostsPath].
func New(hostsPath string) *Machine {
	name, _ := os.Hostname() // on failure, only addresses count
	return &Machine{name: name, hosts: hostsFile{path: hostsPath}}
}

// CheckRequest returns nil if r comes from a process of this machine that acts for neither another
// machine nor another site. Otherwise it returns the reason.
func (m *Machine) CheckRequest(r *http.Request) error {
	if !m.HasAddress(r.RemoteAddr) {
		return ErrRemote
	}
	if isProxied(r) || m.hasProxyHost(r) {
		return errProxied
	}
	return m.CheckPage(r)
}

// CheckCall is the counterpart of [Machine.CheckRequest] for a gRPC request from the address remote.
// proxied is true if it has a header that proxies add. reported holds the addresses that the client
// reports for itself, which may be empty.
func (m *Machine) CheckCall(remote string, proxied bool, reported ...string) error {
	switch {
	case !m.HasAddress(remote):
		return ErrRemote
	case proxied:
		return errProxied
	case slices.ContainsFunc(reported, m.isOtherMachine):
		return errReported
	}
	return nil
}

// isOtherMachine reports whether a client's own address names another machine. The Java SDK can be set
// to report its host name.
func (m *Machine) isOtherMachine(address string) bool {
	return address != "" && !m.HasAddress(address) && !IsLocalhost(address) && !strings.EqualFold(address, m.name)
}

// HasAddress reports whether an IP address, with or without a port, belongs to this machine.
func (m *Machine) HasAddress(address string) bool {
	ip, err := netip.ParseAddr(hostOf(address))
	return err == nil && m.hasIP(ip)
}

func (m *Machine) hasIP(ip netip.Addr) bool {
	ip = ip.Unmap().WithZone("")
	if ip.IsLoopback() {
		return true
	}
	list := m.addresses.Load()
	if list == nil || time.Since(list.readAt) >= refreshInterval {
		list = &addressList{addresses: interfaceAddresses(), readAt: time.Now()}
		m.addresses.Store(list)
	}
	return slices.Contains(list.addresses, ip)
}

func interfaceAddresses() (all []netip.Addr) {
	networks, _ := net.InterfaceAddrs() // on failure, only loopback counts
	for _, network := range networks {
		if prefix, err := netip.ParsePrefix(network.String()); err == nil {
			all = append(all, prefix.Addr())
		}
	}
	return all
}

// IsLoopbackRequest is a stricter form of [Machine.CheckRequest]: r must also use the loopback
// interface, be addressed to localhost or a loopback IP, and not follow a link from another site.
func IsLoopbackRequest(r *http.Request) bool {
	return isLoopback(hostOf(r.RemoteAddr)) && !isProxied(r) && IsLocalhost(r.Host) && !hasForeignOrigin(r)
}

// IsLocalhost reports whether a Host header names localhost or a loopback IP.
func IsLocalhost(host string) bool {
	name := hostOf(host)
	return strings.EqualFold(name, "localhost") || isLoopback(name)
}

func isLoopback(ip string) bool {
	a, err := netip.ParseAddr(ip)
	return err == nil && a.Unmap().IsLoopback()
}

// hostOf strips the port and the brackets, if any, from address.
func hostOf(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return strings.Trim(address, "[]")
}
