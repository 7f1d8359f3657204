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
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/controller/dns"
	"github.com/pharos-registry/pharos/controller/domains"
	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/dns/forward"
	"github.com/pharos-registry/pharos/service/dns/resolve"
	"github.com/pharos-registry/pharos/service/dns/zones"
	"github.com/pharos-registry/pharos/service/governance/intention"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/health"
)

// dnsPart holds the managed DNS zones, which every node stores, and the optional DNS server.
type dnsPart struct {
	env     *env
	cluster *clusterPart
	deps    dnsDeps

	routeDeps domains.Deps
	server    *dns.Server // nil if DNS or service discovery is disabled
}

type dnsDeps struct {
	naming         *naming.Service
	intentions     *intention.Gate
	queries        *usage.Queries
	healthSwitches func() health.Switches
}

func newDNS(ctx context.Context, e *env, store *dataStore, c *clusterPart, deps dnsDeps) (p *dnsPart, err error) {
	p = &dnsPart{env: e, cluster: c, deps: deps}
	set := p.env.settings.DNS
	scheme := resolve.Scheme{Suffix: set.Suffix + ".", Namespace: cmp.Or(set.Namespace, naming.DefaultNamespace), Group: set.Group}
	p.routeDeps = domains.Deps{Scheme: scheme, Bind: set.Bind, Port: func() int { return p.env.settings.DNS.Port }}
	p.routeDeps.Zones, err = zones.New(ctx, zones.Options{
		Store: store.Embedded, Reserved: scheme.Suffix,
		Probes: health.Probes(p.env.egress), Switches: p.deps.healthSwitches, Log: p.env.log,
	})
	if err != nil {
		return nil, err
	}
	p.env.reloadHooks = append(p.env.reloadHooks, p.routeDeps.Zones.Reload)
	if servesDNS(&e.settings) {
		p.openResolver(scheme)
	}
	return p, nil
}

func (p *dnsPart) openResolver(scheme resolve.Scheme) {
	set := p.env.settings.DNS
	// DNS has no authentication, so by default it exposes no more namespaces than HTTP exposes to
	// unauthenticated callers.
	exposeAll := slices.Contains(set.Namespaces, "*") || (len(set.Namespaces) == 0 && p.env.settings.Auth.IsOpen())
	directory := resolve.NewDirectory(scheme)
	source := resolve.Follow(p.deps.naming, directory, func(namespace string) bool {
		return exposeAll || namespace == scheme.Namespace || slices.Contains(set.Namespaces, namespace)
	})
	p.routeDeps.Resolver = resolve.New(resolve.Options{
		Directory: directory, Source: source, Zones: p.routeDeps.Zones, Labels: p.deps.naming.Labels(), Servers: p.nameServers,
		TTL: set.TTL, Answers: set.Answers, ZoneLabel: set.ZoneLabel, TXT: set.TXT, Bare: set.Bare,
		Asked: p.deps.queries.DNS, Hidden: p.deps.intentions.HidesFrom,
	})
	o := p.env.inputs.dns
	o.Resolver = p.routeDeps.Resolver
	if p.cluster.peer != nil {
		o.Substitute = dnsSubstitute{p.cluster}
		peer.Handle(p.cluster.peer, rpcAnswerDNS, p.answerForPeer)
	}
	p.server = dns.New(o)
	p.env.metrics.MustRegister(p.server.Metrics.All...)
	p.env.loops = append(p.env.loops, source.Run, p.routeDeps.Zones.Checks.Run)
}

// dnsOptions returns the options of the DNS server, without its resolver.
func dnsOptions(e *env) (o dns.Options, err error) {
	set := e.settings.DNS
	o = dns.Options{
		RateLimit: set.RateLimit, LogEvery: set.LogEvery, Log: e.log,
		Forward: forward.Options{Timeout: set.ForwardTimeout, Cache: set.ForwardCache},
	}
	for to, list := range map[*egress.Networks][]string{&o.Allow: set.Allow, &o.ForwardAllow: set.ForwardAllow, &o.Unlimited: set.Unlimited} {
		if *to, err = egress.Parse(list); err != nil {
			return o, err
		}
	}
	if set.Forward {
		o.Forward.Rules, err = forward.ParseRules(set.ForwardServers)
	}
	return o, err
}

// servesDNS reports whether the DNS server is enabled.
func servesDNS(set *settings.Settings) bool { return set.DNS.Enabled && set.Server.HasNaming() }

// listenDNS opens the DNS port for server.
func listenDNS(ctx context.Context, server *dns.Server, set *settings.DNS) (*dns.Sockets, error) {
	sockets, err := server.Listen(ctx, net.JoinHostPort(strings.Trim(set.Bind, "[]"), strconv.Itoa(set.Port)))
	if errors.Is(err, dns.ErrLoop) {
		return nil, fmt.Errorf("nacos.naming.dns.forward-servers: %w", err)
	} else if err != nil {
		return nil, fmt.Errorf("failed to start the DNS server: %w; change nacos.naming.dns.port or nacos.naming.dns.bind-address", err)
	}
	return sockets, nil
}

// listen opens the DNS port, if DNS is enabled, and registers the loop that serves it.
func (p *dnsPart) listen(ctx context.Context) error {
	if p.server == nil {
		return nil
	}
	set := p.env.settings.DNS
	sockets, err := listenDNS(ctx, p.server, &set)
	if err != nil {
		return err
	}
	p.env.settings.DNS.Port = int(sockets.Addr().Port())
	p.env.log.Info("DNS server started", "address", sockets.Addr(), "suffix", set.Suffix, "clients", set.Allow, "forwarding", set.Forward)
	p.env.loops = append(p.env.loops, func(ctx context.Context) error { return p.server.Serve(ctx, sockets) })
	p.env.closers = append(p.env.closers, func() error {
		_ = sockets.Close() // already closed unless startup failed
		return nil
	})
	return nil
}

// nameServers returns the IP addresses of the live nodes. It omits nodes that are identified by a
// host name.
func (p *dnsPart) nameServers() (all []netip.Addr) {
	nodes := []string{p.cluster.ops.Address()}
	if p.cluster.members != nil {
		nodes = p.cluster.members.View().Alive()
	}
	for _, node := range nodes {
		if a, err := netip.ParseAddrPort(node); err == nil && !slices.Contains(all, a.Addr()) {
			all = append(all, a.Addr())
		}
	}
	return all
}
