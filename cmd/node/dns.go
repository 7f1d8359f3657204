package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/controller/dns"
	"github.com/pharos-registry/pharos/controller/domains"
	"github.com/pharos-registry/pharos/service/egress"
	"github.com/pharos-registry/pharos/service/health"
	"github.com/pharos-registry/pharos/service/intention"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/resolve"
	"github.com/pharos-registry/pharos/service/upstream"
	"github.com/pharos-registry/pharos/service/usage"
	"github.com/pharos-registry/pharos/service/zones"
)

// dnsPart holds the managed DNS zones, which every node stores, and the optional DNS server.
type dnsPart struct {
	env     *env
	cluster *clusterPart
	deps    dnsDeps

	domains domains.Deps
	dns     *dns.Server // nil if DNS is disabled
}

type dnsDeps struct {
	naming        *naming.Service
	intentions    *intention.Gate
	queries       *usage.Queries
	checkSwitches func() health.Switches
}

func newDNS(ctx context.Context, e *env, store *dataStore, c *clusterPart, deps dnsDeps) (n *dnsPart, err error) {
	n = &dnsPart{env: e, cluster: c, deps: deps}
	set := n.env.set.DNS
	scheme := resolve.Scheme{Suffix: set.Suffix + ".", Namespace: cmp.Or(set.Namespace, naming.DefaultNamespace), Group: set.Group}
	n.domains = domains.Deps{Scheme: scheme, Bind: set.Bind, Port: func() int { return n.env.set.DNS.Port }}
	n.domains.Zones, err = zones.New(ctx, zones.Options{
		DB: store.db, Write: store.writer(store.db), Current: store.confirm(store.db), Reserved: scheme.Suffix,
		Probes: health.Probes(n.env.egress), Switches: n.deps.checkSwitches, Log: n.env.log,
	})
	if err != nil {
		return nil, err
	}
	n.env.reloads = append(n.env.reloads, n.domains.Zones.Reload)
	if set.Enabled && n.env.set.Server.HasNaming() {
		err = n.openResolver(scheme)
	}
	return n, err
}

func (n *dnsPart) openResolver(scheme resolve.Scheme) (err error) {
	set := n.env.set.DNS
	// DNS has no authentication, so by default it exposes no more namespaces than HTTP exposes to
	// unauthenticated callers.
	all := slices.Contains(set.Namespaces, "*") || len(set.Namespaces) == 0 && n.env.set.Auth.Client() != settings.AuthEnforce
	directory := resolve.NewDirectory(scheme)
	source := resolve.Follow(n.deps.naming, directory, func(namespace string) bool {
		return all || namespace == scheme.Namespace || slices.Contains(set.Namespaces, namespace)
	})
	n.domains.Resolver = resolve.New(resolve.Options{
		Directory: directory, Source: source, Zones: n.domains.Zones, Labels: n.deps.naming.Labels(), Servers: n.nameServers,
		TTL: set.TTL, Answers: set.Answers, ZoneLabel: set.ZoneLabel, TXT: set.TXT, Bare: set.Bare, Asked: n.deps.queries.DNS, Hidden: n.deps.intentions.HidesFrom,
	})
	o := dns.Options{
		Resolver: n.domains.Resolver, RateLimit: set.RateLimit, LogEvery: set.LogEvery, Log: n.env.log,
		Forward: upstream.Options{Timeout: set.ForwardTimeout, Cache: set.ForwardCache},
	}
	for to, list := range map[*egress.Networks][]string{&o.Allow: set.Allow, &o.ForwardAllow: set.ForwardAllow, &o.Unlimited: set.Unlimited} {
		if *to, err = egress.Parse(list); err != nil {
			return err
		}
	}
	if set.Forward {
		if o.Forward.Rules, err = upstream.ParseRules(set.ForwardServers); err != nil {
			return err
		}
	}
	n.dns = dns.New(o)
	n.env.reg.MustRegister(n.dns.Metrics.All...)
	n.env.loops = append(n.env.loops, source.Run, n.domains.Zones.Checks.Run)
	return nil
}

// listen opens the DNS port, if DNS is enabled, and registers the loop that serves it.
func (n *dnsPart) listenDNS(ctx context.Context) error {
	if n.dns == nil {
		return nil
	}
	set := n.env.set.DNS
	sockets, err := n.dns.Listen(ctx, net.JoinHostPort(strings.Trim(set.Bind, "[]"), strconv.Itoa(set.Port)))
	if errors.Is(err, dns.ErrLoop) {
		return fmt.Errorf("nacos.naming.dns.forward-servers: %w", err)
	} else if err != nil {
		return fmt.Errorf("failed to start the DNS server: %w; change nacos.naming.dns.port or nacos.naming.dns.bind-address", err)
	}
	n.env.set.DNS.Port = int(sockets.Addr().Port())
	n.env.log.Info("DNS server started", "address", sockets.Addr(), "suffix", set.Suffix, "clients", set.Allow, "forwarding", set.Forward)
	n.env.loops = append(n.env.loops, func(ctx context.Context) error { return n.dns.Serve(ctx, sockets) })
	n.env.closers = append(n.env.closers, func() error {
		_ = sockets.Close() // already closed unless startup failed
		return nil
	})
	return nil
}

// nameServers returns the IP addresses of the live nodes. It omits nodes that are identified by a
// host name.
func (n *dnsPart) nameServers() (all []netip.Addr) {
	nodes := []string{n.cluster.ops.Address()}
	if n.cluster.members != nil {
		nodes = n.cluster.members.View().Alive()
	}
	for _, node := range nodes {
		if a, err := netip.ParseAddrPort(node); err == nil && !slices.Contains(all, a.Addr()) {
			all = append(all, a.Addr())
		}
	}
	return all
}
