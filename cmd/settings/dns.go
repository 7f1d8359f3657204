package settings

import (
	"errors"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/dns/forward"
	"github.com/pharos-registry/pharos/service/dns/zones"
)

// DNS holds the DNS server settings. The nacos.naming.dns.* keys match those of Nacos 3.3.
type DNS struct {
	Enabled    bool
	Bind       string
	Port       int
	Suffix     string   // lowercase, without the final dot
	Group      string   // default group
	Namespace  string   // default namespace; empty means public
	Namespaces []string // other resolvable namespaces; "*" is all; empty is all if Auth.IsOpen
	TTL        int      // record TTL in seconds
	Answers    int      // maximum instances per answer; 0 means no limit
	ZoneLabel  string   // label that identifies an availability zone
	TXT        []string // metadata keys to publish in TXT records
	Bare       bool     // also resolve default-group services without the suffix
	Allow      []string // client networks that may query, in the format of Outbound.Allow
	RateLimit  int      // UDP answers per second per client network
	Unlimited  []string // networks exempt from RateLimit
	LogEvery   int      // log one in this many queries; 0 disables query logging

	Forward        bool
	ForwardServers []string
	ForwardTimeout time.Duration
	ForwardAllow   []string // client networks whose queries may be forwarded
	ForwardCache   int64    // size of the upstream answer cache in bytes
}

func defaultDNS() DNS {
	return DNS{
		Bind: "127.0.0.1", Port: 5353, Suffix: "nacos", Group: "DEFAULT_GROUP", TTL: 5, ZoneLabel: "zone",
		Allow: []string{egress.Loopback, egress.Private}, RateLimit: 2000, Unlimited: []string{egress.Loopback},
		ForwardTimeout: 3 * time.Second, ForwardAllow: []string{egress.Loopback, egress.Private}, ForwardCache: 8 << 20,
	}
}

func (d *DNS) keys() []settingDef {
	const nacos, own = "nacos.naming.dns.", "pharos.dns."
	return []settingDef{
		{name: nacos + "enabled", doc: "Enable the DNS server for services and DNS zones.", value: boolean(&d.Enabled)},
		{name: nacos + "bind-address", doc: "IP address that the DNS server listens on. `0.0.0.0` means all IPv4 and IPv6 addresses.", value: listenAddress(&d.Bind)},
		{name: nacos + "port", doc: "UDP and TCP port of the DNS server. 0 selects a free port.", value: number(&d.Port, 0, 65535)},
		{name: nacos + "domain-suffix", doc: "Domain suffix of service names in DNS. With the default suffix, the service `orders` is `orders.nacos`.", value: domainSuffix(&d.Suffix)},
		{name: nacos + "default-group", doc: "Group to use when a DNS name does not specify a group.", value: nonEmptyText(&d.Group)},
		{name: nacos + "namespace", doc: "ID of the namespace to use when a DNS name does not specify a namespace. Defaults to the public namespace.", value: text(&d.Namespace)},
		{name: own + "namespaces", doc: "Additional namespaces whose services are resolvable through DNS, or `*` for all. If empty, only the default DNS namespace is resolvable, except in the `observe` and `off` modes, where all namespaces are.", value: list(&d.Namespaces)},
		{name: nacos + "ttl", doc: "TTL of DNS records for services, in seconds. The default in Nacos is 60.", value: number(&d.TTL, 0, zones.MaxTTL)},
		{name: own + "answers", doc: "Maximum number of instances in a DNS answer, selected by weight. 0 means no limit.", value: number(&d.Answers, 0, 65535)},
		{name: own + "zone-label", doc: "Name of the label that identifies an availability zone. DNS answers list instances in the client's zone first. If empty, zones do not affect the order.", value: text(&d.ZoneLabel)},
		{name: own + "txt", doc: "Instance metadata keys to publish in TXT records, or `*` for all keys.", value: list(&d.TXT)},
		{name: own + "bare-names", doc: "Also resolve services in the default group without the domain suffix.", value: boolean(&d.Bare)},
		{name: own + "allow", doc: "Client networks that are allowed to send DNS queries.", value: networkList(&d.Allow)},
		{name: own + "rate-limit", doc: "Maximum number of UDP answers per second to each client network (/24 for IPv4, /56 for IPv6). Clients over the limit are told to retry over TCP. 0 means no limit.", value: number(&d.RateLimit, 0, 10_000_000)},
		{name: own + "rate-limit.exempt", doc: "Client networks that are exempt from `pharos.dns.rate-limit`.", value: networkList(&d.Unlimited)},
		{name: own + "log.every", doc: "Log one out of every N DNS queries. 0 disables query logging.", value: number(&d.LogEvery, 0, 1<<30)},
		{name: nacos + "forward-enabled", doc: "Forward DNS queries for names that Pharos does not serve to the servers in `nacos.naming.dns.forward-servers`.", value: boolean(&d.Forward)},
		{name: nacos + "forward-servers", doc: "Upstream DNS servers for forwarded queries, each as `host`, `host:port` or `[ipv6]:port`. To use a server for one DNS zone only, write `zone=host`.", value: upstreamList(&d.ForwardServers)},
		{name: nacos + "forward-timeout-ms", doc: "Timeout for each upstream DNS server, in milliseconds. A forwarded query is limited to twice this time across all servers.", value: millis(&d.ForwardTimeout, 100*time.Millisecond, time.Minute)},
		{name: own + "forward.allow", doc: "Client networks whose DNS queries can be forwarded to upstream servers.", value: networkList(&d.ForwardAllow)},
		{name: own + "forward.cache", doc: "Size of the cache for answers from upstream DNS servers. 0 disables the cache.", value: size(&d.ForwardCache, 0, 4<<30)},
	}
}

// finalize applies the pharos.dns.port shorthand and validates the forwarding settings.
func (d *DNS) finalize(port int) error {
	if port != 0 {
		d.Enabled, d.Port = true, port
	}
	if d.Enabled && d.Forward && len(d.ForwardServers) == 0 {
		return errors.New("nacos.naming.dns.forward-enabled is true, but no upstream servers are configured; set nacos.naming.dns.forward-servers")
	}
	return nil
}

// port returns the DNS port, or 0 if DNS is disabled or uses a free port.
func (d *DNS) port() int {
	if !d.Enabled {
		return 0
	}
	return d.Port
}

func domainSuffix(ptr *string) value {
	return field[string]{ptr: ptr, format: identity, allowed: "a domain name of at most 128 characters", parse: func(s string) (string, error) {
		name, err := zones.Suffix(s)
		return strings.TrimSuffix(name, "."), err
	}}
}

func upstreamList(ptr *[]string) value {
	f, _ := list(ptr).(field[[]string])
	words := f.parse
	f.parse = func(s string) ([]string, error) {
		all, err := words(s)
		if err == nil {
			_, err = forward.ParseRules(all)
		}
		return all, err
	}
	f.allowed = "a list of servers, each as host, host:port or [ipv6]:port with an optional zone= prefix"
	return f
}
