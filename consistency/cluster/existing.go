package cluster

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
)

// Resolver resolves host names. *net.Resolver implements it.
type Resolver interface {
	LookupHost(ctx context.Context, host string) ([]string, error)
}

// Existing returns the number of members that exist according to DNS, including this node, and the
// total number of members. A member does not exist if DNS reports its host name as not found or,
// with a DNS source, does not list its address. In every other case, including lookup errors, it is
// assumed to exist. So is an address that DNS has added since the last reload.
func (m *Membership) Existing(ctx context.Context) (existing, total int) {
	m.mu.Lock()
	src, seen := m.source, m.lastLoaded
	m.mu.Unlock()
	exists := hostExists
	var added []string
	if d, ok := src.(DNS); ok {
		listed, err := d.Load(ctx)
		if err != nil && !isNoSuchHost(err) {
			return len(m.View().Members), len(m.View().Members)
		}
		exists = func(_ context.Context, _ Resolver, addr string) bool { return slices.Contains(listed, addr) }
		added = slices.DeleteFunc(slices.Clone(listed), func(addr string) bool { return slices.Contains(seen, addr) })
	}
	v := m.View()
	var n atomic.Int64
	var wg sync.WaitGroup
	for i := range v.Members {
		if addr := v.Members[i].Addr; addr != v.Self {
			wg.Go(func() {
				if exists(ctx, m.opt.resolver(), addr) {
					n.Add(1)
				}
			})
		}
	}
	wg.Wait()
	existing = int(n.Load()) + 1
	for _, addr := range added {
		if _, counted := v.Member(addr); !counted {
			existing++
		}
	}
	return existing, max(existing, len(v.Members))
}

func (o *Options) resolver() Resolver {
	if o.Resolver != nil {
		return o.Resolver
	}
	return net.DefaultResolver
}

// hostExists returns false only if DNS reports that the host of addr does not exist.
func hostExists(ctx context.Context, r Resolver, addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil || net.ParseIP(host) != nil {
		return true
	}
	_, err = r.LookupHost(ctx, host)
	return !isNoSuchHost(err)
}

// isNoSuchHost reports whether err is a DNS "not found" response, as opposed to a failed lookup.
func isNoSuchHost(err error) bool {
	dns, ok := errors.AsType[*net.DNSError](err)
	return ok && dns.IsNotFound
}
