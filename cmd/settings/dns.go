package settings

import (
	"errors"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/egress"
	"github.com/pharos-registry/pharos/service/upstream"
	"github.com/pharos-registry/pharos/service/zones"
)

// DNS has the settings of the DNS server. The keys below nacos.naming.dns are those of Nacos 3.3.
type DNS struct {
	Enabled    bool
	Bind       string
	Port       int
	Suffix     string   // in lower case, without the final dot
	Group      string   // of names without one
	Namespace  string   // of names without one; "" is the public one
	Namespaces []string // the others that have names; "*" is all, none follows authorization
	TTL        int      // seconds
	Answers    int      // 0 is all
	ZoneLabel  string
	TXT        []string
	Bare       bool
	Allow      []string // networks, as in Outbound
	RateLimit  int      // answers a second
	Unlimited  []string // networks
	LogEvery   int

	Forward        bool
	ForwardServers []string
	ForwardTimeout time.Duration
	ForwardAllow   []string // networks
	ForwardCache   int64    // bytes
}

func defaultDNS() DNS {
	return DNS{
		Bind: "127.0.0.1", Port: 5353, Suffix: "nacos", Group: "DEFAULT_GROUP", TTL: 5, ZoneLabel: "zone",
		Allow: []string{egress.Loopback, egress.Private}, RateLimit: 2000, Unlimited: []string{egress.Loopback},
		ForwardTimeout: 3 * time.Second, ForwardAllow: []string{egress.Loopback, egress.Private}, ForwardCache: 8 << 20,
	}
}

func (d *DNS) keys() []key {
	const nacos, own = "nacos.naming.dns.", "pharos.dns."
	return []key{
		{name: nacos + "enabled", doc: "answer DNS for services and zones", value: boolean(&d.Enabled)},
		{name: nacos + "bind-address", doc: "address to listen on; 0.0.0.0 is all, of IPv6 too", value: address(&d.Bind)},
		{name: nacos + "port", doc: "port for UDP and TCP; 0 takes a free one", value: number(&d.Port, 0, 65535)},
		{name: nacos + "domain-suffix", doc: "what the names of services end with", value: suffix(&d.Suffix)},
		{name: nacos + "default-group", doc: "group of names without one", value: filled(&d.Group)},
		{name: nacos + "namespace", doc: "id of the namespace of names without one; empty is public", value: text(&d.Namespace)},
		{name: own + "namespaces", doc: "other namespaces whose services have names, * for all; empty is all unless SDKs have to log in", value: list(&d.Namespaces)},
		{name: nacos + "ttl", doc: "TTL of the records of services, s; 60 in Nacos", value: number(&d.TTL, 0, zones.MaxTTL)},
		{name: own + "answers", doc: "instances in one answer, chosen by weight; 0 is all", value: number(&d.Answers, 0, 65535)},
		{name: own + "zone-label", doc: "instances that share this label with the client come first; empty is none", value: text(&d.ZoneLabel)},
		{name: own + "txt", doc: "keys of metadata that TXT records show, * for all", value: list(&d.TXT)},
		{name: own + "bare-names", doc: "services of the default group also resolve without the suffix", value: boolean(&d.Bare)},
		{name: own + "allow", doc: "clients that may ask", value: networks(&d.Allow)},
		{name: own + "rate-limit", doc: "UDP answers a second to one /24 or /56, beyond which clients are sent to TCP; 0 is no limit", value: number(&d.RateLimit, 0, 10_000_000)},
		{name: own + "rate-limit.exempt", doc: "clients without that limit", value: networks(&d.Unlimited)},
		{name: own + "log.every", doc: "log one of so many questions; 0 is none", value: number(&d.LogEvery, 0, 1<<30)},
		{name: nacos + "forward-enabled", doc: "forward questions for other names", value: boolean(&d.Forward)},
		{name: nacos + "forward-servers", doc: "servers to forward to", value: upstreams(&d.ForwardServers)},
		{name: nacos + "forward-timeout-ms", doc: "wait for one of them, ms; all together get twice that", value: millis(&d.ForwardTimeout, 100*time.Millisecond, time.Minute)},
		{name: own + "forward.allow", doc: "clients whose questions are forwarded", value: networks(&d.ForwardAllow)},
		{name: own + "forward.cache", doc: "memory for forwarded answers; 0 is none", value: size(&d.ForwardCache, 0, 4<<30)},
	}
}

// settle applies the short form pharos.dns.port.
func (d *DNS) settle(port int) error {
	if port != 0 {
		d.Enabled, d.Port = true, port
	}
	if d.Enabled && d.Forward && len(d.ForwardServers) == 0 {
		return errors.New("nacos.naming.dns.forward-enabled needs nacos.naming.dns.forward-servers")
	}
	return nil
}

// port returns the port that is opened, 0 for none or any.
func (d *DNS) port() int {
	if !d.Enabled {
		return 0
	}
	return d.Port
}

func suffix(at *string) value {
	return field[string]{at: at, show: same, allowed: "a domain name of up to 128 characters", parse: func(s string) (string, error) {
		name, err := zones.Suffix(s)
		return strings.TrimSuffix(name, "."), err
	}}
}

func upstreams(at *[]string) value {
	f, _ := list(at).(field[[]string])
	words := f.parse
	f.parse = func(s string) ([]string, error) {
		all, err := words(s)
		if err == nil {
			_, err = upstream.ParseRules(all)
		}
		return all, err
	}
	f.allowed = "a list of host, host:port or [ipv6]:port, each with zone= before it if it is for one zone"
	return f
}
