package machine

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// maxDomains separates a developer's aliases from an ad-blocking list, which maps thousands of
	// untrusted domains to loopback.
	maxDomains    = 100
	maxHostsBytes = 32 << 20
)

// HostsPath returns the path of the system's hosts file.
func HostsPath() string {
	if runtime.GOOS == "windows" {
		return cmp.Or(os.Getenv("SystemRoot"), `C:\Windows`) + `\System32\drivers\etc\hosts`
	}
	return "/etc/hosts"
}

// hostsFile caches the domains that a hosts file maps to this machine. The system's resolver cannot
// be used instead, because it also queries DNS, which the outside site controls.
type hostsFile struct {
	path   string
	cached atomic.Pointer[hostsSnapshot]
}

type hostsSnapshot struct {
	domains map[string]bool
	err     error
	readAt  time.Time
}

// check returns an error unless the file maps the lowercase name to this machine.
func (h *hostsFile) check(name string) error {
	s := h.cached.Load()
	if s == nil || time.Since(s.readAt) >= refreshInterval {
		domains, err := readDomains(h.path)
		s = &hostsSnapshot{domains: domains, err: err, readAt: time.Now()}
		h.cached.Store(s)
	}
	if s.err != nil {
		return fmt.Errorf("an outside site could own the host name, and the hosts file is ignored (%w); %s", s.err, useLocalName)
	}
	if !s.domains[strings.TrimSuffix(name, ".")] {
		return errUnknownHost
	}
	return nil
}

func readDomains(path string) (map[string]bool, error) {
	file, err := os.Open(path) //nolint:gosec // the system's hosts file
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	own := interfaceAddresses()
	domains, limited := map[string]bool{}, &io.LimitedReader{R: file, N: maxHostsBytes + 1}
	lines := bufio.NewScanner(limited)
	for lines.Scan() {
		entry, _, _ := strings.Cut(strings.TrimPrefix(lines.Text(), "\ufeff"), "#")
		fields := strings.Fields(strings.ToLower(entry))
		if len(fields) < 2 || !isOwnAddress(fields[0], own) {
			continue
		}
		for _, name := range slices.DeleteFunc(fields[1:], isPrivateName) {
			domains[strings.TrimSuffix(name, ".")] = true
		}
		if len(domains) > maxDomains {
			return nil, fmt.Errorf("like an ad-blocking list, it maps more than %d domains to this machine", maxDomains)
		}
	}
	if limited.N == 0 {
		return nil, errors.New("it is too large")
	}
	return domains, lines.Err()
}

func isOwnAddress(address string, own []netip.Addr) bool {
	ip, err := netip.ParseAddr(address)
	return err == nil && (ip.Unmap().IsLoopback() || slices.Contains(own, ip.Unmap()))
}
